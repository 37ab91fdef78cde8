"""Issues certificates and revocation lists."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key

VALID_DAYS = 300


@dataclass(frozen=True)
class Identity:
    """A certificate and its key."""

    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey

    @property
    def pem(self) -> str:
        return self.certificate.public_bytes(Encoding.PEM).decode()

    @property
    def key_pem(self) -> str:
        return self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()

    @property
    def fingerprint(self) -> str:
        return self.certificate.fingerprint(hashes.SHA256()).hex()


def load(pem: str, key_pem: str) -> Identity:
    """An identity that `issue` has made."""
    key = load_pem_private_key(key_pem.encode(), None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    return Identity(x509.load_pem_x509_certificate(pem.encode()), key)


def _in_days(days: int) -> datetime:
    return datetime.now(UTC) + timedelta(days)


def issue(
    name: str,
    issuer: Identity | None = None,
    names: Sequence[x509.GeneralName] = (),
    *,
    is_ca: bool = False,
    days: int = VALID_DAYS,
    key: ec.EllipticCurvePrivateKey | None = None,
) -> Identity:
    """Without an issuer, it is a self-signed CA. With `days=-1`, it has expired."""
    key = key or ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    issuer_name = issuer.certificate.subject if issuer else subject
    serial = x509.random_serial_number()
    builder = x509.CertificateBuilder(issuer_name, subject, key.public_key(), serial, _in_days(-2), _in_days(days))
    builder = builder.add_extension(x509.BasicConstraints(is_ca or not issuer, None), critical=True)
    if names:
        builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    return Identity(builder.sign(issuer.key if issuer else key, hashes.SHA256()), key)


def revocation_list(issuer: Identity, revoked: Identity) -> str:
    """A list with one entry, in PEM."""
    entry = x509.RevokedCertificateBuilder(revoked.certificate.serial_number, _in_days(-1)).build()
    builder = x509.CertificateRevocationListBuilder(issuer.certificate.subject, _in_days(-1), _in_days(VALID_DAYS))
    return builder.add_revoked_certificate(entry).sign(issuer.key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()
