{{- $c := include "agent.context" . | fromJson -}}
{{- $settings := $c.values.networkPolicy -}}
{{- if $settings.enabled -}}
{{- $here := dict "matchLabels" (dict "kubernetes.io/metadata.name" $c.namespace) -}}
{{- $managedBy := dict "app.kubernetes.io/managed-by" "envoy-gateway" -}}
{{- $agents := dict "namespaceSelector" $here "podSelector" (dict "matchLabels" $c.selector) -}}
{{- $ownPods := list $agents (dict "namespaceSelector" ($c.gatewayNamespaces | ternary dict $here) "podSelector" (dict "matchLabels" $managedBy)) -}}

{{- /* No selector describes the API server or a scraper, so their ports are open. */ -}}
{{- $openPorts := list -}}
{{- range include "agent.ports" $c | fromJsonArray -}}
  {{- if not (has .name (list "grpc" "ratelimit" "wasm")) -}}
    {{- $openPorts = append $openPorts (dict "port" (kindIs "float64" .targetPort | ternary .targetPort .port | int) "protocol" (.protocol | default "TCP")) -}}
  {{- end -}}
{{- end -}}

{{- /* The proxies and the rate limit service keep running after `helm uninstall`. */ -}}
{{- $kept := dict "helm.sh/resource-policy" "keep" -}}
{{- $policies := list
  (dict "name" "agent" "pods" $c.selector "egress" $settings.agentEgress
    "ingress" (list (dict "from" $ownPods) (dict "ports" $openPorts)))
  (dict "name" "certgen" "pods" (include "agent.union" (list (dict "app" "certgen") $c.values.certgen.job.pod.labels) | fromYaml)
    "egress" $settings.agentEgress "annotations" (include "agent.hook" (list "-1" dict) | fromYaml))
  (dict "name" "ratelimit" "pods" (dict "app.kubernetes.io/name" "envoy-ratelimit") "egress" $settings.rateLimitEgress "annotations" $kept
    "ingress" (list (dict "from" $ownPods) (dict "ports" (list (dict "port" 19001 "protocol" "TCP")))))
-}}
{{- $proxies := merge (dict "app.kubernetes.io/name" "envoy" "app.kubernetes.io/component" "proxy") $managedBy -}}
{{- range append ($c.gatewayNamespaces | ternary ($settings.proxyNamespaces | default $c.watched) list) $c.namespace | uniq -}}
  {{- $policies = append $policies (dict "name" "proxies" "namespace" . "pods" $proxies "egress" $settings.proxyEgress "annotations" $kept
    "ingress" (prepend ($settings.proxyIngress | default list) (dict "from" (list $agents)))) -}}
{{- end -}}

{{- range $policies }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ print $c.fullName "-" .name | quote }}
  namespace: {{ .namespace | default $c.namespace | quote }}
  labels: {{- toYaml $c.labels | nindent 4 }}
  annotations: {{- include "agent.union" (list .annotations (dict "kubectl-gateway/control-plane-namespace" $c.namespace)) | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- toYaml .pods | nindent 6 }}
  policyTypes: [Ingress, Egress]
  {{- include "agent.fields" (pick . "ingress") | nindent 2 }}
  egress:
    {{- /* OpenShift's DNS pods listen on 5353. */}}
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}, {port: 5353, protocol: UDP}, {port: 5353, protocol: TCP}]
    - to: {{- toYaml $ownPods | nindent 8 }}
    {{- with .egress }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
{{- end }}
