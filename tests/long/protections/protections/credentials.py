"""The certificates, tokens and Wasm module that a protection must not accept."""

import base64
import hashlib
import json
from pathlib import Path

import wasmtime
from cryptography import x509

from gateway_testing.mocks import certificates, credentials, services

# A proxy-wasm filter that crashes on each request.
CRASHING_WASM = bytes(
    wasmtime.wat2wasm("""(module
  (memory (export "memory") 1)
  (func (export "proxy_abi_version_0_2_1"))
  (func (export "proxy_on_memory_allocate") (param i32) (result i32) (i32.const 1024))
  (func (export "proxy_on_context_create") (param i32 i32))
  (func (export "proxy_on_request_headers") (param i32 i32 i32) (result i32) unreachable))""")
)
CLIENT_NAME = x509.DNSName("client.example.com")
USER_PRINCIPAL_NAME = x509.ObjectIdentifier("1.3.6.1.4.1.311.20.2.3")
OTHER_NAMES: list[x509.GeneralName] = [
    x509.RFC822Name("ann@example.com"),
    x509.UniformResourceIdentifier("spiffe://example.com/ann"),
    # A UTF8String in DER.
    x509.OtherName(USER_PRINCIPAL_NAME, b"\x0c\x03ann"),
]


def _encoded(part: dict[str, str]) -> str:
    return base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=")


def generate(folder: Path) -> dict[str, str]:
    """Writes the certificates, also those of the samples, and returns the variables for the variants."""
    variables = credentials.generate(folder) | services.variables()
    ca = certificates.load(variables["CA_CERT"], variables["CA_KEY"])
    issued = {
        "expired": certificates.issue("expired", ca, [CLIENT_NAME], days=-1),
        "named": certificates.issue("named", ca, OTHER_NAMES),
        "self-signed": certificates.issue("self-signed", None, [CLIENT_NAME]),
    }
    for name, identity in issued.items():
        (folder / f"{name}.pem").write_text(identity.pem + identity.key_pem)

    header, claims, _ = variables["TOKEN"].split(".")
    return variables | {
        "OTHER_CA_CERT": issued["self-signed"].pem,
        "SELF_SIGNED_HASH": issued["self-signed"].fingerprint,
        "FORGED_TOKEN": f"{header}.{claims}.{variables['GUEST_TOKEN'].split('.')[2]}",
        "UNSIGNED_TOKEN": f"{_encoded({'alg': 'none'})}.{claims}.",
        "EXPIRED_TOKEN": credentials.token(exp=1_000_000_000),
        "OTHER_ISSUER_TOKEN": credentials.token(iss="https://other.example.com"),
        "OTHER_AUDIENCE_TOKEN": credentials.token(aud="other"),
        "CRASHING_HASH": hashlib.sha256(CRASHING_WASM).hexdigest(),
    }
