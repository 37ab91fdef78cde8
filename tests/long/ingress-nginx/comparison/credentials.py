"""Generates the certificates of one run, and puts them into Secrets."""

import base64
import datetime
import itertools
import ssl
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from comparison.model import Json

_PEM = serialization.Encoding.PEM
_DAY = datetime.timedelta(days=1)

# Each client certificate, followed by its issuers. The last one is a root.
_CHAINS = {
    "good": ["ann", "ca"],
    "revoked": ["bob", "ca"],
    "foreign": ["eve", "other-ca"],
    "one-intermediate": ["cat", "first", "ca"],
    "two-intermediates": ["dan", "second", "first", "ca"],
}
_REVOKED_SERIAL = 2


def _name(common_name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, common_name)])


class Credentials:
    """All leaf certificates have one key, and each CA has its own."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._now = datetime.datetime.now(datetime.timezone.utc)
        self._keys = {name: ec.generate_private_key(ec.SECP256R1()) for name in ("ca", "other-ca", "first", "second")}
        self._leaf_key = ec.generate_private_key(ec.SECP256R1())
        key = self._leaf_key.private_bytes(_PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        self._named = {
            "<key>": key.decode(),
            "<ca>": self._issue("ca", "ca", []),
            "<other-ca>": self._issue("other-ca", "other-ca", []),
            "<crl>": self._revocation_list(),
        }
        for client, chain in _CHAINS.items():
            issued = [self._issue(name, issuer, []) for name, issuer in itertools.pairwise(chain)]
            (folder / f"{client}.pem").write_text("".join(issued) + self._named["<key>"])
        (folder / "backend.pem").write_text(self._issue("backend", "ca", ["backend.test"]) + self._named["<key>"])

    def _issue(self, name: str, issuer: str, hosts: list[str]) -> str:
        builder = x509.CertificateBuilder(
            issuer_name=_name(issuer),
            subject_name=_name(name),
            public_key=self._keys.get(name, self._leaf_key).public_key(),
            serial_number=_REVOKED_SERIAL if name == _CHAINS["revoked"][0] else x509.random_serial_number(),
            not_valid_before=(self._now - _DAY).replace(tzinfo=None),
            not_valid_after=(self._now + 90 * _DAY).replace(tzinfo=None),
        )
        builder = builder.add_extension(x509.BasicConstraints(name in self._keys, None), critical=True)
        if hosts:
            names = x509.SubjectAlternativeName([x509.DNSName(host) for host in hosts])
            builder = builder.add_extension(names, critical=False)
        return builder.sign(self._keys[issuer], hashes.SHA256()).public_bytes(_PEM).decode()

    def _revocation_list(self) -> str:
        entry = x509.RevokedCertificateBuilder().serial_number(_REVOKED_SERIAL).revocation_date(self._now - _DAY)
        builder = x509.CertificateRevocationListBuilder().issuer_name(_name("ca"))
        builder = builder.last_update(self._now - _DAY).next_update(self._now + 90 * _DAY)
        signed = builder.add_revoked_certificate(entry.build()).sign(self._keys["ca"], hashes.SHA256())
        return signed.public_bytes(_PEM).decode()

    def _content(self, value: str) -> str:
        if value.startswith("<certificate "):
            _, name, *hosts = value.strip("<>").split()
            return self._issue(name, "ca", hosts)
        return self._named.get(value, value)

    def filled(self, document: Json) -> Json:
        """The object as a cluster has it."""
        if document["kind"] != "Secret":
            return document
        data = {key: base64.b64encode(self._content(text).encode()).decode() for key, text in document["data"].items()}
        return document | {"data": data}

    def client_context(self, certificate: str) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        if certificate:
            context.load_cert_chain(self._folder / f"{certificate}.pem")
        return context

    def backend_context(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self._folder / "backend.pem")
        context.load_verify_locations(cadata=self._named["<ca>"])
        context.verify_mode = ssl.CERT_OPTIONAL
        return context
