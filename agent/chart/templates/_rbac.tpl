{{- /* CONTEXT: the rules for the kinds that extension servers register, as JSON. */ -}}
{{- define "agent.extensionRules" -}}
  {{- $kinds := dict -}}
  {{- range .config.extensionManagers | default (list (.config.extensionManager | default dict)) -}}
    {{- range concat (.resources | default list) (.backendResources | default list) (.policyResources | default list) (.secretResources | default list) -}}
      {{- $_ := set $kinds (printf "%s %s %s" .group .version .kind) . -}}
    {{- end -}}
  {{- end -}}
  {{- $rules := list -}}
  {{- range $kinds -}}
    {{- $kind := lower .kind -}}
    {{- $plural := print $kind (regexMatch "(s|x|z|ch|sh)$" $kind | ternary "es" "s") -}}
    {{- if regexMatch "(^|[^aeiou])y$" $kind }}{{ $plural = print (trimSuffix "y" $kind) "ies" }}{{ end -}}
    {{- $rules = append $rules (dict "apiGroups" (list .group) "resources" (list $plural) "verbs" (list "get" "list" "watch")) -}}
    {{- $rules = append $rules (dict "apiGroups" (list .group) "resources" (list (print $plural "/status")) "verbs" (list "update")) -}}
  {{- end -}}
  {{- toJson $rules -}}
{{- end -}}

{{- /* (list CONTEXT NAME NAMESPACE IS_CERTGEN): the metadata of an account, role or binding. Those of certgen are hooks. */ -}}
{{- define "agent.rbacMetadata" -}}
  {{- $c := first . -}}
  {{- $metadata := dict "name" (index . 1) "namespace" (index . 2) "labels" $c.labels -}}
  {{- if last . -}}
    {{- $_ := set $metadata "labels" (include "agent.union" (list $c.values.certgen.rbac.labels $c.labels) | fromYaml) -}}
    {{- $_ := set $metadata "annotations" (include "agent.hook" (list "-1" $c.values.certgen.rbac.annotations) | fromYaml) -}}
  {{- end -}}
  {{- include "agent.fields" $metadata -}}
{{- end -}}

{{- /*
(list CONTEXT NAME NAMESPACE SCOPES): a role with the permissions of these scopes, and its binding. An empty namespace
makes them cluster-wide.
*/ -}}
{{- define "agent.role" -}}
  {{- $c := index . 0 }}{{ $name := index . 1 }}{{ $namespace := index . 2 }}{{ $scopes := index . 3 -}}
  {{- $holds := dict "Always" true "GatewayNamespaceMode" $c.gatewayNamespaces "TopologyInjector" $c.topologyInjector -}}
  {{- $rules := list -}}
  {{- range $c.needs -}}
    {{- if and (has .scope $scopes) (get $holds .when) -}}
      {{- $rules = append $rules (toJson .rule | replace "{namespace}" $c.namespace | fromJson) -}}
    {{- end -}}
  {{- end -}}
  {{- if has "Watched" $scopes }}{{ $rules = concat $rules (include "agent.extensionRules" $c | fromJsonArray) }}{{ end -}}
  {{- $isCertgen := hasPrefix "certgen" $name -}}
  {{- $kind := empty $namespace | ternary "ClusterRole" "Role" -}}
  {{- $role := printf "%s-%s" $c.fullName $name -}}
  {{- if $rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: {{- include "agent.rbacMetadata" (list $c $role $namespace $isCertgen) | nindent 2 }}
rules: {{- toYaml $rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: {{- include "agent.rbacMetadata" (list $c (print $role (hasSuffix "-role" $name | ternary "binding" "")) $namespace $isCertgen) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ quote $role }}}
subjects:
  - kind: ServiceAccount
    name: {{ $isCertgen | ternary (print $c.fullName "-certgen") "envoy-gateway" | quote }}
    namespace: {{ quote $c.namespace }}
  {{- end -}}
{{- end -}}
