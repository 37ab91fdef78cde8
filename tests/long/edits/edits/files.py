"""The manifest file of a round in each step."""

from edits.edit import GATEWAY, Edit, Place
from gateway_testing import manifests
from gateway_testing.data import Json
from gateway_testing.samples import sites

STEP_HEADER = "x-step"


def _marker_route(marker: Place, step: int) -> Json:
    header = {"set": [{"name": STEP_HEADER, "value": str(step)}]}
    rule = {
        "filters": [{"type": "ResponseHeaderModifier", "responseHeaderModifier": header}],
        "backendRefs": [{"group": manifests.ENVOY_GATEWAY, "kind": "Backend", "name": "standby"}],
    }
    spec = {"parentRefs": [{"name": GATEWAY, "sectionName": marker.name}], "rules": [rule]}
    return manifests.complete({"kind": "HTTPRoute", "name": marker.name, "spec": spec})


def of_step(edits: list[Edit], neighbors: list[Json], marker: Place, step: int) -> list[Json]:
    """All objects. The listener `marker` responds with the number of the step."""
    objects = sites.shared_objects(marker.variables) + neighbors
    for item in objects:
        if item["kind"] == "EnvoyProxy":
            del item["spec"]["mergeGateways"]
    listeners = [{"name": marker.name, "port": marker.port, "protocol": "HTTP"}]
    for edit in edits:
        listeners.append(edit.versions[step].listener)
        objects += edit.versions[step].objects
    gateway = {"kind": "Gateway", "name": GATEWAY, "spec": {"gatewayClassName": "pairs", "listeners": listeners}}
    return [*objects, manifests.complete(gateway), _marker_route(marker, step)]
