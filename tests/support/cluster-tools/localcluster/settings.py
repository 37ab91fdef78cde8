"""Paths and addresses of the cluster."""

import hashlib
import os
from dataclasses import dataclass
from pathlib import Path

SCRIPT = Path(__file__).resolve().parent.parent / "cluster"
TOOLS = SCRIPT.parent / "tools"
GET_TOOL = SCRIPT.parents[3] / "hack/tools.py"

DEFAULT_DIR = Path.home() / ".cache/gateway-cluster"
DIR = Path(os.environ.get("GATEWAY_CLUSTER_DIR") or DEFAULT_DIR)
BIN = DIR / "bin"
RUN = DIR / "run"
LOG = DIR / "log"
PKI = DIR / "pki"
KUBECONFIG = DIR / "admin.kubeconfig"

# Each directory has its own network namespace and cgroup, so that several clusters can run on one machine.
# A kubelet kills the pods in its cgroup that it does not know.
IS_DEFAULT = DIR.resolve() == DEFAULT_DIR.resolve()
NETNS = "gwtest" if IS_DEFAULT else f"gwtest-{hashlib.sha256(bytes(DIR.resolve())).hexdigest()[:8]}"
CGROUP = "/" if IS_DEFAULT else f"/{NETNS}"

# The API server shares the node's addresses, so a firewall rule recognizes it by its group ID.
API_SERVER_GROUP = 6443
API_SERVER_VERSION = os.environ.get("GATEWAY_CLUSTER_API_SERVER") or "default"
if API_SERVER_VERSION not in ("default", "newest"):
    raise SystemExit(f"GATEWAY_CLUSTER_API_SERVER must be default or newest, not {API_SERVER_VERSION}")
API_SERVER = BIN / ("kube-apiserver-newest" if API_SERVER_VERSION == "newest" else "kube-apiserver")


@dataclass(frozen=True)
class Family:
    """The cluster's addresses of one IP family."""

    version: int
    node: str
    node_prefix: int
    services: str
    api_service: str
    pods: str
    default_route: str
    pool: str  # load balancer addresses, without their last number


IPV4 = Family(4, "192.168.250.1", 24, "10.96.0.0/16", "10.96.0.1", "10.244.0.0/16", "0.0.0.0/0", "172.30.0.")
IPV6 = Family(6, "fd00:250::1", 64, "fd00:96::/112", "fd00:96::1", "fd00:244::/64", "::/0", "fd00:30::")
MODES = {"ipv4": [IPV4], "ipv6": [IPV6], "dual": [IPV4, IPV6]}
MODE = os.environ.get("GATEWAY_CLUSTER_FAMILY") or "ipv4"
if MODE not in MODES:
    raise SystemExit(f"GATEWAY_CLUSTER_FAMILY must be one of {', '.join(MODES)}, not {MODE}")
FAMILIES = MODES[MODE]  # the primary one first

NODE = FAMILIES[0].node
NODE_IN_URL = f"[{NODE}]" if FAMILIES[0] is IPV6 else NODE
DNS = NODE
SERVICES = ",".join(family.services for family in FAMILIES)
PODS = ",".join(family.pods for family in FAMILIES)
