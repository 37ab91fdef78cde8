{{- /* (list CONTEXT SECURITY_CONTEXT): the security context, without user and group IDs if the platform assigns them. */ -}}
{{- define "agent.securityContext" -}}
  {{- $context := last . | default dict -}}
  {{- if not (first .).fixedUser }}{{ $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}{{ end -}}
  {{- include "agent.fields" (dict "securityContext" $context) -}}
{{- end -}}

{{- /* (list CONTEXT SETTINGS): the node selector, tolerations and affinity in SETTINGS, and the image pull secrets. */ -}}
{{- define "agent.placement" -}}
  {{- $secrets := list -}}
  {{- range (first .).pullSecrets }}{{ $secrets = append $secrets (dict "name" .) }}{{ end -}}
  {{- include "agent.fields" (set (pick (last .) "nodeSelector" "tolerations" "affinity") "imagePullSecrets" $secrets) -}}
{{- end -}}

{{- /* (list CONTEXT EXTRA_ENV): a container's image and environment. An extra variable replaces a built-in one. */ -}}
{{- define "agent.container" -}}
  {{- $c := first . -}}
  {{- $extra := last . | default list -}}
  {{- $replaced := dict -}}
  {{- range $extra }}{{ $_ := set $replaced .name true }}{{ end -}}
  {{- $env := list -}}
  {{- $builtIn := list
    (dict "name" "ENVOY_GATEWAY_NAMESPACE" "valueFrom" (dict "fieldRef" (dict "apiVersion" "v1" "fieldPath" "metadata.namespace")))
    (dict "name" "KUBERNETES_CLUSTER_DOMAIN" "value" ($c.values.kubernetesClusterDomain | default "cluster.local"))
    (dict "name" "POD_NAME" "valueFrom" (dict "fieldRef" (dict "apiVersion" "v1" "fieldPath" "metadata.name")))
    (dict "name" "GATEWAY_AGENT_IMAGE" "value" $c.image)
  -}}
  {{- with $c.pullSecrets }}{{ $builtIn = append $builtIn (dict "name" "GATEWAY_AGENT_IMAGE_PULL_SECRETS" "value" (join "," .)) }}{{ end -}}
  {{- range $builtIn -}}
    {{- if not (hasKey $replaced .name) }}{{ $env = append $env . }}{{ end -}}
  {{- end -}}
  {{- $policy := coalesce $c.values.imagePullPolicy $c.values.global.images.envoyGateway.pullPolicy $c.values.deployment.envoyGateway.imagePullPolicy -}}
  {{- include "agent.fields" (dict "image" $c.image "imagePullPolicy" $policy "env" (concat $env $extra)) -}}
{{- end -}}

{{- /* CONTEXT: the ports of the Service, as JSON. The plugin's API and the webhook are added unless they are listed. */ -}}
{{- define "agent.ports" -}}
  {{- $ports := .values.deployment.ports | default list -}}
  {{- $added := dict "api" 19010 "tunnel" 10250 -}}
  {{- if .topologyInjector }}{{ $_ := set $added "webhook" 9443 }}{{ end -}}
  {{- range $ports }}{{ $_ := unset $added .name }}{{ end -}}
  {{- range $name, $port := $added }}{{ $ports = append $ports (dict "name" $name "port" $port "targetPort" $port) }}{{ end -}}
  {{- toJson $ports -}}
{{- end -}}
