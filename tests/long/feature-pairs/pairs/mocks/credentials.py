"""Certificates and tokens, generated for each run."""

import base64
import hashlib
import hmac
import json
from datetime import datetime, timedelta, timezone
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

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
    start, end = (datetime.now(timezone.utc) + timedelta(days) for days in (-1, 300))
    ca_key, ca_name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=ca")
    variables = {"JWKS": key_set(), "TOKEN": token(scope="read", groups=["staff"], org={"team": "blue"})}
    variables["GUEST_TOKEN"] = token()
    certificates = {}
    for name in ("ca", *NAMES):
        key = ca_key if name == "ca" else ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name.from_rfc4514_string(f"CN={name}")
        builder = x509.CertificateBuilder(ca_name, subject, key.public_key(), x509.random_serial_number(), start, end)
        builder = builder.add_extension(x509.BasicConstraints(name == "ca", None), critical=True)
        if name in NAMES:
            builder = builder.add_extension(x509.SubjectAlternativeName(NAMES[name]), critical=False)
        certificates[name] = builder.sign(ca_key, hashes.SHA256())
        public = certificates[name].public_bytes(Encoding.PEM).decode()
        private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
        variables |= {f"{name.upper()}_CERT": public, f"{name.upper()}_KEY": private}
        (folder / f"{name}.pem").write_text(public if name == "ca" else public + private)
    revoked = x509.RevokedCertificateBuilder(certificates["revoked"].serial_number, start).build()
    crl = x509.CertificateRevocationListBuilder(ca_name, start, end).add_revoked_certificate(revoked)
    client_key = certificates["client"].public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return variables | {
        "CRL": crl.sign(ca_key, hashes.SHA256()).public_bytes(Encoding.PEM).decode(),
        "CLIENT_HASH": certificates["client"].fingerprint(hashes.SHA256()).hex(),
        "REVOKED_HASH": certificates["revoked"].fingerprint(hashes.SHA256()).hex(),
        "CLIENT_SPKI": base64.b64encode(hashlib.sha256(client_key).digest()).decode(),
    }
