"""Gives a running cluster the restrictions of managed clusters, until `cluster down`."""

import random
import sys
from pathlib import Path
from string import Template

from .commands import inside, kubectl, sh
from .lifecycle import wait_for
from .registry import REGISTRY, start_registry
from .settings import API_SERVER_GROUP, FAMILIES, IPV6, RUN

# What a private GKE cluster allows. The usual EKS rules add some ports for webhooks.
OPEN_PORTS = "443,10250"
USER_RANGE_SIZE = 10_000


def harden(gateway_api_crds: str) -> None:
    if (RUN / "registry.pid").exists():
        sys.exit("already hardened; `cluster down` first")
    kubectl("create", "-f", gateway_api_crds, check=True)
    add_admission_policies()
    add_firewall()
    start_registry()


def add_admission_policies() -> None:
    first_user = 1_000_000_000 + USER_RANGE_SIZE * random.randrange(10_000)
    template = Template(Path(__file__).with_suffix(".yaml").read_text())
    policies = template.substitute(registry=REGISTRY, first_user=first_user, last_user=first_user + USER_RANGE_SIZE - 1)
    kubectl("create", "-f", "-", stdin=policies, check=True)
    # The API server loads policies in the background. These requests meet the last policy of each kind.
    pod = ("run", "probe", "--image=probe", "--dry-run=server", "--output=json")
    wait_for("the mutating policies", lambda: str(first_user) in kubectl(*pod).stdout)
    binding = ("create", "rolebinding", "probe", "--role=probe", "--group=system:authenticated", "--dry-run=server")
    wait_for("the validating policies", lambda: "no-broad-bindings" in kubectl(*binding).stderr)


def add_firewall() -> None:
    """Drops the API server's connections to pods. POSTROUTING has the pod's port, also for a Service's address."""
    for family in FAMILIES:
        iptables = "ip6tables" if family is IPV6 else "iptables"
        for rule in (
            "-N API-SERVER",
            f"-A API-SERVER -p tcp -m multiport --dports {OPEN_PORTS} -j RETURN",
            "-A API-SERVER -j DROP",
            f"-A POSTROUTING -d {family.pods} -m owner --gid-owner {API_SERVER_GROUP} "
            "-m conntrack --ctdir ORIGINAL -j API-SERVER",
        ):
            sh(*inside(iptables, "--wait", "-t", "mangle", *rule.split()))
