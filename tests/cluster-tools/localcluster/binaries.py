"""Installs the Debian packages, Kubernetes and CoreDNS."""

import hashlib
import os
import shutil
import subprocess
import time

from .commands import sh
from .settings import BIN, DIR, TOOLS

KUBERNETES = "1.34.4"  # compiled from the Go modules in tools/
PACKAGED = "1.34.3"  # from conda-forge
COMPONENTS = [
    f"k8s.io/kubernetes/cmd/{c}"
    for c in ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy")
]
COMPONENTS += ["github.com/coredns/coredns"]
PACKAGES = [
    "etcd-server",
    "containerd",
    "runc",
    "containernetworking-plugins",
    "iptables",
    "ipset",
    "conntrack",
    "iproute2",
    "socat",
    "ethtool",
    "openssl",
]


def from_conda_forge() -> list[str]:
    """Links conda-forge's Kubernetes and CoreDNS into BIN. Returns the names of the binaries that are available."""
    prefix = DIR / f"kubernetes-{PACKAGED}"
    if not (prefix / "bin/kubelet").exists() and shutil.which("micromamba"):
        sh(
            "micromamba",
            "create",
            "-q",
            "-y",
            "-p",
            prefix,
            "-c",
            "conda-forge",
            f"kubernetes-server={PACKAGED}",
            f"kubernetes-node={PACKAGED}",
            "coredns=1.8.4",
            check=False,
            stdout=subprocess.DEVNULL,
        )
    names = [n for n in (c.rsplit("/", 1)[1] for c in COMPONENTS) if (prefix / "bin" / n).exists()]
    for name in names:
        (BIN / name).unlink(missing_ok=True)
        (BIN / name).symlink_to(prefix / "bin" / name)
    return names


def build() -> None:
    missing = [p for p in PACKAGES if subprocess.run(["dpkg", "-s", p], capture_output=True).returncode]
    if missing:
        sh("apt-get", "update", "-qq")
        sh("apt-get", "install", "-y", "-qq", "--no-install-recommends", *missing, stdout=subprocess.DEVNULL)
    BIN.mkdir(parents=True, exist_ok=True)
    packaged = from_conda_forge()
    version = "k8s.io/component-base/version"
    flags = (
        f"-s -w -X {version}.gitVersion=v{KUBERNETES} "
        f"-X {version}.gitMajor=1 -X {version}.gitMinor=34 -X {version}.gitTreeState=clean"
    )
    for package in COMPONENTS:
        out = BIN / package.rsplit("/", 1)[1]
        if out.name in packaged:
            continue
        stamp = out.with_suffix(".sum")
        want = hashlib.sha256((TOOLS / "go.mod").read_bytes() + flags.encode()).hexdigest()
        if out.exists() and stamp.exists() and stamp.read_text() == want:
            continue
        start = time.time()
        module = TOOLS / "coredns" if "coredns" in package else TOOLS
        sh(
            "go",
            "build",
            "-mod=readonly",
            "-trimpath",
            "-ldflags",
            flags,
            "-o",
            out,
            package,
            cwd=module,
            env={**os.environ, "CGO_ENABLED": "0"},
        )
        stamp.write_text(want)
        print(f"built {out.name} in {time.time() - start:.0f} s")
