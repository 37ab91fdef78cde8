"""An agent with its proxies in the cluster of KUBECONFIG."""

import asyncio
import itertools
import json
import time
from pathlib import Path

from common import build
from common.installation import Disturbance, NotAtRestError
from gateway_testing.agent import POLL_SECONDS, LoadError
from gateway_testing.data import Json
from gateway_testing.net.stream import Stream
from tenants.objects import PLATFORM, Gateway

AGENT_NAMESPACE = "envoy-gateway-system"
KILL_SECONDS = 60
# Linux remembers for 2 minutes that a connection found no endpoint, and fails the next one from the same port too.
SOURCE_PORTS = range(11000, 20000)


async def _run(*command: str | Path, stdin: str = "", may_fail: bool = False) -> str:
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, stderr=pipe)
    output, errors = await process.communicate(stdin.encode())
    if process.returncode and not (may_fail and output):
        raise LoadError(f"{' '.join(map(str, command))}: {errors.decode()}")
    return output.decode()


async def _until_closed(address: str, port: int) -> None:
    deadline = time.monotonic() + KILL_SECONDS
    while time.monotonic() < deadline:
        try:
            _, writer = await asyncio.wait_for(asyncio.open_connection(address, port), 1)
        except OSError:
            return
        writer.close()
        await asyncio.sleep(POLL_SECONDS)
    raise LoadError(f"the deleted proxy at {address} still accepts connections")


class Cluster:
    """An `Installation` of the agents that are installed in `AGENT_NAMESPACE`, with patches enabled."""

    def __init__(self, plugin: Path, first_port: int) -> None:
        self.first_port = first_port
        self._plugin = plugin
        self._applied: list[Json] = []
        self._addresses: dict[Gateway, str] = {}
        self._source_ports = itertools.cycle(SOURCE_PORTS)

    async def start(self, objects: list[Json]) -> None:
        await self.apply(objects)
        for gateway in Gateway:
            target = ["-n", PLATFORM, f"gateway/{gateway}"]
            await _run("kubectl", "wait", *target, "--for=condition=Programmed", "--timeout=120s")
            self._addresses[gateway] = await _run("kubectl", "get", *target, "-o=jsonpath={.status.addresses[0].value}")

    async def apply(self, objects: list[Json]) -> None:
        kept = set(map(build.subject, objects))
        removed = [item for item in self._applied if build.subject(item) not in kept]
        changed = [item for item in objects if item not in self._applied]
        for verb, items in (("apply", changed), ("delete", removed)):
            if items:
                await _run("kubectl", verb, "-f", "-", stdin="\n".join(map(json.dumps, items)))
        self._applied = objects

    async def kill(self, disturbance: Disturbance) -> None:
        delete = ["kubectl", "delete", "pod", "-n", AGENT_NAMESPACE, "--force"]
        if disturbance.kills_agent:
            await _run(*delete, "--ignore-not-found", await self._leader())
        if disturbance.kills_envoy:
            proxies = ["-l", f"gateway.envoyproxy.io/owning-gateway-namespace={PLATFORM}"]
            pods = ["kubectl", "get", "pod", "-n", AGENT_NAMESPACE, *proxies, "-o=jsonpath={.items[*].status.podIP}"]
            addresses = (await _run(*pods)).split()
            await _run(*delete, *proxies)
            # A deleted pod runs on for a moment.
            for address in addresses:
                await _until_closed(address, self.first_port + Gateway.PRODUCTION.value)

    async def _leader(self) -> str:
        """The pod that has the Lease. None has it for a moment after a kill."""
        lease = ["kubectl", "get", "lease", "-n", AGENT_NAMESPACE, "-o=jsonpath={.items[0].spec.holderIdentity}"]
        deadline = time.monotonic() + KILL_SECONDS
        while not (holder := await _run(*lease)):
            if time.monotonic() > deadline:
                raise LoadError("no agent has the Lease")
            await asyncio.sleep(POLL_SECONDS)
        return holder.partition("_")[0]

    async def _items(self, *arguments: str) -> list[Json]:
        try:
            output = await _run(self._plugin, *arguments, "-o", "json", may_fail=True)
        except LoadError as error:
            raise NotAtRestError(str(error)) from error
        return list(json.loads(output).get("items", []))

    async def rows(self) -> list[Json]:
        return await self._items("status", "-A")

    async def proxies(self) -> list[Json]:
        proxies = await self._items("proxies", "-A")
        return [proxy for proxy in proxies if proxy["gateways"][0].startswith(f"{PLATFORM}/")]

    async def connect(self, port: int) -> Stream:
        gateway = Gateway.of_port(port - self.first_port)
        source = ("0.0.0.0", next(self._source_ports))
        return Stream(*await asyncio.open_connection(self._addresses[gateway], port, local_addr=source))

    async def stop(self) -> None:
        await self.apply([])
