"""Rotates the control plane's certificates with `certgen --overwrite`, without waiting minutes for the kubelet."""

import asyncio
import base64
import contextlib
import os
import signal
import time
from pathlib import Path

from .api import collection
from .manifests import SYSTEM
from .pods import Pod
from .running import Aborted, until
from .scene import Scene

# Longer than the agent takes to reload its certificate files.
SETTLE_SECONDS = 3


async def bundle(scene: Scene, secret: str) -> list[bytes]:
    data = (await scene.api.get(f"{collection('v1', 'Secret', SYSTEM)}/{secret}"))["data"]
    return [base64.b64decode(data[name]) for name in ("ca.crt", "tls.crt")]


def mounted(pod: Pod) -> list[bytes]:
    return [Path(f"/proc/{pod.pid}/root/certs/{name}").read_bytes() for name in ("ca.crt", "tls.crt")]


async def rotate(scene: Scene) -> None:
    """`certgen` is suspended after each step until all pods have the new files."""
    holders = {"envoy-gateway": await scene.ready_agents(), "envoy": scene.proxies}
    before = {secret: await bundle(scene, secret) for secret in holders}

    async def all_have_the_files() -> bool:
        wanted = {secret: await bundle(scene, secret) for secret in holders}
        behind = [pod for secret, group in holders.items() for pod in group if mounted(pod) != wanted[secret]]
        for pod in behind:  # the kubelet updates the volumes of a pod that changes
            touch = {"metadata": {"annotations": {"example.com/touched": str(time.time())}}}
            await scene.api.request("PATCH", pod.path, touch, "merge-patch+json")
        return not behind

    certgen = await asyncio.create_subprocess_exec(
        scene.settings.binaries / "gateway-agent",
        *("certgen", "--overwrite", f"--settle={SETTLE_SECONDS}"),
        stdout=asyncio.subprocess.DEVNULL,
        env={**os.environ, "ENVOY_GATEWAY_NAMESPACE": SYSTEM},
    )
    try:
        while certgen.returncode is None:
            if not await all_have_the_files():
                with contextlib.suppress(ProcessLookupError):
                    certgen.send_signal(signal.SIGSTOP)
                    await until("the new certificates in all pods", all_have_the_files, pause=0.5)
                    certgen.send_signal(signal.SIGCONT)
            await asyncio.sleep(0.2)
    finally:
        if certgen.returncode is None:
            certgen.kill()
    if certgen.returncode:
        raise Aborted(f"certgen exited with {certgen.returncode}")
    await until("the new certificates in all pods", all_have_the_files, pause=0.5)
    for secret, old in before.items():
        if set(old) & set(await bundle(scene, secret)):
            raise Aborted(f"certgen kept a certificate in the Secret {secret}")
