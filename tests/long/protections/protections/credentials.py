"""The certificates, tokens and Wasm module that a protection must not accept."""

import base64
import hashlib
import json
from datetime import datetime, timedelta, timezone
from pathlib import Path

import wasmtime
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key

from pairs.mocks import credentials, services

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


def _issue(
    folder: Path, name: str, ca_key: ec.EllipticCurvePrivateKey | None, names: list[x509.GeneralName], days: int = 300
) -> x509.Certificate:
    """Writes `NAME.pem`. Without `ca_key`, the certificate is self-signed."""
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(timezone.utc)
    subject = x509.Name.from_rfc4514_string(f"CN={name}")
    issuer = x509.Name.from_rfc4514_string("CN=ca") if ca_key else subject
    start, end = now - timedelta(2), now + timedelta(days)
    builder = x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number(), start, end)
    builder = builder.add_extension(x509.BasicConstraints(ca_key is None, None), critical=True)
    builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    certificate = builder.sign(ca_key or key, hashes.SHA256())
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    (folder / f"{name}.pem").write_bytes(certificate.public_bytes(Encoding.PEM) + private)
    return certificate


def _encoded(part: dict[str, str]) -> str:
    return base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=")


def generate(folder: Path) -> dict[str, str]:
    """Writes the certificates, also those of the feature pairs, and returns the variables for the variants."""
    variables = credentials.generate(folder) | services.variables()
    ca_key = load_pem_private_key(variables["CA_KEY"].encode(), None)
    assert isinstance(ca_key, ec.EllipticCurvePrivateKey)
    _issue(folder, "expired", ca_key, [CLIENT_NAME], days=-1)
    _issue(folder, "named", ca_key, OTHER_NAMES)
    self_signed = _issue(folder, "self-signed", None, [CLIENT_NAME])

    header, claims, _ = variables["TOKEN"].split(".")
    return variables | {
        "OTHER_CA_CERT": self_signed.public_bytes(Encoding.PEM).decode(),
        "SELF_SIGNED_HASH": self_signed.fingerprint(hashes.SHA256()).hex(),
        "FORGED_TOKEN": f"{header}.{claims}.{variables['GUEST_TOKEN'].split('.')[2]}",
        "UNSIGNED_TOKEN": f"{_encoded({'alg': 'none'})}.{claims}.",
        "EXPIRED_TOKEN": credentials.token(exp=1_000_000_000),
        "OTHER_ISSUER_TOKEN": credentials.token(iss="https://other.example.com"),
        "OTHER_AUDIENCE_TOKEN": credentials.token(aud="other"),
        "CRASHING_HASH": hashlib.sha256(CRASHING_WASM).hexdigest(),
    }
