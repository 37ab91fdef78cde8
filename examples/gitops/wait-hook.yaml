# Fails a sync of Argo CD, or a Helm release, unless the named objects serve traffic. See docs/operating/gitops-health.md.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gateway-wait
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gateway-wait
rules:
  - apiGroups: [gateway.networking.k8s.io, gateway.envoyproxy.io]
    resources: ["*"]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gateway-wait
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: gateway-wait}
subjects:
  - {kind: ServiceAccount, name: gateway-wait}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: gateway-wait
  annotations:
    argocd.argoproj.io/hook: PostSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 0
  template:
    spec:
      serviceAccountName: gateway-wait
      # For a private registry:
      # imagePullSecrets: [{name: registry}]
      restartPolicy: Never
      securityContext:
        # The image's USER applies, unless the platform assigns an ID, as OpenShift does.
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: wait
          image: registry.example.com/kubectl-gateway:v0.1.0
          command: [/kubectl-gateway, wait, --timeout=4m]
          # Name each Route and policy of the release.
          args: [httproute/web, securitypolicy/login]
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
