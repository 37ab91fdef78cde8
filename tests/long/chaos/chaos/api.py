"""The test's own client of the API server. It does not use the fault proxy."""

import json
import ssl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from .http1 import Connection, read_lines
from .running import Aborted

Object = dict[str, Any]


def collection(version: str, kind: str, namespace: str | None = None) -> str:
    plural = kind.lower().replace("policy", "policie").replace("class", "classe").replace("proxy", "proxie") + "s"
    root = "/apis" if "/" in version else "/api"
    return f"{root}/{version}/namespaces/{namespace}/{plural}" if namespace else f"{root}/{version}/{plural}"


def path_of(item: Object) -> str:
    meta = item["metadata"]
    return f"{collection(item['apiVersion'], item['kind'], meta.get('namespace'))}/{meta['name']}"


class Api:
    def __init__(self, state: Path) -> None:
        """`state` is the directory of the local cluster."""
        config = json.loads((state / "admin.kubeconfig").read_text())
        server = urlsplit(config["clusters"][0]["cluster"]["server"])
        self.address, self.port = server.hostname or "", server.port or 443
        self.tls = ssl.create_default_context(cafile=state / "pki/ca.crt")
        self.headers = {"host": server.netloc, "authorization": f"Bearer {config['users'][0]['user']['token']}"}
        self.idle: list[Connection] = []

    def connection(self) -> Connection:
        return Connection(self.address, self.port, self.tls)

    async def request(self, method: str, path: str, body: Object | None = None, media: str = "json") -> Object:
        """Returns an empty object if the object to read or delete does not exist."""
        # The API server closes a connection that is idle for 90 s.
        self.idle = [idle for idle in self.idle if idle.streams and not idle.streams[0].at_eof()]
        connection = self.idle.pop() if self.idle else self.connection()
        headers = {**self.headers, "content-type": f"application/{media}"}
        head, content = await connection.request(method, path, headers, json.dumps(body).encode() if body else b"", 90)
        self.idle.append(connection)
        if head.status == 404 and method in ("GET", "DELETE"):
            return {}
        if head.status >= 300:
            raise Aborted(f"{method} {path}: {head.status} {content.decode()}")
        decoded: Object = json.loads(content)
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
            head, reader = await connection.send("GET", f"{path}?watch=true&resourceVersion={version}", self.headers)
            async for lines in read_lines(reader, head):
                for line in lines.splitlines():
                    yield json.loads(line)
        finally:
            connection.close()
