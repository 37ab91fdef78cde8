"""Generates objects of one team that are as large as the API server admits, in the fields that get multiplied."""

import base64
import json
from collections.abc import Callable
from dataclasses import dataclass

from gateway_testing.data import Json
from gateway_testing.manifests import ENVOY_GATEWAY, GATEWAY_API

BACKEND = {"group": ENVOY_GATEWAY, "kind": "Backend", "name": "web"}
CONFIG_MAP = {"group": "", "kind": "ConfigMap", "name": "large"}
FROM_CONFIG_MAP = {"type": "ValueRef", "valueRef": CONFIG_MAP}
FILTER = {"type": "ExtensionRef", "extensionRef": {"group": ENVOY_GATEWAY, "kind": "HTTPRouteFilter", "name": "large"}}
LARGE = 900 << 10
COSTLY_REGEX = "/[a-z0-9_-]{1,1000}" * 20


@dataclass(frozen=True)
class Case:
    """Objects, and the hostname of a Route among them that must return 500 for /r0m0/a."""

    objects: list[Json]
    closed_host: str = "big-0.example.com"


def manifest(group: str, kind: str, name: str, spec: Json, namespace: str = "team") -> Json:
    version = "v1" if group == GATEWAY_API else "v1alpha1"
    metadata = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"apiVersion": f"{group}/{version}", "kind": kind, "metadata": metadata, "spec": spec}


def data(kind: str, values: dict[str, str]) -> Json:
    if kind == "Secret":
        values = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": "large", "namespace": "team"}, "data": values}


def prefix(path: str) -> Json:
    return {"path": {"value": path}}


def regex(value: str) -> Json:
    return {"type": "RegularExpression", "value": value}


def route(rule: Json, match: Callable[[str], Json] = prefix, matches: int = 8, name: str = "big") -> Json:
    """A Route with 16 hostnames and 16 rules. The API server admits 128 matches."""
    rules = [{"matches": [match(f"/r{index}m{each}") for each in range(matches)], **rule} for index in range(16)]
    hostnames = [f"{name}-{index}.example.com" for index in range(16)]
    spec = {"parentRefs": [{"name": "edge", "namespace": "default"}], "hostnames": hostnames, "rules": rules}
    return manifest(GATEWAY_API, "HTTPRoute", name, spec)


def page(size: int) -> list[Json]:
    spec = {"directResponse": {"statusCode": 503, "body": FROM_CONFIG_MAP}}
    return [data("ConfigMap", {"response.body": "x" * size}), manifest(ENVOY_GATEWAY, "HTTPRouteFilter", "large", spec)]


def with_policy(kind: str, spec: Json, *others: Json) -> Case:
    selectors = {"targetSelectors": [{"group": GATEWAY_API, "kind": "HTTPRoute", "matchLabels": {}}]}
    return Case([route({"backendRefs": [BACKEND]}), manifest(ENVOY_GATEWAY, kind, "large", selectors | spec), *others])


def headers(count: int, size: int) -> list[Json]:
    return [{"name": f"x-{index}", "value": "v" * size} for index in range(count)]


def modifier(count: int) -> Json:
    return {"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": headers(count, 4096)}}


def route_cases() -> dict[str, Case]:
    annotated = route({"backendRefs": [BACKEND]})
    annotated["metadata"]["annotations"] = {f"{ENVOY_GATEWAY}/note": "x" * (250 << 10)}
    origins = [f"https://*.{index}.{'a' * 200}.com" for index in range(64)]
    cookies = manifest(ENVOY_GATEWAY, "HTTPRouteFilter", "large", {"matches": [{"cookies": headers(16, 4096)}] * 8})
    grpc = route({}, lambda _: {"headers": [{"name": "x", **regex(COSTLY_REGEX)}, *headers(1, 4096)]})
    return {
        "direct-response": Case([*page(LARGE), route({"filters": [FILTER]}, matches=1)]),
        "direct-response-matches": Case([*page(LARGE), route({"filters": [FILTER]})]),
        "regex": Case([route({}, lambda path: {"path": regex(path + COSTLY_REGEX)}, matches=1)]),
        "regex-matches": Case([route({}, lambda path: {"path": regex(path + COSTLY_REGEX)})]),
        "header-matches": Case([route({}, lambda path: prefix(path) | {"headers": headers(16, 600)})]),
        "cookie-matches": Case([cookies, route({"filters": [FILTER]})]),
        "header-modifier": Case([route({"filters": [modifier(16)], "backendRefs": [BACKEND]})]),
        "backend-filters": Case([route({"backendRefs": [{**BACKEND, "filters": [modifier(1)]}] * 16})]),
        "cors": Case([route({"filters": [{"type": "CORS", "cors": {"allowOrigins": origins}}]})]),
        "annotations": Case([annotated]),
        "grpc": Case([grpc | {"kind": "GRPCRoute"}]),
    }


def policy_cases() -> dict[str, Case]:
    users = "".join(f"user{index}:{{SHA}}{'A' * 27}=\n" for index in range(20_000))
    keys = {f"client{index}": f"key-{index:020}" for index in range(20_000)}
    api_keys = {"credentialRefs": [{"name": "large"}], "extractFrom": [{"headers": ["x-key"]}]}
    principal = {"headers": [{"name": "x", "values": [f"v{index}" for index in range(256)]}] * 128}
    jwks = json.dumps({"keys": [{"kty": "oct", "alg": "HS256", "k": "A" * 800}] * 1000})
    limit = {"clientSelectors": [{"headers": headers(16, 1024)}], "limit": {"requests": 1, "unit": "Second"}}
    override = {"match": {"statusCodes": [{"type": "Value", "value": 404}]}, "response": {"body": FROM_CONFIG_MAP}}
    script = f"function envoy_on_request(handle) end -- {'x' * LARGE}"
    security, traffic = "SecurityPolicy", "BackendTrafficPolicy"
    return {
        "basic-auth": with_policy(
            security, {"basicAuth": {"users": {"name": "large"}}}, data("Secret", {".htpasswd": users})
        ),
        "api-keys": with_policy(security, {"apiKeyAuth": api_keys}, data("Secret", keys)),
        "authorization": with_policy(
            security, {"authorization": {"rules": [{"action": "Allow", "principal": principal}]}}
        ),
        "jwks": with_policy(
            security,
            {"jwt": {"providers": [{"name": "a", "localJWKS": FROM_CONFIG_MAP}]}},
            data("ConfigMap", {"jwks": jwks}),
        ),
        "rate-limit": with_policy(traffic, {"rateLimit": {"local": {"rules": [limit] * 16}}}),
        "response-override": with_policy(traffic, {"responseOverride": [override] * 2000}, *page(LARGE)),
        "lua": with_policy("EnvoyExtensionPolicy", {"lua": [FROM_CONFIG_MAP] * 16}, data("ConfigMap", {"lua": script})),
    }


def namespace_cases() -> dict[str, Case]:
    """Many Routes, each within its own limit."""
    names = [f"big{index:02}" for index in range(40)]
    host = f"{names[-1]}-0.example.com"
    pages = [route({"filters": [FILTER]}, matches=1, name=name) for name in names]
    plain = [route({"backendRefs": [BACKEND]}, name=name) for name in names]
    small = [
        manifest(
            GATEWAY_API,
            "HTTPRoute",
            f"small{index:03}",
            plain[0]["spec"] | {"hostnames": [f"small{index}.example.com"], "rules": [{"backendRefs": [BACKEND]}]},
        )
        for index in range(500)
    ]
    targets = Case(policy_cases()["basic-auth"].objects[1:] + small, "small499.example.com")
    return {
        "many-targets": targets,
        "many-pages": Case(page(30 << 10) + pages, host),
        "many-matches": Case(plain, host),
    }


def cases() -> dict[str, Case]:
    return route_cases() | policy_cases() | namespace_cases()
