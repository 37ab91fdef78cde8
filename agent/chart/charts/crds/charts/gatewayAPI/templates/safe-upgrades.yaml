{{- /* Only a packaged chart has the CRDs and their policy. */ -}}
{{- $packaged := dict -}}
{{- range .Files.Get "safe-upgrades.yaml" | splitList "---\n" -}}
  {{- with fromYaml . }}{{ $_ := set $packaged .kind . }}{{ end -}}
{{- end -}}

{{- /* The lookup finds nothing without a cluster, so `helm template` succeeds. */ -}}
{{- if not (or (.Files.Get "definitions.yaml") (.Capabilities.APIVersions.Has "gateway.networking.k8s.io/v1")) -}}
  {{- if lookup "v1" "Namespace" "" "kube-system" -}}
    {{- fail (printf "The cluster has no Gateway API CRDs, and this copy of the chart does not include them. Install them first:\n\n  kubectl apply --server-side -f https://github.com/kubernetes-sigs/gateway-api/releases/download/%s/experimental-install.yaml\n\nTo install them later, set crds.gatewayAPI.enabled=false." .Chart.AppVersion) -}}
  {{- end -}}
{{- end -}}

{{- /*
A policy with another owner is left alone. A policy that this release owns is kept, even if the chart has no copy:
a release of Envoy Gateway's chart has one, which an upgrade would otherwise delete.
*/ -}}
{{- $name := "safe-upgrades.gateway.networking.k8s.io" -}}
{{- if ne (toString (.Values.safeUpgradePolicy).enabled) "false" -}}
{{- /* Helm keeps installed CRDs. The policy rejects releases older than its own, so it would block updates of those. */ -}}
{{- $gateways := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "gateways.gateway.networking.k8s.io" -}}
{{- $installed := dig "metadata" "annotations" "gateway.networking.k8s.io/bundle-version" "" $gateways -}}
{{- with regexFind "^v[0-9]+[.][0-9]+" $installed -}}
  {{- if ne . (regexFind "^v[0-9]+[.][0-9]+" $.Chart.AppVersion) }}{{ $packaged = dict }}{{ end -}}
{{- end -}}
{{- /* It would also block a platform that manages the CRDs. Without a cluster, their owner and version are unknown. */ -}}
{{- $isPlatform := or
  (dig "metadata" "labels" "addonmanager.kubernetes.io/mode" "" $gateways)
  (.Capabilities.APIVersions.Has "security.openshift.io/v1")
  (contains "-gke." .Capabilities.KubeVersion.Version)
-}}
{{- if and (or $isPlatform (not (lookup "v1" "Namespace" "" "kube-system"))) (not (.Values.safeUpgradePolicy).enabled) -}}
  {{- $packaged = dict -}}
{{- end -}}
{{- range $kind := list "ValidatingAdmissionPolicy" "ValidatingAdmissionPolicyBinding" -}}
  {{- $object := get $packaged $kind -}}
  {{- with lookup "admissionregistration.k8s.io/v1" $kind "" $name -}}
    {{- $annotations := .metadata.annotations | default dict -}}
    {{- $owner := printf "%s/%s" (get $annotations "meta.helm.sh/release-namespace") (get $annotations "meta.helm.sh/release-name") -}}
    {{- if ne $owner (printf "%s/%s" $.Release.Namespace $.Release.Name) -}}
      {{- $object = dict -}}
    {{- else if not $object -}}
      {{- $kept := pick $annotations "gateway.networking.k8s.io/bundle-version" "gateway.networking.k8s.io/channel" -}}
      {{- $object = set (pick . "apiVersion" "kind" "spec") "metadata" (dict "name" $name "annotations" $kept) -}}
    {{- end -}}
  {{- end -}}
  {{- with $object }}
---
{{ toYaml . }}
  {{- end -}}
{{- end -}}
{{- end }}
