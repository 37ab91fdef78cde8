# hack/test-cluster.sh applies this in the local cluster. A proxy's startup probe runs every 10 seconds, so almost every
# test would wait that long for a proxy that has started. With this policy, the same probe runs every second, and fails
# after the same time.
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: {name: quick-startup}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
    objectSelector: {matchLabels: {app.kubernetes.io/component: proxy}}
  failurePolicy: Ignore
  reinvocationPolicy: Never
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          [0, 1, 2, 3].filter(i, i < size(object.spec.containers) && has(object.spec.containers[i].startupProbe))
          .map(i, JSONPatch{op: "replace", path: "/spec/containers/" + string(i) + "/startupProbe/failureThreshold",
          value: object.spec.containers[i].startupProbe.failureThreshold * object.spec.containers[i].startupProbe.periodSeconds})
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          [0, 1, 2, 3].filter(i, i < size(object.spec.containers) && has(object.spec.containers[i].startupProbe))
          .map(i, JSONPatch{op: "replace", path: "/spec/containers/" + string(i) + "/startupProbe/periodSeconds", value: 1})
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: {name: quick-startup}
spec: {policyName: quick-startup}
