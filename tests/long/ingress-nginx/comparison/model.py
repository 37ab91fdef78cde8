"""A scenario, its requests, and what a request shows."""

import hashlib
from dataclasses import dataclass

from gateway_testing.data import Json

# What one request showed, by field: `status`, `backend`, `path`, and the headers as `sent NAME` (at the backend),
# `asked NAME` (at the auth service) and `got NAME` (at the client).
Observation = dict[str, str]

PREFIX = "nginx.ingress.kubernetes.io/"

# Stands for the namespace of a scenario, which is also a label of its hosts.
PLACEHOLDER = "NS"

# A client has made up a value that contains one of these.
FORGED = ("forged", "203.0.113.66")

# The status of a request whose connection or TLS handshake failed.
NO_RESPONSE = "none"


@dataclass(frozen=True)
class Request:
    method: str
    scheme: str
    authority: str
    target: str
    headers: tuple[tuple[str, str], ...]
    peer: str
    version: str
    body_size: int
    # Empty to send none.
    server_name: str
    certificate: str
    # The source address and the destination port of a PROXY protocol header.
    proxy: str
    # Ends after a TLS handshake with at most this version.
    handshake: str
    # With more than one, only the set of outcomes is observed. The client keeps cookies.
    times: int

    @property
    def url(self) -> str:
        return f"{self.scheme}://{self.authority}{self.target}"

    @property
    def host(self) -> str:
        return self.authority.partition(":")[0].lower().rstrip(".")

    def header(self, name: str) -> str:
        return ",".join(value for own, value in self.headers if own.lower() == name)


@dataclass(frozen=True)
class Scenario:
    name: str
    # The objects in the scenario's namespaces. The values of a Secret may name a credential, as in `<ca>`.
    objects: list[Json]
    # The controller's objects, and those that it refers to.
    shared: list[Json]
    requests: list[Request]
    # The annotations, ConfigMap keys, flags and fields that it sets to a valid value.
    valid_subjects: frozenset[str]
    # Whether it can affect the hosts of other scenarios.
    runs_alone: bool
    # The value of --ingress-class, for a cluster with a second ingress-nginx.
    selected_class: str

    @property
    def namespace(self) -> str:
        return namespace_of(self.name)

    @property
    def ingresses(self) -> list[Json]:
        return [document for document in self.objects if document["kind"] == "Ingress"]


def namespace_of(scenario: str) -> str:
    return "s" + hashlib.sha256(scenario.encode()).hexdigest()[:7]


def key_of(document: Json) -> str:
    return f"{document['metadata'].get('namespace', '')}/{document['metadata']['name']}"
