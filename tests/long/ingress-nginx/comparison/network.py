"""A private network that stands in for the cluster's: addresses, DNS names and listening mocks."""

import asyncio
import contextlib
import ctypes
import functools
import os
import subprocess
from collections.abc import AsyncIterator
from ipaddress import IPv4Address
from pathlib import Path

from comparison import objects
from comparison.mocks import Mocks, Place
from gateway_testing.data import Json
from gateway_testing.net.server import accepting

_NEW_MOUNTS = 0x00020000
_NEW_USERS = 0x10000000
_NEW_NETWORK = 0x40000000

# The number of pods of the Services that don't have one.
_PODS = {"empty": 0, "several": 2}
_OUTSIDE = {objects.EXTERNAL_NAME: "10.98.0.1", "auth.example.test": "10.98.0.2"}


def isolate(folder: Path) -> None:
    """Moves this process into namespaces in which every address is on loopback, and `folder`/hosts is /etc/hosts."""
    user = os.getuid()
    group = os.getgid()
    if ctypes.CDLL(None, use_errno=True).unshare(_NEW_MOUNTS | _NEW_NETWORK | (_NEW_USERS if user else 0)):
        reason = os.strerror(ctypes.get_errno())
        raise OSError(f"can't create a network namespace: {reason}; run as root, or allow user namespaces")
    if user:
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"0 {user} 1")
        Path("/proc/self/gid_map").write_text(f"0 {group} 1")

    (folder / "hosts").touch()
    (folder / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    # Debian has `ip` outside the PATH of ordinary users.
    environment = {"PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"}
    for command in (
        "mount --make-rprivate /",
        "mount --bind hosts /etc/hosts",
        "mount --bind resolv.conf /etc/resolv.conf",
        "ip link set lo up",
        "ip route add local 0.0.0.0/0 dev lo",
    ):
        subprocess.run(command.split(), cwd=folder, env=environment, check=True)


class Cluster:
    """What Kubernetes adds to some objects. Nothing listens for a Service named `dead`."""

    def __init__(self, documents: list[Json]) -> None:
        self.objects: list[Json] = []
        self.endpoint_slices: list[Json] = []
        self._names = dict(_OUTSIDE)
        self._places = {
            (address, port): Place("", name, port, address) for name, address in _OUTSIDE.items() for port in (80, 443)
        }
        for index, document in enumerate(documents):
            if document["kind"] == "Service" and document["spec"].get("type") != "LoadBalancer":
                self._add_service(document, index)
            else:
                self.objects.append(document)
            if document["kind"] == "Ingress":
                rules = document["spec"].get("rules", [])
                self._names.update({rule["host"]: "127.0.0.1" for rule in rules if "host" in rule})

    def _add_service(self, service: Json, index: int) -> None:
        name = service["metadata"]["name"]
        namespace = service["metadata"]["namespace"]
        spec = service["spec"]
        address = _OUTSIDE[spec["externalName"]] if "externalName" in spec else str(IPv4Address("10.96.1.0") + index)
        for suffix in ("", ".svc", ".svc.cluster.local"):
            self._names[f"{name}.{namespace}{suffix}"] = address
        if "externalName" in spec:
            self.objects.append(service)
            return

        self.objects.append(service | {"spec": spec | {"clusterIP": address}})
        pods = [str(IPv4Address("10.99.1.0") + 2 * index + number) for number in range(_PODS.get(name, 1))]
        endpoints = objects.document(
            "EndpointSlice",
            namespace,
            name,
            {"labels": {"kubernetes.io/service-name": name}},
            apiVersion="discovery.k8s.io/v1",
            addressType="IPv4",
            ports=[{"name": port["name"], "port": port["targetPort"], "protocol": "TCP"} for port in spec["ports"]],
            endpoints=[{"addresses": [pod], "conditions": {"ready": True}} for pod in pods],
        )
        self.endpoint_slices.append(endpoints)
        if name == "dead":
            return
        for port in spec["ports"]:
            for pod in pods:
                place = Place(namespace, name, port["targetPort"], pod)
                self._places[pod, port["targetPort"]] = place
                self._places.setdefault((address, port["port"]), place)

    def hosts_file(self) -> str:
        return "127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in self._names.items())

    @contextlib.asynccontextmanager
    async def listening(self, mocks: Mocks) -> AsyncIterator[None]:
        """Envoy has the ports 80 and 443 of all addresses. With SO_REUSEPORT, a mock takes them for its own."""
        with contextlib.ExitStack() as stack:
            for (address, port), place in self._places.items():
                accept = accepting(functools.partial(mocks.serve, place))
                stack.callback((await asyncio.start_server(accept, address, port, reuse_port=True)).close)
            yield
