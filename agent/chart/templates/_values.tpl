{{- /*
Resolves the values with the table in files/tables.json. The defaults are there and not in values.yaml, because
`helm upgrade --reuse-values` replaces values.yaml with that of the previous chart.

Helpers that take a dictionary as their first argument change it in place.
*/ -}}

{{- /* (list TARGET PATCH): a JSON merge patch. Maps merge, null removes a key, and other values replace it. */ -}}
{{- define "agent.merge" -}}
  {{- $target := first . -}}
  {{- range $key, $value := last . -}}
    {{- if kindIs "invalid" $value -}}
      {{- $_ := unset $target $key -}}
    {{- else if kindIs "map" $value -}}
      {{- if not (kindIs "map" (get $target $key)) }}{{ $_ := set $target $key dict }}{{ end -}}
      {{- include "agent.merge" (list (get $target $key) $value) -}}
    {{- else -}}
      {{- $_ := set $target $key $value -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- /* (list TARGET PATH VALUE): merges VALUE at a dotted path, and creates the parents. */ -}}
{{- define "agent.put" -}}
  {{- $patch := index . 2 -}}
  {{- range reverse (splitList "." (index . 1)) }}{{ $patch = dict . $patch }}{{ end -}}
  {{- include "agent.merge" (list (first .) $patch) -}}
{{- end -}}

{{- /* (list DOCUMENT PATH): JSON with the key `value` if the document has the dotted path, even if it is null. */ -}}
{{- define "agent.find" -}}
  {{- $found := dict "value" (first .) -}}
  {{- range splitList "." (last .) -}}
    {{- if and (kindIs "map" $found.value) (hasKey $found.value .) -}}
      {{- $found = dict "value" (get $found.value .) -}}
    {{- else -}}
      {{- $found = dict -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $found -}}
{{- end -}}

{{- /* The values with their defaults, and with the agent's own keys merged over Envoy Gateway's, as JSON. */ -}}
{{- define "agent.values" -}}
  {{- $keys := (.Files.Get "files/tables.json" | fromJson).keys -}}
  {{- $values := dict -}}
  {{- range $path, $key := $keys -}}
    {{- include "agent.put" (list $values $path $key.default) -}}
    {{- $found := include "agent.find" (list $.Values.AsMap $path) | fromJson -}}
    {{- if $found }}{{ include "agent.put" (list $values $path $found.value) }}{{ end -}}
  {{- end -}}
  {{- range $name, $key := $keys -}}
    {{- with get $values $name -}}
      {{- range $key.sets }}{{ include "agent.put" (list $values . (get $values $name)) }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $values -}}
{{- end -}}

{{- /* The values that are stored on the Deployment for `kubectl gateway`, as JSON. */ -}}
{{- define "agent.storedValues" -}}
  {{- $stored := dict -}}
  {{- range $path, $key := (.Files.Get "files/tables.json" | fromJson).keys -}}
    {{- $found := include "agent.find" (list $.Values.AsMap $path) | fromJson -}}
    {{- if or $key.transient (not $found) -}}
    {{- else if $key.own -}}
      {{- if ne (toJson $found.value) `""` }}{{ include "agent.put" (list $stored $path $found.value) }}{{ end -}}
    {{- else -}}
      {{- /* Nulls are kept here, because they remove defaults. */ -}}
      {{- $names := splitList "." $path -}}
      {{- $parent := $stored -}}
      {{- range initial $names -}}
        {{- if not (hasKey $parent .) }}{{ $_ := set $parent . dict }}{{ end -}}
        {{- $parent = get $parent . -}}
      {{- end -}}
      {{- $_ := set $parent (last $names) $found.value -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $stored -}}
{{- end -}}

{{- /* What the other templates need, as JSON. Fails if the values can't be installed. */ -}}
{{- define "agent.context" -}}
  {{- $values := include "agent.values" . | fromJson -}}
  {{- $tables := .Files.Get "files/tables.json" | fromJson -}}
  {{- $config := include "agent.config" (list $values (.Values.config).envoyGateway $tables.images) | fromJson -}}
  {{- $kubernetes := ($config.provider).kubernetes -}}

  {{- /* The schema allows `enabled`, and any key in `global` and `global.images`, because a parent chart sets them. */ -}}
  {{- if .Chart.IsRoot -}}
    {{- range keys (omit (.Values.global | default dict) "imageRegistry" "imagePullSecrets" "images") -}}
      {{- fail (printf "global.%s is not a known key. Use imageRegistry, imagePullSecrets or images." .) -}}
    {{- end -}}
    {{- range keys (omit ((.Values.global).images | default dict) "envoyGateway" "envoyProxy" "ratelimit") -}}
      {{- fail (printf "global.images.%s is not a known key. Use envoyGateway, envoyProxy or ratelimit." .) -}}
    {{- end -}}
    {{- if hasKey .Values "enabled" }}{{ fail "enabled has an effect only in the condition of a parent chart. Remove it." }}{{ end -}}
  {{- end -}}
  {{- if hasKey $values "replicas" -}}
    {{- if $values.hpa.enabled }}{{ fail "replicas can't be combined with hpa.enabled. Set hpa.minReplicas instead." }}{{ end -}}
    {{- if not $values.replicas }}{{ fail "replicas is 0. Use 1 or more." }}{{ end -}}
  {{- end -}}

  {{- /* Names and selector labels are those of Envoy Gateway's chart, so that either chart can replace the other. */ -}}
  {{- /* That chart uses a parent's alias as its name. A selector is immutable, so an installed name takes precedence. */ -}}
  {{- $namespace := $values.namespaceOverride | default .Release.Namespace -}}
  {{- $name := eq .Chart.Name "gateway-agent" | ternary "gateway-helm" .Chart.Name -}}
  {{- if not .Chart.IsRoot -}}
    {{- $name = lookup "apps/v1" "Deployment" $namespace "envoy-gateway" | dig "spec" "selector" "matchLabels" "app.kubernetes.io/name" $name -}}
  {{- end -}}
  {{- $name = $values.nameOverride | default $name -}}
  {{- $fullName := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) -}}
  {{- $identity := dict "app.kubernetes.io/name" ($name | trunc 63 | trimSuffix "-") "app.kubernetes.io/instance" .Release.Name -}}
  {{- $labels := deepCopy ($values.commonLabels | default dict) -}}
  {{- include "agent.merge" (list $labels $identity) -}}
  {{- include "agent.merge" (list $labels (dict
    "app.kubernetes.io/version" (.Chart.AppVersion | replace "+" "_")
    "app.kubernetes.io/managed-by" .Release.Service
    "helm.sh/chart" (printf "gateway-agent-%s" .Chart.Version | replace "+" "_")
  )) -}}

  {{- $pullSecrets := list -}}
  {{- range coalesce $values.global.imagePullSecrets $values.deployment.envoyGateway.imagePullSecrets $values.global.images.envoyGateway.pullSecrets -}}
    {{- $pullSecrets = append $pullSecrets .name -}}
  {{- end -}}

  {{- $watched := list -}}
  {{- if eq (toString (($kubernetes).watch).type) "Namespaces" }}{{ $watched = $kubernetes.watch.namespaces | default list }}{{ end -}}
  {{- toJson (dict
    "values" $values
    "config" $config
    "needs" $tables.needs
    "namespace" $namespace
    "fullName" ($values.fullnameOverride | default $fullName | trunc 63 | trimSuffix "-")
    "labels" $labels
    "selector" (set $identity "control-plane" "envoy-gateway")
    "image" (include "agent.image" (list $values .Chart))
    "pullSecrets" ($values.imagePullSecrets | default $pullSecrets | compact)
    "watched" $watched
    "gatewayNamespaces" (eq (toString (($kubernetes).deploy).type) "GatewayNamespace")
    "topologyInjector" (not (($kubernetes).proxyTopologyInjector).disabled)
    "fixedUser" (not (has "FixedUser" (($config.runtimeFlags).disabled | default list)))
    "redundant" (gt (int (empty $values.hpa.enabled | not | ternary $values.hpa.maxReplicas $values.deployment.replicas)) 1)
  ) -}}
{{- end -}}

{{- /* A dictionary without its empty values, as YAML. Yields nothing if all are empty. */ -}}
{{- define "agent.fields" -}}
  {{- $set := dict -}}
  {{- range $key, $value := . }}{{ if $value }}{{ $_ := set $set $key $value }}{{ end }}{{ end -}}
  {{- with $set }}{{ toYaml . }}{{ end -}}
{{- end -}}

{{- /* (list MAP ...): the maps as one, as YAML. A later map takes precedence. */ -}}
{{- define "agent.union" -}}
  {{- $union := dict -}}
  {{- range . }}{{ include "agent.merge" (list $union (. | default dict)) }}{{ end -}}
  {{- toYaml $union -}}
{{- end -}}

{{- /*
(list WEIGHT ANNOTATIONS): the annotations of a hook, as YAML. Argo CD runs these hooks before each sync, and uses the
weight as the sync wave. The hook's objects stay until the next run: the webhook is needed all the time.
*/ -}}
{{- define "agent.hook" -}}
  {{- include "agent.union" (list (dict
    "helm.sh/hook" "pre-install,pre-upgrade"
    "helm.sh/hook-weight" (first .)
    "helm.sh/hook-delete-policy" "before-hook-creation"
  ) (last .)) -}}
{{- end -}}
