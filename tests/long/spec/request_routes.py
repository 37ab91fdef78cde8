"""Builds HTTPRoutes and GRPCRoutes. The Route `NAME` serves `NAME.example.com` on the Gateway `edge`."""

from collections.abc import Callable

import yaml

from gateway_testing.data import Json
from harness import BACKEND_PORTS, Manifest, TrafficTest, service

KINDS = ("HTTPRoute", "GRPCRoute")
HTTP, HTTPS, NAMED = 8080, 8443, 8081
CLOSED_PORT = 20099
# One of two equally likely outcomes is missing from so many requests once in 10^11 runs.
SAMPLES = 40
GATEWAY = """
kind: Gateway
name: edge
spec:
  gatewayClassName: ours
  listeners:
    - {name: http, protocol: HTTP, port: 8080, allowedRoutes: {namespaces: {from: All}}}
    - {name: https, protocol: HTTPS, port: 8443, tls: {certificateRefs: [{name: certificate}]}}
    - {name: named, protocol: HTTP, port: 8081, hostname: "*.named.example.com"}
"""


def backend(name: str, **fields: object) -> Json:
    """A reference to a Service."""
    return {"name": name, "port": 80, **fields}


def rule(*backends: str | Json, match: str = "", **fields: object) -> Json:
    """A rule. `match` is the inside of a YAML flow mapping."""
    references = [backend(each) if isinstance(each, str) else each for each in backends]
    matches = {"matches": [yaml.safe_load(f"{{{match}}}")]} if match else {}
    return {"backendRefs": references, **matches, **fields}


def route(name: str, *rules: Json, kind: str = "HTTPRoute", host: str = "", year: int = 2020, **spec: object) -> Json:
    """A Route that was created in `year`. `host` replaces the name in its hostname."""
    defaults = {"parentRefs": [{"name": "edge"}], "hostnames": [f"{host or name}.example.com"], "rules": list(rules)}
    metadata = {"name": name, "creationTimestamp": f"{year}-01-01T00:00:00Z"}
    return {"kind": kind, "metadata": metadata, "spec": defaults | spec}


def grpc_route(name: str, *rules: Json, host: str = "", year: int = 2020, **spec: object) -> Json:
    """Like `route`, for a GRPCRoute."""
    return route(name, *rules, kind="GRPCRoute", host=host, year=year, **spec)


def route_filter(kind: str, /, **settings: object) -> Json:
    """A filter of that type."""
    field = {"URLRewrite": "urlRewrite", "CORS": "cors"}.get(kind, kind[0].lower() + kind[1:])
    return {"type": kind, field: settings}


def pool(name: str, *servers: str) -> list[Json]:
    """A Service with one endpoint for each of these backends."""
    objects = service(name, None)[:1]
    for server in servers:
        endpoints = service(name, BACKEND_PORTS[server])[1]
        endpoints["metadata"]["name"] = f"{name}-{server}"
        objects.append(endpoints)
    return objects


def grpc_status(seen: Json) -> str | None:
    """The status of a gRPC call."""
    status: str | None = (seen["headers"] | seen["trailers"]).get("grpc-status")
    return status


def given[Test](*parts: Manifest) -> Callable[[Test], Test]:
    """Adds manifests to the `objects` of the test's class."""

    def attach(test: Test) -> Test:
        vars(test)["manifests"] = parts
        return test

    return attach


class RouteTest(TrafficTest):
    """Serves the Gateway, and the manifests that the tests are `given`."""

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        of_tests = [part for test in vars(cls).values() for part in getattr(test, "manifests", ())]
        cls.objects = [GATEWAY, *cls.objects, *of_tests]

    def get(self, name: str, path: str = "/", port: int = HTTP, reply: Json | None = None, **request: object) -> Json:
        """Sends a request to a Route."""
        return self.send(port, f"{name}.example.com", path, reply=reply, **request)

    def call(
        self, name: str, path: str = "/shop.Cart/Add", port: int = HTTP, reply: Json | None = None, **request: object
    ) -> Json:
        """Sends a gRPC call to a Route."""
        return self.get(name, path, port, reply, grpc=True, version="2", method="POST", **request)
