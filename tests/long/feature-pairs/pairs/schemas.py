"""Reads the CRD schemas of the repository."""

import functools
import gzip
import json
from collections.abc import Iterator
from pathlib import Path

from gateway_testing.data import Json

RESOURCES = Path(__file__).parents[4] / "shared/resources/src"
# The Gateway API kinds, with the paths below `spec` that the test covers.
GATEWAY_API_SCOPE = {
    "HTTPRoute": ("rules",),
    "GRPCRoute": ("rules",),
    "Gateway": ("tls", "listeners.tls"),
    "BackendTLSPolicy": ("options", "targetRefs", "validation"),
}
NOT_FEATURES = ("EnvoyProxy", "EnvoyPatchPolicy")


@functools.cache
def specs() -> dict[str, Json]:
    """The schema of `spec`, by kind."""
    gateway_api = json.loads(gzip.decompress((RESOURCES / "schema/gateway_api/schemas.json.gz").read_bytes()))
    schemas = {kind: gateway_api[f"{kind}/v1"] for kind in GATEWAY_API_SCOPE}
    for file in sorted((RESOURCES / "crds").glob("*.json")):
        crd = json.loads(file.read_text())["spec"]
        schemas[crd["names"]["kind"]] = crd["versions"][0]["schema"]["openAPIV3Schema"]
    return {kind: schema["properties"]["spec"] for kind, schema in schemas.items() if kind not in NOT_FEATURES}


def _messages(schema: Json) -> Iterator[str]:
    yield from (rule["message"] for rule in schema.get("x-kubernetes-validations", []) if "message" in rule)
    for child in filter(None, (schema.get("items"), *schema.get("properties", {}).values())):
        yield from _messages(child)


@functools.cache
def _all_messages() -> frozenset[str]:
    return frozenset(message for schema in specs().values() for message in _messages(schema))


def is_validation_error(text: str) -> bool:
    """Whether a finding quotes a validation rule of a CRD. An API server would not store such an object."""
    return any(text.endswith(message) for message in _all_messages())
