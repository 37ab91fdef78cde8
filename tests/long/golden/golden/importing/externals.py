"""The `externals.yaml` of a case: what Envoy Gateway's tests get from the network or from a mock."""

import hashlib

from ..documents import Object

WASM_SERVER = "https://envoy-gateway.envoy-gateway-system.svc.cluster.local:18002"
OIDC_ISSUERS = {
    "https://accounts.google.com": {
        "authorizationEndpoint": "https://accounts.google.com/o/oauth2/v2/auth",
        "tokenEndpoint": "https://oauth2.googleapis.com/token",
    },
    "https://gateway.envoyproxy.io": {"error": "status code 404"},
}


def externals(objects: list[Object]) -> Object:
    wasm = {}
    oidc = {}
    for manifest in objects:
        spec = manifest.get("spec") or {}
        if manifest["kind"] == "EnvoyExtensionPolicy":
            for module in spec.get("wasm") or []:
                wasm.update(wasm_module(module.get("code") or {}))
        if manifest["kind"] == "SecurityPolicy":
            provider = (spec.get("oidc") or {}).get("provider") or {}
            has_endpoints = provider.get("authorizationEndpoint") and provider.get("tokenEndpoint")
            if provider.get("issuer") in OIDC_ISSUERS and not has_endpoints:
                oidc[provider["issuer"]] = OIDC_ISSUERS[provider["issuer"]]
    return {name: found for name, found in (("wasm", wasm), ("oidc", oidc)) if found}


def wasm_module(code: Object) -> Object:
    """The mock derives a module's file name and checksum from its full URL."""
    url = (code.get("http") or code.get("image") or {}).get("url")
    if not url:
        return {}
    full_url = url if code.get("http") else full_image_url(url)
    name = hashlib.sha256(full_url.encode()).hexdigest()
    return {url: {"url": f"{WASM_SERVER}/{name}.wasm", "sha256": hashlib.sha256(f"salt{name}".encode()).hexdigest()}}


def full_image_url(url: str) -> str:
    """With the scheme, and with the default tag if there is neither a tag nor a digest."""
    reference = url.removeprefix("oci://")
    if ":" not in reference.rpartition("/")[2]:
        reference += ":latest"
    return f"oci://{reference}"
