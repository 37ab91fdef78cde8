"""Generates the certificates of one run, and puts them into Secrets."""

import base64
import ssl
from pathlib import Path

from cryptography import x509

from gateway_testing.data import Json
from gateway_testing.mocks import certificates


class Credentials:
    """All leaf certificates have one key, and each CA has its own."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._ca, other_ca = certificates.issue("ca"), certificates.issue("other-ca")
        first = certificates.issue("first", self._ca, is_ca=True)
        second = certificates.issue("second", first, is_ca=True)
        self._backend = certificates.issue("backend", self._ca, [x509.DNSName("backend.test")])
        # Each certificate, followed by those of its intermediate CAs.
        chains = {
            "backend": [self._backend],
            "good": [self._leaf("ann", self._ca)],
            "revoked": [self._leaf("bob", self._ca)],
            "foreign": [self._leaf("eve", other_ca)],
            "one-intermediate": [self._leaf("cat", first), first],
            "two-intermediates": [self._leaf("dan", second), second, first],
        }
        for name, chain in chains.items():
            (folder / f"{name}.pem").write_text("".join(each.pem for each in chain) + self._backend.key_pem)
        self._named = {
            "<key>": self._backend.key_pem,
            "<ca>": self._ca.pem,
            "<other-ca>": other_ca.pem,
            "<crl>": certificates.revocation_list(self._ca, chains["revoked"][0]),
        }

    def _leaf(self, name: str, issuer: certificates.Identity, *hosts: str) -> certificates.Identity:
        return certificates.issue(name, issuer, [x509.DNSName(host) for host in hosts], key=self._backend.key)

    def _content(self, value: str) -> str:
        if value.startswith("<certificate "):
            _, name, *hosts = value.strip("<>").split()
            return self._leaf(name, self._ca, *hosts).pem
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
