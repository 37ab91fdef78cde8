"""The test's own client of the API server. It does not use the fault proxy."""

import json
import ssl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from gateway_testing.net import http1
from gateway_testing.net.connection import Connection
from gateway_testing.net.message import Message, request
from gateway_testing.net.stream import Stream

from .running import Aborted

Object = dict[str, Any]
REQUEST_SECONDS = 90


def collection(version: str, kind: str, namespace: str | None = None) -> str:
    plural = kind.lower().replace("policy", "policie").replace("class", "classe").replace("proxy", "proxie") + "s"
    root = "/apis" if "/" in version else "/api"
    return f"{root}/{version}/namespaces/{namespace}/{plural}" if namespace else f"{root}/{version}/{plural}"


def path_of(item: Object) -> str:
    meta = item["metadata"]
    return f"{collection(item['apiVersion'], item['kind'], meta.get('namespace'))}/{meta['name']}"


async def read_lines(stream: Stream, watch: Message) -> AsyncIterator[bytes]:
    """Yields the body of a watch in parts that each hold one or more whole lines."""
    rest = b""
    async for part in http1.read_parts(stream, watch):
        lines, newline, rest = (rest + part).rpartition(b"\n")
        if newline:
            yield lines + newline


class Api:
    def __init__(self, state: Path) -> None:
        """`state` is the directory of the local cluster."""
        config = json.loads((state / "admin.kubeconfig").read_text())
        server = urlsplit(config["clusters"][0]["cluster"]["server"])
        self.address, self.port = server.hostname or "", server.port or 443
        self.tls = ssl.create_default_context(cafile=state / "pki/ca.crt")
        self.host = server.netloc
        self.headers = {"authorization": f"Bearer {config['users'][0]['user']['token']}"}
        self.idle: list[Connection] = []

    def connection(self) -> Connection:
        return Connection(self.address, self.port, REQUEST_SECONDS, self.tls)

    async def request(self, method: str, path: str, body: Object | None = None, media: str = "json") -> Object:
        """Returns an empty object if the object to read or delete does not exist."""
        connection = self.idle.pop() if self.idle else self.connection()
        # The API server closes a connection that is idle for 90 s.
        connection.close_if_ended()
        headers = {**self.headers, "content-type": f"application/{media}"}
        content = json.dumps(body).encode() if body else b""
        reply = await connection.exchange(request(self.host, path, headers, method, content))
        self.idle.append(connection)
        if reply.status == 404 and method in ("GET", "DELETE"):
            return {}
        if reply.status >= 300:
            raise Aborted(f"{method} {path}: {reply.status} {reply.body.decode()}")
        decoded: Object = json.loads(reply.body)
        return decoded

    async def get(self, path: str) -> Object:
        return await self.request("GET", path)

    async def delete(self, path: str) -> None:
        await self.request("DELETE", path)

    async def apply(self, *items: Object) -> Object:
        """Applies the objects in order, and returns the last one as it is stored."""
        stored: Object = {}
        for item in items:
            path = f"{path_of(item)}?fieldManager=chaos&force=true"
            stored = await self.request("PATCH", path, item, "apply-patch+yaml")
        return stored

    async def watch(self, path: str, version: str) -> AsyncIterator[Object]:
        connection = self.connection()
        try:
            stream = await connection.open()
            http1.write_request(
                stream, request(self.host, f"{path}?watch=true&resourceVersion={version}", self.headers)
            )
            async for lines in read_lines(stream, await http1.read_response_head(stream)):
                for line in lines.splitlines():
                    yield json.loads(line)
        finally:
            connection.close()
