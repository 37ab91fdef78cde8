"""Certificates and tokens, generated for each run."""

import base64
import hashlib
import hmac
import json
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from gateway_testing.mocks import certificates

JWT_KEY = b"the key that signs the test's tokens"
NAMES: dict[str, list[x509.GeneralName]] = {
    "a": [x509.DNSName("a.example.com")],
    "b": [x509.DNSName("b.example.com")],
    "backend": [x509.DNSName("backend.example.com"), x509.UniformResourceIdentifier("spiffe://example.com/backend")],
    "client": [x509.DNSName("client.example.com"), x509.IPAddress(ip_address("10.0.0.1"))],
    "stranger": [x509.DNSName("stranger.example.org")],
    "revoked": [x509.DNSName("revoked.example.com")],
    "envoy": [x509.DNSName("envoy.example.com")],
}


def _url_safe(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def token(**claims: object) -> str:
    """A JWT that the key set `$JWKS` verifies."""
    claims = {"iss": "https://login.example.com", "aud": "shop", "sub": "ann", "exp": 4102444800, **claims}
    signed = ".".join(_url_safe(json.dumps(part).encode()) for part in ({"alg": "HS256", "typ": "JWT"}, claims))
    return f"{signed}.{_url_safe(hmac.digest(JWT_KEY, signed.encode(), 'sha256'))}"


def key_set() -> str:
    """The JWKS that verifies the tokens."""
    return json.dumps({"keys": [{"kty": "oct", "alg": "HS256", "k": _url_safe(JWT_KEY)}]})


def generate(folder: Path) -> dict[str, str]:
    """Writes `ca.pem`, and `NAME.pem` with the certificate and key of each name. Returns variables for the samples."""
    ca = certificates.issue("ca")
    issued = {"ca": ca} | {name: certificates.issue(name, ca, names) for name, names in NAMES.items()}
    client_key = issued["client"].key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    variables = {
        "JWKS": key_set(),
        "TOKEN": token(scope="read", groups=["staff"], org={"team": "blue"}),
        "GUEST_TOKEN": token(),
        "CRL": certificates.revocation_list(ca, issued["revoked"]),
        "CLIENT_HASH": issued["client"].fingerprint,
        "REVOKED_HASH": issued["revoked"].fingerprint,
        "CLIENT_SPKI": base64.b64encode(hashlib.sha256(client_key).digest()).decode(),
    }
    for name, identity in issued.items():
        variables |= {f"{name.upper()}_CERT": identity.pem, f"{name.upper()}_KEY": identity.key_pem}
        (folder / f"{name}.pem").write_text(identity.pem if identity is ca else identity.pem + identity.key_pem)
    return variables
