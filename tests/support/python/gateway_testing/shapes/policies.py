"""A policy on each Route, with the Secrets, ConfigMaps and Services that it refers to."""

import base64
import hashlib
import json

from gateway_testing.data import Json
from gateway_testing.shapes import objects as build
from gateway_testing.shapes.model import Shape, item_name


def _route_with(kind: str, name: str, settings: Json) -> list[Json]:
    return [build.web_route(name), build.policy(kind, name, build.reference("HTTPRoute", name), settings)]


def _traffic_policy(name: str, version: int) -> list[Json]:
    limit = {"rateLimit": {"local": {"rules": [{"limit": {"requests": 100, "unit": "Second"}}]}}}
    return _route_with("BackendTrafficPolicy", name, build.timeout(version) | limit)


def _merged_policy(name: str, version: int) -> list[Json]:
    settings = {"mergeType": "StrategicMerge", "circuitBreaker": {"maxConnections": 10 + version}}
    return _route_with("BackendTrafficPolicy", name, settings)


def _parent_policy(_size: int, version: int) -> list[Json]:
    target = build.reference("Gateway", build.GATEWAY)
    return [build.policy("BackendTrafficPolicy", "parent", target, build.timeout(version))]


def _users(name: str, version: int) -> Json:
    digest = base64.b64encode(hashlib.sha1(f"{name} {version}".encode()).digest()).decode()
    return build.secret(name, {".htpasswd": f"user:{{SHA}}{digest}\n"})


def _basic_auth(name: str, secret: str) -> list[Json]:
    return _route_with("SecurityPolicy", name, {"basicAuth": {"users": {"name": secret}}})


def _jwt(name: str, version: int) -> list[Json]:
    key = base64.urlsafe_b64encode(hashlib.sha256(f"{name} {version}".encode()).digest()).decode().rstrip("=")
    keys = json.dumps({"keys": [{"kty": "oct", "alg": "HS256", "k": key}]})
    source = {"type": "ValueRef", "valueRef": build.reference("ConfigMap", name)}
    provider = {"name": "issuer", "issuer": f"https://{name}.example.com", "localJWKS": source}
    objects = _route_with("SecurityPolicy", name, {"jwt": {"providers": [provider]}})
    return [*objects, build.manifest("ConfigMap", name, data={"jwks": keys})]


def _policy_of_all_keys(size: int, version: int) -> list[Json]:
    secrets = [{"name": item_name(index)} for index in range(size)]
    settings = {"apiKeyAuth": {"credentialRefs": secrets, "extractFrom": [{"headers": [f"x-key-{version}"]}]}}
    return _route_with("SecurityPolicy", "all", settings)


def _protected_path(name: str, version: int) -> list[Json]:
    rule = build.rule(build.backend_ref("web"), version, matches=[{"path": {"value": f"/{name}"}}])
    allowed = {"action": "Allow", "principal": {"clientCIDRs": [f"{build.address(version)}/32"]}}
    settings = {"authorization": {"defaultAction": "Deny", "rules": [allowed]}}
    policy = build.policy("SecurityPolicy", name, build.reference("HTTPRoute", name), settings)
    return [build.route(name, rule, hostnames=["shop.example.com"]), policy]


def _oidc_client(name: str, version: int) -> list[Json]:
    """Its provider needs no discovery."""
    issuer = "https://login.example.com"
    provider = {
        "issuer": issuer,
        "authorizationEndpoint": f"{issuer}/authorize",
        "tokenEndpoint": f"{issuer}/token",
        "backendRefs": [build.backend_ref("login")],
    }
    settings = {"oidc": {"provider": provider, "clientID": name, "clientSecret": {"name": name}}}
    return [*_route_with("SecurityPolicy", name, settings), build.secret(name, {"client-secret": f"v{version}"})]


def _oidc_provider(_size: int, version: int) -> list[Json]:
    key = build.secret("envoy-oidc-hmac", {"hmac-secret": f"{version:032}"}, "envoy-gateway-system")
    return [key, *build.backend("login", version)]


def _error_page(name: str, _version: int) -> list[Json]:
    body = {"type": "ValueRef", "valueRef": build.reference("ConfigMap", "page")}
    override = {"match": {"statusCodes": [{"type": "Value", "value": 503}]}, "response": {"body": body}}
    return _route_with("BackendTrafficPolicy", name, {"responseOverride": [override]})


def _external_auth(name: str, version: int) -> list[Json]:
    authorizer = {"backendRefs": [build.backend_ref("authorizer")], "path": f"/{name}/{version}"}
    return _route_with("SecurityPolicy", name, {"extAuth": {"http": authorizer}})


def _processor(name: str, version: int) -> list[Json]:
    settings = {"extProc": [{"backendRefs": [build.backend_ref(name)], "messageTimeout": f"{1 + version}s"}]}
    return [*_route_with("EnvoyExtensionPolicy", name, settings), *build.backend(name, version)]


def _lua(name: str, version: int) -> list[Json]:
    script = f'function envoy_on_response(handle) handle:headers():add("x-script", "{name} {version}") end'
    settings = {"lua": [{"type": "ValueRef", "valueRef": build.reference("ConfigMap", name)}]}
    return [
        *_route_with("EnvoyExtensionPolicy", name, settings),
        build.manifest("ConfigMap", name, data={"lua": script}),
    ]


SHAPES = [
    Shape("traffic-policies", _traffic_policy),
    Shape("policies-merged-with-one", _merged_policy, _parent_policy),
    Shape("routes-below-one-policy", lambda name, version: [build.web_route(name, version)], _parent_policy),
    Shape("password-files", lambda name, version: [*_basic_auth(name, name), _users(name, version)]),
    Shape(
        "policies-of-one-secret",
        lambda name, _version: _basic_auth(name, "users"),
        lambda _size, version: [_users("users", version)],
    ),
    Shape(
        "secrets-of-one-policy",
        lambda name, version: [build.secret(name, {name: f"{name}-{version}"})],
        _policy_of_all_keys,
    ),
    Shape("protected-paths", _protected_path),
    Shape("jwt-providers", _jwt),
    Shape("clients-of-one-oidc-provider", _oidc_client, _oidc_provider),
    Shape(
        "policies-of-one-error-page",
        _error_page,
        lambda _size, version: [build.manifest("ConfigMap", "page", data={"response.body": f"version {version}"})],
    ),
    Shape("policies-of-one-authorizer", _external_auth, lambda _size, version: build.backend("authorizer", version)),
    Shape("external-processors", _processor),
    Shape("lua-scripts", _lua),
]
