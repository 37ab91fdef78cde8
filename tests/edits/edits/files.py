"""The manifest file of a round in each step."""

import json

from edits.edit import GATEWAY, Edit, Place
from pairs import manifests
from pairs.data import Json

STEP_HEADER = "x-step"
ATTACHING_FIELDS = {"parentRefs", "targetRef", "targetRefs", "targetSelectors"}


def _identity(item: Json) -> tuple[str, str]:
    return item["kind"], item["metadata"]["name"]


def _detached(item: Json) -> Json:
    spec = {name: value for name, value in item["spec"].items() if name not in ATTACHING_FIELDS}
    if "parentRefs" in item["spec"]:
        return item | {"spec": spec}
    kinds = {"BackendTLSPolicy": ("", "Service"), "ClientTrafficPolicy": (manifests.GATEWAY_API, "Gateway")}
    group, kind = kinds.get(item["kind"], (manifests.GATEWAY_API, "HTTPRoute"))
    return item | {"spec": spec | {"targetRefs": [{"group": group, "kind": kind, "name": "absent"}]}}


def _removed(edit: Edit, step: int) -> list[Json]:
    """The Routes and policies that this step removes."""
    present = {_identity(item) for item in edit.versions[step].objects}
    gone = [item for item in edit.versions[max(step - 1, 0)].objects if _identity(item) not in present]
    return [item for item in gone if ATTACHING_FIELDS & item.get("spec", {}).keys()]


def _marker_route(marker: Place, step: int) -> Json:
    header = {"set": [{"name": STEP_HEADER, "value": str(step)}]}
    rule = {
        "filters": [{"type": "ResponseHeaderModifier", "responseHeaderModifier": header}],
        "backendRefs": [{"group": manifests.ENVOY_GATEWAY, "kind": "Backend", "name": "standby"}],
    }
    spec = {"parentRefs": [{"name": GATEWAY, "sectionName": marker.name}], "rules": [rule]}
    return manifests.complete({"kind": "HTTPRoute", "name": marker.name, "spec": spec})


def text(edits: list[Edit], marker: Place, step: int) -> str:
    """All objects. The listener `marker` responds with the number of the step.

    The agent applies a deletion a second after the rest of the file, which would be one more version. So a removed
    Route or policy stays for one step, attached to nothing.
    """
    objects = manifests.shared(marker.variables)
    for item in objects:
        if item["kind"] == "EnvoyProxy":
            del item["spec"]["mergeGateways"]
    listeners = [{"name": marker.name, "port": marker.port, "protocol": "HTTP"}]
    for edit in edits:
        listeners.append(edit.versions[step].listener)
        objects += [*edit.versions[step].objects, *map(_detached, _removed(edit, step))]
    gateway = {"kind": "Gateway", "name": GATEWAY, "spec": {"gatewayClassName": "pairs", "listeners": listeners}}
    return "\n---\n".join(map(json.dumps, [*objects, manifests.complete(gateway), _marker_route(marker, step)]))
