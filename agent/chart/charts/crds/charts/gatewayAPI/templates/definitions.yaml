{{- /*
Creates the Gateway API CRDs that the cluster lacks, and never changes one. Helm 4 and Flux would apply files in crds/
over the installed CRDs. As hooks, the CRDs are not part of the release, so a rollback or an uninstall leaves them too.
The admission policies that validate their objects are created with them.

Without a cluster the lookup finds nothing, so `helm template` and Argo CD get no CRDs.
*/ -}}
{{- if lookup "v1" "Namespace" "" "kube-system" -}}
{{- $missing := list -}}
{{- $policies := list -}}
{{- $isOtherBundle := false -}}
{{- range .Files.Get "definitions.yaml" | splitList "\n---\n" -}}
  {{- with $packaged := fromYaml . -}}
    {{- if ne .kind "CustomResourceDefinition" -}}
      {{- $policies = append $policies $packaged -}}
    {{- else -}}
      {{- with lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $packaged.metadata.name -}}
        {{- $annotations := .metadata.annotations | default dict -}}
        {{- range list "gateway.networking.k8s.io/bundle-version" "gateway.networking.k8s.io/channel" -}}
          {{- if ne (get $annotations .) (dig "metadata" "annotations" . "" $packaged) }}{{ $isOtherBundle = true }}{{ end -}}
        {{- end -}}
      {{- else -}}
        {{- $missing = append $missing $packaged -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- /* CRDs of different versions or channels don't work together. */ -}}
{{- if and $missing (not $isOtherBundle) -}}
{{- range $policies -}}
  {{- if not (lookup .apiVersion .kind "" .metadata.name) }}{{ $missing = append $missing . }}{{ end -}}
{{- end -}}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-weight" "-2" -}}
{{- range $missing }}
---
{{ toYaml (merge . (dict "metadata" (dict "annotations" $hook))) }}
{{- end -}}
{{- end -}}
{{- end }}
