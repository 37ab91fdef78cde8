"""Many Gateways, each with one route."""

from ..objects import Manifest, kubectl, route, submit
from ..usage import pids
from ..waiting import settled
from .setup import GATEWAY_API, Figures, Setup

NAMESPACE = "bench-gateways"
ROUTES_PER_GATEWAY = 10
CHANGES = 15

# One machine can't run hundreds of proxies, so their Deployments have no replicas.
WITHOUT_PODS: Manifest = {
    "apiVersion": "gateway.envoyproxy.io/v1alpha1",
    "kind": "EnvoyProxy",
    "metadata": {"name": "without-pods", "namespace": NAMESPACE},
    "spec": {
        "provider": {
            "type": "Kubernetes",
            "kubernetes": {"envoyDeployment": {"replicas": 0}, "envoyService": {"type": "ClusterIP"}},
        }
    },
}


def gateway(i: int, gateway_class: str) -> Manifest:
    parameters = {"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": "without-pods"}
    return {
        "apiVersion": GATEWAY_API,
        "kind": "Gateway",
        "metadata": {"name": f"g{i}"},
        "spec": {
            "gatewayClassName": gateway_class,
            "infrastructure": {"parametersRef": parameters},
            "listeners": [{"name": "http", "protocol": "HTTP", "port": 80}],
        },
    }


def many_gateways(setup: Setup) -> Figures:
    """One Gateway is created for each ten routes of the benchmark. Then single routes are changed."""
    numbers = range(max(1, setup.routes // ROUTES_PER_GATEWAY))
    kubectl("create", "namespace", NAMESPACE)
    submit("create", [WITHOUT_PODS])
    objects = [
        item for i in numbers for item in (gateway(i, setup.gateway_class), route(i, NAMESPACE, gateway=f"g{i}"))
    ]
    figures = setup.cost(lambda: setup.api.create(NAMESPACE, objects))

    def change() -> None:
        for n in range(CHANGES):
            patch = f'{{"spec": {{"hostnames": ["changed{n}.example.com"]}}}}'
            kubectl("patch", "httproute", "-n", NAMESPACE, f"r{n % len(numbers)}", "--type=merge", "-p", patch)

    cpu_s = setup.cost(change)["cpu_s"] or 0
    kubectl("delete", "namespace", NAMESPACE, "--timeout=15m")
    settled(pids(setup.process))
    return {"gateways": len(numbers), **figures, "cpu_ms_per_change": round(cpu_s / CHANGES * 1e3, 1)}
