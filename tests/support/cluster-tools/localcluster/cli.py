"""A real one-node Kubernetes cluster in a network namespace of its own, for tests.

    cluster build            install Kubernetes (from conda-forge, else compiled)
    cluster missing-packages print the Debian packages that `make setup FOR=cluster` has to install
    cluster up               start the cluster and wait until the node is Ready
    cluster harden CRDS      add the restrictions of managed clusters, with the Gateway API CRDs in the file CRDS
    cluster down             stop everything this script started and remove its network
    cluster exec CMD ...     run CMD inside the cluster's network with KUBECONFIG set
    cluster image NAME FILE=PATH ... [--entrypoint ARG ...] [--env K=V ...] [--user UID]
                             make an image from files (with the shared libraries they need) and load it,
                             or push it if NAME is in the hardened cluster's registry
    cluster load ARCHIVE     load a docker or OCI archive
    cluster registry         print the address of that registry
    cluster kubeconfig       print the path of the admin kubeconfig

Nothing leaves the machine: the node, its pods and its load balancer addresses live in the namespace `gwtest`,
so tests must run through `cluster exec`. Everything is kept under $GATEWAY_CLUSTER_DIR (~/.cache/gateway-cluster).
Another directory gives another cluster with a namespace of its own, which can run at the same time.
Real parts: etcd, kube-apiserver, kube-controller-manager, kube-scheduler, kubelet, kube-proxy, CoreDNS, containerd,
runc and the CNI bridge. Services of type LoadBalancer get an address from 172.30.0.0/24 (or the one they ask for).
GATEWAY_CLUSTER_FAMILY=ipv6 or dual makes `up` start an IPv6-only or dual-stack cluster (load balancers: fd00:30::/112).
GATEWAY_CLUSTER_API_SERVER=newest makes `build` compile the API server that tools/newest pins, and `up` start it.
Pods lose their CPU requests on admission, since the node is small. Logs are in $GATEWAY_CLUSTER_DIR/log.
"""

import argparse
import os
import sys

from .binaries import build, missing_packages
from .commands import inside
from .hardening import harden
from .images import load, make_image
from .lifecycle import down, up
from .load_balancer import assign_addresses
from .registry import REGISTRY, push
from .settings import KUBECONFIG


def image(rest: list[str]) -> None:
    parser = argparse.ArgumentParser(prog="cluster image")
    parser.add_argument("name")
    parser.add_argument("files", nargs="+", metavar="FILE=PATH")
    parser.add_argument("--entrypoint", nargs="+")
    parser.add_argument("--env", nargs="*", default=[])
    parser.add_argument("--user", default="65532")
    a = parser.parse_args(rest)
    files = dict(f.split("=", 1) for f in a.files)
    archive = make_image(a.name, files, a.entrypoint or [next(iter(files))], a.env, a.user)
    if a.name.startswith(f"{REGISTRY}/"):
        push(archive, a.name)
    else:
        load(archive)


def main() -> None:
    if len(sys.argv) < 2 or sys.argv[1] in ("-h", "--help", "help"):
        print(__doc__)
        return
    verb, rest = sys.argv[1], sys.argv[2:]
    if verb == "exec":
        os.environ["KUBECONFIG"] = str(KUBECONFIG)
        os.execvp("nsenter", inside(*rest))
    elif verb == "image":
        image(rest)
    elif verb == "load":
        load(rest[0])
    elif verb == "harden":
        if len(rest) != 1:
            sys.exit("usage: cluster harden CRDS")
        harden(rest[0])
    elif verb == "registry":
        print(REGISTRY)
    elif verb == "kubeconfig":
        print(KUBECONFIG)
    elif verb == "missing-packages":
        print(*missing_packages())
    elif verb in ("build", "up", "down", "assign-addresses"):
        {"build": build, "up": up, "down": down, "assign-addresses": assign_addresses}[verb]()
    else:
        sys.exit(f"unknown command {verb}; see --help")
