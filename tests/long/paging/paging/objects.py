"""The manifests of a run."""

from pathlib import Path

from gateway_testing import manifests
from gateway_testing.data import Json
from gateway_testing.manifests import complete
from paging.plan import Change, Edit, Route

GATEWAY_PORT = 20080
ENDPOINT_ADDRESSES = ["127.0.1.1", "127.0.1.2"]


def service(name: str, port: int) -> list[Json]:
    return [
        {"kind": "Service", "name": name, "spec": {"ports": [{"name": "http", "port": 80, "targetPort": port}]}},
        {
            "kind": "EndpointSlice",
            "name": name,
            "labels": {"kubernetes.io/service-name": name},
            "addressType": "IPv4",
            "ports": [{"name": "http", "port": port, "protocol": "TCP"}],
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}} for address in ENDPOINT_ADDRESSES],
        },
    ]


def http_route(route: Route) -> Json:
    rule = {"backendRefs": [{"name": route.service, "port": 80}]}
    spec = {"parentRefs": [{"name": "edge"}], "hostnames": [f"{route.name}.example.com"], "rules": [rule]}
    return {"kind": "HTTPRoute", "name": route.name, "spec": spec}


def changed_route(change: Change) -> Json:
    route = http_route(change.route)
    [rule] = route["spec"]["rules"]
    new_backend = {"name": change.new_service, "port": 80}
    match change.edit:
        case Edit.HOSTNAME:
            route["spec"]["hostnames"].append(f"www.{change.route.name}.example.com")
        case Edit.HEADER:
            header = {"set": [{"name": "x-version", "value": "2"}]}
            rule["filters"] = [{"type": "ResponseHeaderModifier", "responseHeaderModifier": header}]
        case Edit.TIMEOUT:
            rule["timeouts"] = {"request": "30s"}
        case Edit.BACKEND:
            rule["backendRefs"] = [new_backend]
        case Edit.CANARY:
            rule["backendRefs"] = [rule["backendRefs"][0] | {"weight": 3}, new_backend]
        case Edit.WRONG_PATH:
            path = {"type": "ReplaceFullPath", "replaceFullPath": "/404"}
            rule["filters"] = [{"type": "URLRewrite", "urlRewrite": {"path": path}}]
    return route


def write(folder: Path, name: str, objects: list[Json]) -> None:
    manifests.write(folder, name, map(complete, objects))
