"""Builds objects, and writes them where a standalone agent reads them."""

import json
import time
from collections.abc import Iterable
from pathlib import Path

from gateway_testing.data import Json

GATEWAY_API = "gateway.networking.k8s.io"
ENVOY_GATEWAY = "gateway.envoyproxy.io"
ROUTE_POLICIES = ("BackendTrafficPolicy", "SecurityPolicy", "EnvoyExtensionPolicy")
CLUSTER_SCOPED = ("GatewayClass", "Namespace")
VERSIONS = {
    **dict.fromkeys(("GatewayClass", "Gateway", "HTTPRoute", "GRPCRoute", "BackendTLSPolicy"), f"{GATEWAY_API}/v1"),
    **dict.fromkeys(("Secret", "ConfigMap", "Service", "Namespace"), "v1"),
    **dict.fromkeys(("TCPRoute", "ListenerSet"), f"{GATEWAY_API}/v1"),
    "ReferenceGrant": f"{GATEWAY_API}/v1beta1",
    "EndpointSlice": "discovery.k8s.io/v1",
}


def complete(short: Json) -> Json:
    """An object that was written with `name` and `labels` in the place of `apiVersion` and `metadata`."""
    metadata = {key: short[key] for key in ("name", "labels") if key in short}
    return {
        "apiVersion": VERSIONS.get(short["kind"], f"{ENVOY_GATEWAY}/v1alpha1"),
        "metadata": metadata if short["kind"] in CLUSTER_SCOPED else metadata | {"namespace": "default"},
        **{key: value for key, value in short.items() if key not in metadata},
    }


def extension_ref(name: str) -> Json:
    """The filter that refers to an HTTPRouteFilter."""
    return {"type": "ExtensionRef", "extensionRef": {"group": ENVOY_GATEWAY, "kind": "HTTPRouteFilter", "name": name}}


def gateway(port: int, **listener: object) -> list[Json]:
    """The Gateway `edge` with one HTTP listener, and its class."""
    listeners = [{"name": "http", "protocol": "HTTP", "port": port, **listener}]
    controller = f"{ENVOY_GATEWAY}/gatewayclass-controller"
    return [
        complete({"kind": "GatewayClass", "name": "ours", "spec": {"controllerName": controller}}),
        complete({"kind": "Gateway", "name": "edge", "spec": {"gatewayClassName": "ours", "listeners": listeners}}),
    ]


def versioned_route(name: str, backend: str, version: int) -> Json:
    """A Route of `edge` for `NAME.example.com`. Its responses have the version in `x-version`."""
    header = {"set": [{"name": "x-version", "value": str(version)}]}
    rule = {
        "filters": [{"type": "ResponseHeaderModifier", "responseHeaderModifier": header}],
        "backendRefs": [{"group": ENVOY_GATEWAY, "kind": "Backend", "name": backend}],
    }
    spec = {"parentRefs": [{"name": "edge"}], "hostnames": [f"{name}.example.com"], "rules": [rule]}
    return complete({"kind": "HTTPRoute", "name": name, "spec": spec})


def text(objects: Iterable[Json]) -> str:
    """A YAML file with one document for each object."""
    return "\n---\n".join(map(json.dumps, objects))


def write(folder: Path, name: str, objects: Iterable[Json], record: str = "") -> float:
    """Replaces `objects/NAME.yaml` in one step, so that the agent never reads a part. `RECORD.yaml` keeps a copy.

    Returns the `time.monotonic` just before that step.
    """
    content = text(objects)
    if record:
        (folder / f"{record}.yaml").write_text(content)
    (folder / "objects").mkdir(exist_ok=True)
    (folder / "draft").write_text(content)
    replaced = time.monotonic()
    (folder / "draft").replace(folder / f"objects/{name}.yaml")
    return replaced
