"""Clients that send requests without retries, and count those that do not get the expected response."""

import http.client
import ssl
import threading
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum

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


class Connection:
    """A client's connection. It is opened again after the server has announced its end, or after an error."""

    def __init__(self, client: Client, address: str) -> None:
        self.client = client
        self.http = (
            http.client.HTTPSConnection(address, client.port, timeout=RESPONSE_SECONDS, context=client.tls)
            if client.tls
            else http.client.HTTPConnection(address, client.port, timeout=RESPONSE_SECONDS)
        )

    def send(self, path: str = "/") -> Failure | None:
        client = self.client
        try:
            self.http.request("GET", path, headers={"Host": client.host, **client.headers})
            response = self.http.getresponse()
            body = response.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as problem:
            self.http.close()
            return Failure(f"{client.name}: {problem!r}")
        if not client.keep_alive:
            self.http.close()
        if response.status == client.status and client.body in body:
            return None
        if response.status == 200:
            kind = FailureKind.OVER_THE_LIMIT if client.status == 429 else FailureKind.LET_THROUGH
            return Failure(f"{client.name}: 200, expected {client.status} {client.body}", kind)
        return Failure(f"{client.name}: {response.status} {body[:100]!r}")


@dataclass
class Tally:
    """The requests of one step."""

    sent: Counter[str] = field(default_factory=Counter)
    failures: dict[Failure, list[float]] = field(default_factory=dict)

    def failed(self, kind: FailureKind) -> int:
        return sum(len(times) for failure, times in self.failures.items() if failure.kind is kind)


class Traffic:
    """Runs each client in a thread, until the process ends."""

    def __init__(self, clients: Sequence[Client], address: str) -> None:
        self.lock = threading.Lock()
        self.tally = Tally()
        for client in clients:
            threading.Thread(target=self._send, args=[Connection(client, address)], daemon=True).start()

    def _send(self, connection: Connection) -> None:
        while True:
            failure = connection.send()
            with self.lock:
                self.tally.sent[connection.client.name] += 1
                if failure:
                    self.tally.failures.setdefault(failure, []).append(time.time())
            time.sleep(PAUSE_SECONDS)

    def take(self) -> Tally:
        """Waits for each client's current request, and returns the requests since the last call."""
        with self.lock:
            before = self.tally.sent.copy()
        deadline = time.monotonic() + 3 * RESPONSE_SECONDS
        while time.monotonic() < deadline and any(self.tally.sent[name] == sent for name, sent in before.items()):
            time.sleep(PAUSE_SECONDS)
        with self.lock:
            tally, self.tally = self.tally, Tally()
        return tally
