{{- /* RBAC for the users of `kubectl gateway`. The agent returns only the objects that a user may read. */ -}}
{{- $c := include "agent.context" . | fromJson -}}
{{- $subjects := list -}}
{{- range hasKey $c.values "queryGroups" | ternary $c.values.queryGroups (list "system:authenticated") -}}
  {{- $subjects = append $subjects (dict "kind" "Group" "apiGroup" "rbac.authorization.k8s.io" "name" .) -}}
{{- end -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "agent.rbacMetadata" (list $c "envoy-gateway-ask" $c.namespace false) | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [services/proxy], resourceNames: ["envoy-gateway:api", "envoy-gateway:tunnel"], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [envoy-gateway-ca], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "agent.rbacMetadata" (list $c "envoy-gateway-ask" $c.namespace false) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: envoy-gateway-ask}
subjects: {{- toYaml $subjects | nindent 2 }}
{{- if ne (toString $c.values.clientCertificates) "false" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "agent.rbacMetadata" (list $c (printf "%s-client-authority:%s" $c.fullName $c.namespace) "kube-system" false) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: extension-apiserver-authentication-reader}
subjects:
  - {kind: ServiceAccount, name: envoy-gateway, namespace: {{ quote $c.namespace }}}
{{- end }}
