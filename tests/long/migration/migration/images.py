"""Gives the local cluster, which cannot pull, the images that Envoy Gateway needs."""

import json
import tarfile
from dataclasses import dataclass
from pathlib import Path

from .commands import ROOT, ensure, run

CLUSTER = ROOT / "tests/support/cluster-tools/cluster"


@dataclass(frozen=True)
class LocalImages:
    """The images of the local cluster whose files are in `state`."""

    state: Path

    def has(self, name: str) -> bool:
        listed = run("ctr", "-a", self.state / "run/containerd.sock", "-n", "k8s.io", "images", "ls", "-q")
        return name in listed.stdout.split()

    def peer(self, image: str) -> str:
        """Loads an archive of `docker save`, or accepts the name of a loaded image. Returns the name."""
        if Path(image).is_file():
            with tarfile.open(image) as archive:
                manifest = archive.extractfile("manifest.json") if "manifest.json" in archive.getnames() else None
                names = json.load(manifest)[0].get("RepoTags") if manifest else None
            ensure(names, f"{image} names no image: write it with `docker save NAME:TAG`")
            run(CLUSTER, "load", image)
            image = names[0] if names else ""
        found = [name for name in (image, f"docker.io/{image}") if self.has(name)]
        ensure(found, f"the local cluster cannot pull {image}: set PEER_IMAGE to an archive from `docker save`")
        return found[0]

    def envoy(self, name: str) -> None:
        """Loads the supported Envoy of the tag's minor version under that name, or else the default one."""
        if not self.has(name):
            binary = run(ROOT / "hack/tools.py", "get", "envoy-oldest" if "v1.39." in name else "envoy").stdout.strip()
            run(CLUSTER, "image", name, f"/usr/local/bin/envoy={binary}")

    def rate_limit(self, name: str) -> None:
        """Loads the rate limit service of the other tests under that name."""
        if not self.has(name):
            run(
                CLUSTER,
                "image",
                name,
                f"/bin/ratelimit={run(ROOT / 'hack/tools.py', 'get', 'ratelimit').stdout.strip()}",
            )
