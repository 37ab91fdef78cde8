"""Brings the cluster up and takes it down."""

import json
import shutil
import subprocess
import sys
import time
from collections.abc import Callable

from .admission import drop_cpu_requests
from .binaries import build
from .cgroups import create_cgroup, remove_cgroup
from .commands import inside, kubectl, sh
from .configuration import write_configuration
from .credentials import write_certificates, write_kubeconfigs
from .images import load, pause_image
from .processes import running, start, stop
from .settings import (
    API_SERVER,
    API_SERVER_GROUP,
    BIN,
    DIR,
    FAMILIES,
    KUBECONFIG,
    LOG,
    NETNS,
    NODE,
    PKI,
    RUN,
    SCRIPT,
    SERVICES,
)


def up() -> None:
    if any(running(int(pid.read_text())) for pid in RUN.glob("*.pid")):
        sys.exit("already up; `cluster down` first")
    down()  # what a cluster that was killed left behind
    if not (BIN / "kubelet").exists() or not API_SERVER.exists():
        build()
    for d in (RUN, LOG, DIR / "volumeplugins"):
        d.mkdir(parents=True, exist_ok=True)
    shutil.rmtree(DIR / "etcd", ignore_errors=True)
    write_certificates()
    write_kubeconfigs()
    write_configuration()

    create_network()
    start_control_plane()
    start_node()
    print(f"cluster up; KUBECONFIG={KUBECONFIG}; run commands with: {SCRIPT.name} exec CMD")


def create_network() -> None:
    sh("ip", "netns", "add", NETNS)
    for key in (
        "net.ipv4.ip_forward=1",
        "net.ipv4.conf.all.route_localnet=1",
        "net.bridge.bridge-nf-call-iptables=1",
        "net.ipv6.conf.all.forwarding=1",
        "net.ipv6.conf.default.accept_dad=0",
        "net.bridge.bridge-nf-call-ip6tables=1",
    ):
        sh(*inside("sysctl", "-qw", key), check=False)
    for line in ("set lo up", "add node0 type veth peer name node1", "set node1 up", "set node0 up"):
        sh(*inside("ip", "link", *line.split()))
    for family in FAMILIES:
        for line in (
            f"addr add {family.node}/{family.node_prefix} dev node0" + (" nodad" if family.version == 6 else ""),
            f"route add default dev node0 src {family.node}",
        ):
            sh(*inside("ip", f"-{family.version}", *line.split()))


def start_control_plane() -> None:
    """Also starts containerd, so that it is ready when the node needs it."""
    start(
        "etcd",
        "etcd",
        "--data-dir",
        DIR / "etcd",
        "--listen-client-urls=http://127.0.0.1:2379",
        "--unsafe-no-fsync",
        "--advertise-client-urls=http://127.0.0.1:2379",
        "--listen-peer-urls=http://127.0.0.1:2380",
        "--log-level=warn",
    )
    start("containerd", "containerd", "-c", DIR / "containerd.toml")
    start(
        "kube-apiserver",
        API_SERVER,
        "--etcd-servers=http://127.0.0.1:2379",
        f"--service-cluster-ip-range={SERVICES}",
        f"--advertise-address={NODE}",
        "--secure-port=6443",
        f"--tls-cert-file={PKI}/api.crt",
        f"--tls-private-key-file={PKI}/api.key",
        f"--token-auth-file={DIR}/tokens.csv",
        "--authorization-mode=Node,RBAC",
        "--allow-privileged",
        "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
        f"--service-account-key-file={PKI}/sa.pub",
        f"--service-account-signing-key-file={PKI}/sa.key",
        "--kubelet-preferred-address-types=InternalIP",
        "--enable-admission-plugins=MutatingAdmissionPolicy",
        "--runtime-config=certificates.k8s.io/v1beta1/clustertrustbundles=true,admissionregistration.k8s.io/v1beta1=true",
        "--feature-gates=ClusterTrustBundle=true,MutatingAdmissionPolicy=true",
        group_id=API_SERVER_GROUP,
    )
    wait_for("kube-apiserver", lambda: kubectl("get", "--raw=/readyz").stdout == "ok")
    kubectl("apply", "-f", "-", stdin=json.dumps(drop_cpu_requests()), check=True)
    start(
        "kube-controller-manager",
        BIN / "kube-controller-manager",
        f"--kubeconfig={DIR}/controller-manager.kubeconfig",
        f"--service-account-private-key-file={PKI}/sa.key",
        f"--root-ca-file={PKI}/ca.crt",
        "--leader-elect=false",
        f"--authentication-kubeconfig={DIR}/controller-manager.kubeconfig",
        f"--authorization-kubeconfig={DIR}/controller-manager.kubeconfig",
    )
    start("kube-scheduler", BIN / "kube-scheduler", f"--kubeconfig={DIR}/scheduler.kubeconfig", "--leader-elect=false")


def start_node() -> None:
    wait_for("containerd", lambda: (RUN / "containerd.sock").exists())
    load(pause_image())
    create_cgroup()
    start(
        "kubelet",
        BIN / "kubelet",
        f"--config={DIR}/kubelet.yaml",
        f"--kubeconfig={DIR}/kubelet.kubeconfig",
        "--hostname-override=node",
        f"--node-ip={','.join(family.node for family in FAMILIES)}",
        f"--root-dir={DIR}/kubelet",
    )
    start("kube-proxy", BIN / "kube-proxy", f"--config={DIR}/proxy.yaml")
    start("coredns", BIN / "coredns", "-conf", DIR / "Corefile")
    start("load-balancer", sys.executable, SCRIPT, "assign-addresses")
    wait_for(
        "the node",
        lambda: (
            "True"
            in kubectl("get", "node", "node", "-o", "jsonpath={.status.conditions[?(@.type=='Ready')].status}").stdout
        ),
    )


def wait_for(what: str, check: Callable[[], bool], seconds: int = 90) -> None:
    deadline = time.time() + seconds
    while time.time() < deadline:
        if check():
            return
        time.sleep(0.3)
    sys.exit(f"{what} did not come up in {seconds} s; see {LOG}")


def down() -> None:
    socket = RUN / "containerd.sock"
    if socket.exists():
        stop("kubelet")
        ctr = ["ctr", "-a", str(socket), "--connect-timeout", "2s", "-n", "k8s.io"]
        tasks = subprocess.run([*ctr, "tasks", "ls", "-q"], capture_output=True, text=True).stdout.split()
        for task in tasks:
            subprocess.run([*ctr, "tasks", "kill", "-s", "SIGKILL", task], capture_output=True)
        time.sleep(0.5)
        for task in tasks:
            subprocess.run([*ctr, "tasks", "rm", "-f", task], capture_output=True)
        for container in subprocess.run(
            [*ctr, "containers", "ls", "-q"], capture_output=True, text=True
        ).stdout.split():
            subprocess.run([*ctr, "containers", "rm", container], capture_output=True)
    stop(*sorted(pid.stem for pid in RUN.glob("*.pid")))
    with open("/proc/mounts") as mounts:
        mine = [m.split()[1] for m in mounts if m.split()[1].startswith(str(DIR) + "/")]
    for mount in sorted(mine, reverse=True):
        subprocess.run(["umount", "-l", mount], capture_output=True)
    remove_cgroup()
    subprocess.run(["ip", "netns", "del", NETNS], capture_output=True)
    for d in (RUN, DIR / "kubelet", DIR / "etcd"):
        shutil.rmtree(d, ignore_errors=True)
