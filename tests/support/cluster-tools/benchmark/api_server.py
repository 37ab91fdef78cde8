"""Sends many requests to the API server. A kubectl process for each would take more CPU than the control plane."""

import http.client
import json
import subprocess
import sys
import threading
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from .objects import Manifest

CONCURRENCY = 3


def collection(api_version: str, kind: str, namespace: str) -> str:
    """The path of the objects of a kind."""
    if kind == "Namespace":
        return "/api/v1/namespaces"
    root = "api" if api_version == "v1" else "apis"
    plural = kind.lower().replace("policy", "policie") + "s"
    return f"/{root}/{api_version}/namespaces/{namespace}/{plural}"


class ApiServer:
    def __init__(self, port: int) -> None:
        self.port = port
        self.local = threading.local()

    def request(self, method: str, path: str, body: object = None) -> None:
        if not hasattr(self.local, "connection"):
            self.local.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=600)
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        content = None if body is None else json.dumps(body)
        self.local.connection.request(method, path, content, {"Content-Type": content_type})
        response = self.local.connection.getresponse()
        text = response.read()
        if response.status >= 300:
            sys.exit(f"error: {method} {path}: {response.status} {text[:500].decode(errors='replace')}")

    def create(self, namespace: str, objects: Iterable[Manifest]) -> None:
        def post(item: Manifest) -> None:
            self.request("POST", collection(str(item["apiVersion"]), str(item["kind"]), namespace), item)

        with ThreadPoolExecutor(CONCURRENCY) as pool:
            list(pool.map(post, objects))

    def delete(self, paths: Iterable[str]) -> None:
        with ThreadPoolExecutor(CONCURRENCY) as pool:
            list(pool.map(lambda path: self.request("DELETE", path), paths))


@contextmanager
def connect() -> Iterator[ApiServer]:
    """Runs `kubectl proxy` on a free loopback port."""
    with subprocess.Popen(["kubectl", "proxy", "--port=0"], stdout=subprocess.PIPE, text=True) as proxy:
        try:
            port = proxy.stdout.readline().strip().rpartition(":")[2] if proxy.stdout else ""
            if not port.isdecimal():
                sys.exit("error: kubectl proxy did not start")
            yield ApiServer(int(port))
        finally:
            proxy.terminate()
