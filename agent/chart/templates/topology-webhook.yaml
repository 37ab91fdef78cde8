{{- /*
The webhook is a hook, because certgen sets its CA bundle. It is also one in Envoy Gateway's chart: Helm would refuse
to adopt it as a regular object, and a rollback would delete it.
*/ -}}
{{- $c := include "agent.context" . | fromJson -}}
{{- $name := print "envoy-gateway-topology-injector." $c.namespace -}}
{{- /* The firewall of a private GKE cluster blocks 9443. */ -}}
{{- $port := dig "port" (contains "-gke." .Capabilities.KubeVersion.Version | ternary 10250 9443) $c.values.topologyInjector | int -}}
{{- if not (has $port (list 9443 10250)) }}{{ fail (printf "topologyInjector.port is %d. Use 9443 or 10250." $port) }}{{ end -}}
{{- if $c.topologyInjector -}}
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ $name }}
  labels: {{- include "agent.union" (list $c.labels (dict "app.kubernetes.io/component" "topology-injector")) | nindent 4 }}
  annotations: {{- include "agent.hook" (list "-1" $c.values.topologyInjector.annotations) | nindent 4 }}
webhooks:
  - name: topology.webhook.gateway.envoyproxy.io
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 5
    clientConfig:
      service: {name: envoy-gateway, namespace: {{ quote $c.namespace }}, path: /inject-pod-topology, port: {{ $port }}}
      {{- /* Helm recreates the webhook. With the previous CA bundle it keeps working until certgen has run. */}}
      {{- with (lookup "admissionregistration.k8s.io/v1" "MutatingWebhookConfiguration" "" $name).webhooks }}
      {{- include "agent.fields" (pick (first .).clientConfig "caBundle") | nindent 6 }}
      {{- end }}
    {{- /* A Binding lacks its pod's labels. For proxies with other names, the agent adds copies of this entry. */}}
    matchConditions:
      - name: default-proxy-names
        expression: {{ $c.gatewayNamespaces | ternary "false" "request.name.matches('^envoy-(.+-[0-9a-f]{8}-[a-z0-9]+-[a-z0-9]{5}|.{57})$')" | quote }}
    rules:
      - {operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods/binding]}
    {{- with $c.gatewayNamespaces | ternary $c.watched (list $c.namespace) }}
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson . }}}
    {{- end }}
{{- end }}
