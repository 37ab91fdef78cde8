"""Installs two agents behind the fault proxy, and a Gateway with two proxies and many routes."""

import asyncio
import json
import ssl
import tempfile
from dataclasses import dataclass
from pathlib import Path

from gateway_testing.net.connection import Connection, NoResponse
from gateway_testing.net.message import Message, request

from . import manifests, pods, reshaped
from .api import Api, Object, collection, path_of
from .fault_proxy import FaultProxy, Mode
from .manifests import APPS, HTTP_PORT, HTTPS_PORT, SYSTEM, TENANT, host
from .record import Record
from .running import attempt, run, until
from .statuses import Statuses

REQUEST_SECONDS = 10


@dataclass(frozen=True)
class Settings:
    binaries: Path
    state: Path
    image: str
    crds: Path
    seed: int
    routes: int


def route_request(name: str, key: str | None = None, path: str = "/") -> Message:
    """A request to the route `name`."""
    return request(host(name), path, {"x-api-key": key} if key else {})


def connect(address: str) -> Connection:
    return Connection(address, HTTP_PORT, REQUEST_SECONDS)


class Scene:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.plugin = settings.binaries / "kubectl-gateway"
        self.api = Api(settings.state)
        self.fault_proxy = FaultProxy(self.api, settings.state, settings.seed)
        self.statuses = Statuses(self.api)
        self.record = Record()
        self.trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # each certificate that the listener has had
        self.proxies: list[pods.Pod] = []
        self.address = ""  # of the Gateway
        self.protected = {"locked", "rekeyed"}  # the routes that must never serve a request without a key

    async def set_up(self) -> None:
        await self.fault_proxy.set(Mode.HEALTHY)
        if await self.api.get(path_of(manifests.gateway_class())):  # from a run that was killed
            await self.tear_down()
        await until("the namespaces of an earlier run to be deleted", self.namespaces_are_gone, 300)
        await self.api.apply(manifests.namespace(APPS))
        with tempfile.NamedTemporaryFile("w", suffix=".json") as values:
            json.dump(manifests.values(self.api.address, self.fault_proxy.port), values)
            values.flush()
            flags = ["--image", self.settings.image, "--gateway-api-crds", str(self.settings.crds)]
            await run(self.plugin, "install", "--yes", "-n", SYSTEM, "--values", values.name, *flags)
        await self.renew_certificate()
        await self.api.apply(manifests.gateway_class(), *manifests.backend(), *manifests.gateway())
        for name in sorted(self.protected):
            await self.api.apply(manifests.api_key(name), manifests.policy(name, name), manifests.route(name))
        await self.api.apply(manifests.route("secure", listener="https"), manifests.route("edited"))
        await self.api.apply(*reshaped.fixed_objects(), reshaped.route(self.settings.seed, 0))
        await until("the backends to be ready", self.backends_are_ready, 300)
        routes = [manifests.route(f"r{number}") for number in range(self.settings.routes)]
        await asyncio.gather(*(self.api.apply(*routes[start::4]) for start in range(4)))
        self.proxies = await until("two ready proxies", self.ready_proxies, 300)
        self.address = await until("the address of the Gateway", self.gateway_address)
        await self.ready_agents()
        for route in routes[-4:]:
            await self.until_status(route["metadata"]["name"], 200)
        await until("a response at the address of the Gateway", self.address_serves)

    async def tear_down(self) -> None:
        """Does not wait until the namespaces are gone."""
        code, output = await attempt(self.plugin, "uninstall", "--yes", "-n", SYSTEM, "--fleets")
        if code:
            self.record.log(f"uninstall exited with {code}:\n{output}")
        for item in (manifests.gateway_class(), *map(manifests.namespace, (APPS, TENANT, SYSTEM))):
            await self.api.delete(path_of(item))

    async def namespaces_are_gone(self) -> bool:
        found = [await self.api.get(path_of(manifests.namespace(name))) for name in (APPS, TENANT, SYSTEM)]
        return not any("deletionTimestamp" in item["metadata"] for item in found if item)

    async def backends_are_ready(self) -> bool:
        deployments = await self.api.get(collection("apps/v1", "Deployment", APPS))
        return all(each.get("status", {}).get("readyReplicas") for each in deployments["items"])

    async def ready_proxies(self) -> list[pods.Pod] | None:
        return pods.both_ready(await pods.proxies(self.api))

    async def ready_agents(self) -> list[pods.Pod]:
        async def both() -> list[pods.Pod] | None:
            return pods.both_ready(await pods.agents(self.api))

        return await until("two ready agents", both)

    async def gateway_address(self) -> str | None:
        gateway: Object = await self.api.get(f"{collection(manifests.GATEWAY_API, 'Gateway', APPS)}/edge")
        return next((address["value"] for address in gateway.get("status", {}).get("addresses", [])), None)

    async def address_serves(self) -> bool:
        response = await self.probe(self.address, "r0")
        return response is not None and response.status == 200

    async def renew_certificate(self) -> bytes:
        """Gives the HTTPS listener a new self-signed certificate, and returns it in DER."""
        with tempfile.TemporaryDirectory() as directory:
            chain, key = Path(directory, "tls.crt"), Path(directory, "tls.key")
            request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30".split()
            names = ["-subj", f"/CN={Path(directory).name}", "-addext", f"subjectAltName=DNS:{host('secure')}"]
            await run(*request, *names, "-out", chain, "-keyout", key)
            self.trust.load_verify_locations(chain)
            await self.api.apply(manifests.certificate(chain.read_text(), key.read_text()))
            return ssl.PEM_cert_to_DER_cert(chain.read_text())

    def secure_connection(self, address: str) -> Connection:
        return Connection(address, HTTPS_PORT, REQUEST_SECONDS, self.trust, host("secure"))

    async def probe(self, address: str, name: str, key: str | None = None) -> Message | None:
        """One request on a new connection."""
        reply = await connect(address).send_once(route_request(name, key))
        return None if isinstance(reply, NoResponse) else reply

    async def probe_all(self, name: str, key: str | None = None) -> list[tuple[int, str]]:
        """The status and the route version at each proxy. The status is 0 if there is no response."""
        responses = await asyncio.gather(*(self.probe(proxy.address, name, key) for proxy in self.proxies))
        return [(each.status, each.get("x-version")) if each else (0, "") for each in responses]

    async def until_status(self, name: str, status: int) -> None:
        async def everywhere() -> bool:
            return all(found == status for found, _ in await self.probe_all(name))

        await until(f"each proxy to respond with {status} for route {name}", everywhere)
