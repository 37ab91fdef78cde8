{{- /* Helm never deletes these objects: deleting either one would also delete running proxies. */ -}}
{{- $c := include "agent.context" . | fromJson -}}
{{- if $c.values.createNamespace }}
---
apiVersion: v1
kind: Namespace
metadata:
  name: {{ quote $c.namespace }}
  annotations: {helm.sh/resource-policy: keep}
{{- end }}
{{- with $c.values.gatewayClass }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: {{ quote . }}
  labels: {{- toYaml $c.labels | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    {{- /* A hook creates the CRD after Helm has checked the manifest. The next upgrade adopts the GatewayClass. */ -}}
    {{- if and (not ($.Capabilities.APIVersions.Has "gateway.networking.k8s.io/v1/GatewayClass")) (lookup "v1" "Namespace" "" "kube-system") }}
    helm.sh/hook: post-install,post-upgrade
    meta.helm.sh/release-name: {{ quote $.Release.Name }}
    meta.helm.sh/release-namespace: {{ quote $.Release.Namespace }}
    {{- end }}
spec:
  controllerName: {{ ($c.config.gateway).controllerName | default "gateway.envoyproxy.io/gatewayclass-controller" | quote }}
{{- end }}
