# The admission rules of the hardened cluster. hardening.py fills in the variables.

# Clients recognize OpenShift by this API group.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: securitycontextconstraints.security.openshift.io}
spec:
  group: security.openshift.io
  scope: Cluster
  names: {kind: SecurityContextConstraints, plural: securitycontextconstraints}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
# Each pod needs its own pull Secret, as on a new node. Otherwise it could use the image that another pod has pulled.
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: {name: always-pull}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  failurePolicy: Fail
  reinvocationPolicy: Never
  mutations:
    - patchType: ApplyConfiguration
      applyConfiguration:
        expression: >-
          Object{spec: Object.spec{containers: object.spec.containers.filter(c, c.image.startsWith("$registry/"))
          .map(c, Object.spec.containers{name: c.name, imagePullPolicy: "Always"})}}
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: {name: always-pull}
spec: {policyName: always-pull}
---
# As on OpenShift, a pod that names no user or fsGroup gets the first ID of the range.
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: {name: assign-user}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  failurePolicy: Fail
  reinvocationPolicy: Never
  mutations:
    - patchType: ApplyConfiguration
      applyConfiguration:
        expression: >-
          Object{spec: Object.spec{securityContext: Object.spec.securityContext{
          runAsUser: object.spec.?securityContext.?runAsUser.orValue($first_user),
          fsGroup: object.spec.?securityContext.?fsGroup.orValue($first_user)}}}
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: {name: assign-user}
spec: {policyName: assign-user}
---
# As on OpenShift, a pod with another ID is refused, although its Deployment is accepted.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: user-range}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  validations:
    - expression: >-
        (object.spec.containers + object.spec.?initContainers.orValue([]))
        .map(c, c.?securityContext.?runAsUser.orValue(object.spec.securityContext.runAsUser))
        .all(user, user >= $first_user && user <= $last_user)
      message: "runAsUser must be in the range from $first_user to $last_user"
      reason: Forbidden
    - expression: object.spec.securityContext.fsGroup == $first_user
      message: fsGroup must be $first_user
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: user-range}
spec: {policyName: user-range, validationActions: [Deny]}
---
# As on OpenShift, not even an administrator can add, change or delete a CRD of Gateway API.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: managed-crds}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [apiextensions.k8s.io], apiVersions: [v1], operations: ["*"], resources: [customresourcedefinitions]}
  validations:
    - expression: "!request.name.endsWith('.gateway.networking.k8s.io')"
      message: the platform manages the CRDs of Gateway API
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: managed-crds}
spec: {policyName: managed-crds, validationActions: [Deny]}
---
# GKE has a setting for this.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-broad-bindings}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [rbac.authorization.k8s.io], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [rolebindings, clusterrolebindings]}
  validations:
    - expression: object.?subjects.orValue([]).all(subject, subject.name != "system:authenticated")
      message: bindings to the group system:authenticated are disabled
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-broad-bindings}
spec: {policyName: no-broad-bindings, validationActions: [Deny]}
