"""Installs Kubernetes and CoreDNS, and checks for the Debian packages."""

import hashlib
import os
import subprocess
import sys
import time
from pathlib import Path

from .commands import sh
from .settings import API_SERVER, API_SERVER_VERSION, BIN, GET_TOOL, TOOLS

KUBERNETES = "1.34.4"  # compiled from the Go modules in tools/
NEWEST_KUBERNETES = "1.38.0-rc.0"  # from tools/newest/
UNOPTIMIZED = ("-gcflags=all=-N -l -dwarf=false", "-gcflags=std=-dwarf=false")
UNAVAILABLE = 69  # the exit code of GET_TOOL if this system has no pinned build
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
    kubelet = subprocess.run([GET_TOOL, "get", "kubelet"], stdout=subprocess.PIPE, text=True)
    if kubelet.returncode == UNAVAILABLE:
        return []
    kubelet.check_returncode()
    folder = Path(kubelet.stdout.strip()).parent
    names = [n for n in (c.rsplit("/", 1)[1] for c in COMPONENTS) if (folder / n).exists()]
    for name in names:
        (BIN / name).unlink(missing_ok=True)
        (BIN / name).symlink_to(folder / name)
    return names


def missing_packages() -> list[str]:
    return [p for p in PACKAGES if subprocess.run(["dpkg", "-s", p], capture_output=True).returncode]


def build() -> None:
    if missing := missing_packages():
        sys.exit(f"error: the cluster needs the Debian packages {', '.join(missing)}. Run: make setup FOR=cluster")
    BIN.mkdir(parents=True, exist_ok=True)
    packaged = from_conda_forge()
    for package in COMPONENTS:
        out = BIN / package.rsplit("/", 1)[1]
        if out.name not in packaged:
            compile_program(package, TOOLS / "coredns" if "coredns" in package else TOOLS, KUBERNETES, out)
    if API_SERVER_VERSION == "newest":
        package = "k8s.io/kubernetes/cmd/kube-apiserver"
        compile_program(package, TOOLS / "newest", NEWEST_KUBERNETES, API_SERVER, *UNOPTIMIZED)


def compile_program(package: str, module: Path, kubernetes: str, out: Path, *go_flags: str) -> None:
    """Compiles `package` as `module` pins it, unless `out` is up to date."""
    version = "k8s.io/component-base/version"
    minor = kubernetes.split(".")[1]
    flags = (
        f"-s -w -X {version}.gitVersion=v{kubernetes} "
        f"-X {version}.gitMajor=1 -X {version}.gitMinor={minor} -X {version}.gitTreeState=clean"
    )
    stamp = out.with_suffix(".sum")
    want = hashlib.sha256((module / "go.mod").read_bytes() + flags.encode()).hexdigest()
    if out.exists() and stamp.exists() and stamp.read_text() == want:
        return
    start = time.time()
    env = {**os.environ, "CGO_ENABLED": "0", "GOTOOLCHAIN": "auto"}
    sh(
        "go",
        "build",
        "-mod=readonly",
        "-trimpath",
        *go_flags,
        "-ldflags",
        flags,
        "-o",
        out,
        package,
        cwd=module,
        env=env,
    )
    stamp.write_text(want)
    print(f"built {out.name} in {time.time() - start:.0f} s")
