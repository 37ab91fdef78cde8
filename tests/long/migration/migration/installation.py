"""Reads the state of the control plane and of the workloads that it manages."""

import json
from collections.abc import Iterator

from .commands import CONTROL_PLANE, CheckError, Json, ensure, get, items

PROXIES = "app.kubernetes.io/component=proxy"
NAMESPACED_KINDS = "deployments,services,configmaps,secrets,serviceaccounts,roles,rolebindings,poddisruptionbudgets"
CLUSTER_KINDS = "clusterroles,clusterrolebindings,mutatingwebhookconfigurations"


def proxy_deployment() -> Json:
    found = items("deployments", "-n", CONTROL_PLANE, "-l", PROXIES)
    ensure(len(found) == 1, f"there are {len(found)} proxy Deployments")
    return found[0]


def images(pod: Json) -> dict[str, str]:
    """The images of a pod or pod template, by container."""
    return {container["name"]: container["image"] for container in pod["spec"]["containers"]}


def check_rolled_out(image: str) -> None:
    """The control plane and the proxies' shutdown manager run `image`, and no earlier pod is left."""
    deployments = items("deployments", "-n", CONTROL_PLANE)
    for deployment in deployments:
        name, status, wanted = deployment["metadata"]["name"], deployment["status"], deployment["spec"]["replicas"]
        counts = [status.get(count) for count in ("replicas", "updatedReplicas", "readyReplicas")]
        is_current = status.get("observedGeneration") == deployment["metadata"]["generation"]
        ensure(is_current and counts == [wanted] * 3, f"Deployment {name} has (all, updated, ready) pods: {counts}")
    ensure(
        len(deployments) == 3, "expected the Deployments of the control plane, the proxies and the rate limit service"
    )
    for pod in items("pods", "-n", CONTROL_PLANE):
        name = pod["metadata"]["name"]
        if pod["metadata"]["ownerReferences"][0]["kind"] == "Job":
            continue
        ensure("deletionTimestamp" not in pod["metadata"], f"pod {name} is still terminating")
        for container, found in images(pod).items():
            ensure(found == image or container not in ("envoy-gateway", "shutdown-manager"), f"{name} runs {found}")


def check_no_restarts() -> None:
    for pod in items("pods", "-n", CONTROL_PLANE):
        for container in pod["status"].get("containerStatuses", []):
            ensure(not container["restartCount"], f"{pod['metadata']['name']} restarted: {container['lastState']}")


def check_leader() -> None:
    pods = {pod["metadata"]["name"] for pod in items("pods", "-n", CONTROL_PLANE)}
    holders = [lease["spec"].get("holderIdentity", "") for lease in items("leases", "-n", CONTROL_PLANE)]
    ensure(len(holders) == 1 and holders[0].partition("_")[0] in pods, f"the Leases are held by {holders}")


def identities() -> Json:
    """What no step may change: the proxies' Service and Deployment are not created again, and certificates stay."""
    found: Json = {}
    for item in items("services,deployments", "-n", CONTROL_PLANE, "-l", PROXIES):
        found[item["kind"]] = {"uid": item["metadata"]["uid"], "loadBalancer": item["status"].get("loadBalancer")}
    for name in ("envoy", "envoy-gateway", "envoy-rate-limit"):
        found[f"Secret {name}"] = get("secret", name, "-n", CONTROL_PLANE)["data"]
    return found


def contents() -> Json:
    """The labels and contents of Envoy Gateway's objects, by kind and name. Helm's records and hooks are left out."""
    # The agent's certgen hook publishes the CA certificate, which is therefore not part of a release.
    found = items(NAMESPACED_KINDS, "-n", CONTROL_PLANE, "--field-selector=metadata.name!=envoy-gateway-ca")
    found += [item for item in items(CLUSTER_KINDS) if "envoy-gateway" in item["metadata"]["name"]]
    return {
        f"{item['kind']} {item['metadata']['name']}": item
        | {"metadata": {"labels": item["metadata"].get("labels")}, "status": None}
        for item in found
        if item.get("type") != "helm.sh/release.v1" and "helm.sh/hook" not in item["metadata"].get("annotations", {})
    }


def _differences(before: object, after: object, path: str) -> Iterator[str]:
    if isinstance(before, list) and isinstance(after, list) and len(before) == len(after):
        before, after = dict(enumerate(before)), dict(enumerate(after))
    if isinstance(before, dict) and isinstance(after, dict):
        for key in before | after:
            yield from _differences(before.get(key), after.get(key), f"{path}/{key}")
    elif before != after:
        values = f" from {json.dumps(before)[:200]} to {json.dumps(after)[:200]}"
        yield f"{path[1:]} changed{'' if path.startswith('/Secret') else values}"


def check_equal(before: Json, after: Json) -> None:
    if differences := list(_differences(before, after, "")):
        raise CheckError("\n".join(differences))
