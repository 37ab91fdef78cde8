"""Writes the configuration files of the node's components."""

import json

from .settings import CGROUP, DIR, DNS, FAMILIES, LOG, NODE, PODS, RUN


def write_configuration() -> None:
    write_containerd()
    write_kubelet()
    write_kube_proxy()
    write_coredns()


def write_containerd() -> None:
    cni = DIR / "cni"
    cni.mkdir(exist_ok=True)
    (cni / "10-bridge.conflist").write_text(
        json.dumps(
            {
                "cniVersion": "0.4.0",
                "name": "gateway-test",
                "plugins": [
                    {
                        "type": "bridge",
                        "bridge": "cni0",
                        "isGateway": True,
                        "ipMasq": False,
                        "hairpinMode": True,
                        "promiscMode": False,
                        "ipam": {
                            "type": "host-local",
                            "ranges": [[{"subnet": family.pods}] for family in FAMILIES],
                            "routes": [{"dst": family.default_route} for family in FAMILIES],
                            "dataDir": str(RUN / "ipam"),
                        },
                    },
                    {"type": "portmap", "capabilities": {"portMappings": True}},
                ],
            }
        )
    )
    (DIR / "containerd.toml").write_text(f'''version = 2
root = "{DIR}/containerd"
state = "{RUN}/containerd"
[grpc]
  address = "{RUN}/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "registry.k8s.io/pause:3.10"
  disable_apparmor = true
  restrict_oom_score_adj = true
  netns_mounts_under_state_dir = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "{cni}"
  [plugins."io.containerd.grpc.v1.cri".containerd]
    snapshotter = "overlayfs"
    default_runtime_name = "runc"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"
''')


def write_kubelet() -> None:
    (DIR / "resolv.conf").write_text("")
    (DIR / "kubelet.yaml").write_text(
        json.dumps(
            {
                "apiVersion": "kubelet.config.k8s.io/v1beta1",
                "kind": "KubeletConfiguration",
                "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
                "authorization": {"mode": "AlwaysAllow"},
                "cgroupDriver": "cgroupfs",
                "cgroupRoot": CGROUP,
                "failCgroupV1": False,
                "failSwapOn": False,
                "enforceNodeAllocatable": [],
                "clusterDNS": [DNS],
                "clusterDomain": "cluster.local",
                "resolvConf": str(DIR / "resolv.conf"),
                "containerRuntimeEndpoint": f"unix://{RUN}/containerd.sock",
                "maxPods": 250,
                "imageGCHighThresholdPercent": 100,
                "evictionHard": {
                    "memory.available": "100Mi",
                    "nodefs.available": "1%",
                    "nodefs.inodesFree": "1%",
                    "imagefs.available": "1%",
                },
                "volumePluginDir": str(DIR / "volumeplugins"),
                "podLogsDir": str(LOG / "pods"),
                "address": NODE,
                "protectKernelDefaults": False,
                "makeIPTablesUtilChains": True,
            }
        )
    )


def write_kube_proxy() -> None:
    (DIR / "proxy.yaml").write_text(
        json.dumps(
            {
                "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
                "kind": "KubeProxyConfiguration",
                "mode": "iptables",
                "clientConnection": {"kubeconfig": str(DIR / "proxy.kubeconfig")},
                "clusterCIDR": PODS,
                "hostnameOverride": "node",
                "iptables": {"minSyncPeriod": "100ms"},
                "metricsBindAddress": "127.0.0.1:10249",
                "healthzBindAddress": "127.0.0.1:10256",
                "conntrack": {"maxPerCore": 0, "min": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"},
            }
        )
    )


def write_coredns() -> None:
    (DIR / "Corefile").write_text(f""".:53 {{
    bind {NODE}
    errors
    kubernetes cluster.local in-addr.arpa ip6.arpa {{
        kubeconfig {DIR}/dns.kubeconfig gateway-test
        pods insecure
        ttl 2
    }}
    cache 2
    reload
}}
""")
