"""EnvoyPatchPolicies on the resources of Routes."""

from gateway_testing.data import Json
from gateway_testing.shapes import objects as build
from gateway_testing.shapes.model import Shape

CLUSTER = "type.googleapis.com/envoy.config.cluster.v3.Cluster"
ROUTE_CONFIGURATION = "type.googleapis.com/envoy.config.route.v3.RouteConfiguration"
LISTENER_NAME = f"{build.NAMESPACE}/{build.GATEWAY}/http"


def _patch(name: str, resource_type: str, resource: str, operation: Json) -> Json:
    patches = [{"type": resource_type, "name": resource, "operation": {"op": "add", **operation}}]
    spec = {"targetRef": build.reference("Gateway", build.GATEWAY), "type": "JSONPatch", "jsonPatches": patches}
    return build.manifest("EnvoyPatchPolicy", name, spec=spec)


def _cluster_patch(name: str, version: int) -> list[Json]:
    operation = {"path": "/connect_timeout", "value": f"{1 + version}s"}
    patch = _patch(name, CLUSTER, f"httproute/{build.NAMESPACE}/{name}/rule/0", operation)
    return [build.web_route(name, version), patch]


def _virtual_host_patch(name: str, version: int) -> list[Json]:
    host = f"$.virtual_hosts[?(@.name == '{LISTENER_NAME}/{name}_example_com')]"
    operation = {"jsonPath": host, "path": "/response_headers_to_remove", "value": [f"x-v{version}"]}
    return [build.web_route(name, version), _patch(name, ROUTE_CONFIGURATION, LISTENER_NAME, operation)]


def _patch_of_all_hosts(_size: int, version: int) -> list[Json]:
    operation = {"jsonPath": "$.virtual_hosts[*]", "path": "/response_headers_to_remove", "value": [f"x-v{version}"]}
    return [_patch("all", ROUTE_CONFIGURATION, LISTENER_NAME, operation)]


SHAPES = [
    Shape("cluster-patches", _cluster_patch),
    Shape("virtual-host-patches", _virtual_host_patch),
    Shape("routes-of-one-patch", lambda name, version: [build.web_route(name, version)], _patch_of_all_hosts),
]
