"""The admission policy that lets many pods fit on one node."""


def drop_cpu_requests() -> dict[str, object]:
    """Removes CPU requests from pods. Otherwise the scheduler cannot place two dozen proxies on a small node."""
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    patch = (
        "range.filter(i, i < size(object.spec.containers) && has(object.spec.containers[i].resources) && "
        "has(object.spec.containers[i].resources.requests) && "
        "'cpu' in object.spec.containers[i].resources.requests)"
        '.map(i, JSONPatch{op: "remove", path: "/spec/containers/" + string(i) + "/resources/requests/cpu"})'
    )
    meta = {"name": "no-cpu-requests"}
    api = "admissionregistration.k8s.io/v1beta1"
    return {
        "apiVersion": "v1",
        "kind": "List",
        "items": [
            {
                "apiVersion": api,
                "kind": "MutatingAdmissionPolicy",
                "metadata": meta,
                "spec": {
                    "matchConstraints": {"resourceRules": [rule]},
                    "failurePolicy": "Ignore",
                    "reinvocationPolicy": "Never",
                    "mutations": [
                        {
                            "patchType": "JSONPatch",
                            "jsonPatch": {"expression": patch.replace("range", "[0, 1, 2, 3, 4, 5]")},
                        }
                    ],
                },
            },
            {
                "apiVersion": api,
                "kind": "MutatingAdmissionPolicyBinding",
                "metadata": meta,
                "spec": {"policyName": meta["name"]},
            },
        ],
    }
