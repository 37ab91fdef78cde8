"""The clients of the test, and the kinds of failure when one does not get its expected response."""

import functools
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum

from gateway_testing.net.connection import Connection, NoResponse
from gateway_testing.net.message import request
from gateway_testing.traffic import Tally, Traffic

PAUSE_SECONDS = 0.1
RESPONSE_SECONDS = 10


@dataclass(frozen=True)
class Client:
    """One kind of request, and the response that it must always get."""

    name: str
    host: str
    port: int = 80
    headers: Mapping[str, str] = field(default_factory=dict)
    tls: ssl.SSLContext | None = None
    keep_alive: bool = True
    status: int = 200
    # The backend echoes the request, so the body shows what a filter added.
    body: str = '"pod": "echo"'


class FailureKind(Enum):
    """The columns of the table."""

    LOST = "Lost"
    # The request should have been refused or filtered, and it reached the backend as it was.
    LET_THROUGH = "Let through"
    OVER_THE_LIMIT = "Over the rate limit"


@dataclass(frozen=True)
class Failure:
    """A request that did not get the expected response."""

    description: str
    kind: FailureKind = FailureKind.LOST


def connect(client: Client, address: str) -> Connection:
    return Connection(address, client.port, RESPONSE_SECONDS, client.tls)


async def send(client: Client, connection: Connection, path: str = "/") -> Failure | None:
    """Sends one request, and returns None if it gets the expected response."""
    response = await connection.send(request(client.host, path, client.headers))
    if isinstance(response, NoResponse):
        return Failure(f"{client.name}: {response.error!r}")
    if not client.keep_alive:
        connection.close()

    body = response.body.decode(errors="replace")
    if response.status == client.status and client.body in body:
        return None
    if response.status == 200:
        kind = FailureKind.OVER_THE_LIMIT if client.status == 429 else FailureKind.LET_THROUGH
        return Failure(f"{client.name}: 200, expected {client.status} {client.body}", kind)
    return Failure(f"{client.name}: {response.status} {body[:100]!r}")


def start_clients(clients: Sequence[Client], address: str) -> Traffic[Failure]:
    traffic: Traffic[Failure] = Traffic(PAUSE_SECONDS)
    for client in clients:
        traffic.start_client(client.name, connect(client, address), functools.partial(send, client))
    return traffic


def count_failures(tally: Tally[Failure], kind: FailureKind) -> int:
    return sum(len(times) for failure, times in tally.failures.items() if failure.kind is kind)
