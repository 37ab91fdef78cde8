"""Paths and addresses of the cluster."""

import os
from pathlib import Path

SCRIPT = Path(__file__).resolve().parent.parent / "cluster"
TOOLS = SCRIPT.parent / "tools"

DIR = Path(os.environ.get("GATEWAY_CLUSTER_DIR") or Path.home() / ".cache/gateway-cluster")
BIN = DIR / "bin"
RUN = DIR / "run"
LOG = DIR / "log"
PKI = DIR / "pki"
KUBECONFIG = DIR / "admin.kubeconfig"

NETNS = "gwtest"
NODE = "192.168.250.1"
DNS = NODE
SERVICES = "10.96.0.0/16"
PODS = "10.244.0.0/16"
POOL = "172.30.0"  # the first three octets of load balancer addresses
