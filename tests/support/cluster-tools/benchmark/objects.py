"""The benchmark's Kubernetes objects, and the requests that create and change them."""

import json
import re
import subprocess
import sys

Manifest = dict[str, object]

HTTP_LISTENER: Manifest = {"name": "http", "protocol": "HTTP", "port": 80}


def kubectl(*a: str, stdin: str | None = None) -> str:
    r = subprocess.run(["kubectl", *a], input=stdin, capture_output=True, text=True)
    if r.returncode:
        sys.exit(f"error: kubectl {' '.join(a)}: {r.stderr[:500].strip()}")
    return r.stdout


def names(resource: str) -> set[str]:
    rows = kubectl("get", resource, "-n", "bench", "--no-headers", "--chunk-size=0").splitlines()
    return {row.split()[0] for row in rows}


def submit(verb: str, items: list[Manifest]) -> None:
    kubectl(verb, "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))


def gateway_objects(gateway_class: str, proxies: int | None, envoy_image: str | None) -> list[Manifest]:
    """The Gateway, after an EnvoyProxy if the number of proxies or their image is given."""
    spec: Manifest = {
        "gatewayClassName": gateway_class,
        "listeners": [HTTP_LISTENER],
    }
    metadata = {"name": "bench", "namespace": "bench"}
    gateway: Manifest = {"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway", "metadata": metadata}
    deployment: Manifest = {}
    if proxies:
        deployment["replicas"] = proxies
    if envoy_image:
        deployment["container"] = {"image": envoy_image}
    if not deployment:
        return [gateway | {"spec": spec}]
    spec["infrastructure"] = {
        "parametersRef": {"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": "bench"}
    }
    envoy_proxy: Manifest = {
        "apiVersion": "gateway.envoyproxy.io/v1alpha1",
        "kind": "EnvoyProxy",
        "metadata": metadata,
        "spec": {"provider": {"type": "Kubernetes", "kubernetes": {"envoyDeployment": deployment}}},
    }
    return [envoy_proxy, gateway | {"spec": spec}]


def echo_server(pods: int, name: str = "echo", **container: object) -> list[Manifest]:
    """Each pod responds with its name."""
    environment = [
        {"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
        {"name": "NAMESPACE", "value": "bench"},
    ]
    return [
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": name, "namespace": "bench"},
            "spec": {"selector": {"app": name}, "ports": [{"port": 3000}]},
        },
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": name, "namespace": "bench"},
            "spec": {
                "replicas": pods,
                "selector": {"matchLabels": {"app": name}},
                "template": {
                    "metadata": {"labels": {"app": name}},
                    "spec": {
                        "containers": [
                            {
                                "name": "echo",
                                "image": "registry.k8s.io/gateway-api/echo-basic:v1.5.1",
                                "ports": [{"containerPort": 3000}],
                                "env": environment,
                                **container,
                            }
                        ]
                    },
                },
            },
        },
    ]


def route(i: int, namespace: str = "bench", gateway: str = "bench", service: str = "echo") -> Manifest:
    return {
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "HTTPRoute",
        "metadata": {"name": f"r{i}", "namespace": namespace},
        "spec": {
            "parentRefs": [{"name": gateway}],
            "hostnames": [f"r{i}.example.com"],
            "rules": [
                {
                    "matches": [{"path": {"type": "PathPrefix", "value": "/"}}],
                    "filters": [
                        {
                            "type": "ResponseHeaderModifier",
                            "responseHeaderModifier": {"set": [{"name": "x-bench", "value": "0"}]},
                        }
                    ],
                    "backendRefs": [{"name": service, "port": 3000}],
                }
            ],
        },
    }


def bench_route(i: int, own_service: bool) -> Manifest:
    return route(i, service=f"s{i}" if own_service else "echo")


def change_route(i: int, value: str) -> None:
    kubectl(
        "patch",
        "httproute",
        "-n",
        "bench",
        f"r{i}",
        "--type=json",
        "-p",
        json.dumps(
            [{"op": "replace", "path": "/spec/rules/0/filters/0/responseHeaderModifier/set/0/value", "value": value}]
        ),
    )


def has_status(i: int) -> bool:
    """Whether route `i` has a status condition for its current generation."""
    fields = "{.metadata.generation} {.status.parents[*].conditions[*].observedGeneration}"
    generation, *observed = kubectl("get", "httproute", "-n", "bench", f"r{i}", "-o", f"jsonpath={fields}").split()
    return generation in observed


def writes() -> float:
    """The number of write requests for Gateway API and Envoy Gateway objects that the API server has served."""
    return sum(
        float(line.rsplit(" ", 1)[1])
        for line in kubectl("get", "--raw", "/metrics").splitlines()
        if line.startswith("apiserver_request_total")
        and re.search(r'verb="(PUT|PATCH|APPLY|POST)"', line)
        and 'group="gateway' in line
    )
