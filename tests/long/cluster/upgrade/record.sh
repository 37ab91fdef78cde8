#!/usr/bin/env bash
# Prints the objects that a release leaves in a cluster after a take-over and two quarantines, for the test `upgrade`.
#
#   hack/cluster.sh exec tests/long/cluster/upgrade/record.sh PLUGIN >tests/long/cluster/upgrade/COMMIT.json
#
# PLUGIN is the release's kubectl-gateway. Load the release's agent as both images below first. The script removes the
# cluster's installation, and leaves that of the release.
set -euo pipefail
plugin=$1
objects=$(dirname "$0")/objects.yaml
namespace=envoy-gateway-system
release=release.invalid/gateway-agent:v0.1.0
replaced=replaced.invalid/gateway-agent:v0.1.0

# Waits until the quarantine has an object of this kind.
quarantined() {
  for _ in $(seq 120); do
    kubectl get configmap envoy-gateway-refused -n $namespace -o json 2>/dev/null | grep "\"$1\\." >/dev/null && return
    sleep 1
  done
  echo "no $1 was quarantined" >&2
  return 1
}

{
  "$plugin" uninstall --yes
  kubectl wait pod -n $namespace -l control-plane=envoy-gateway --for=delete --timeout=120s
  # As in the test `take_over`, objects with the owner of Envoy Gateway's chart run our agent.
  "$plugin" install -o json --image $replaced --config <(printf '%s\n' 'apiVersion: gateway.envoyproxy.io/v1alpha1' \
    'kind: EnvoyGateway' 'provider: {type: Kubernetes}' 'extensionApis: {enableEnvoyPatchPolicy: true}') |
    jq --arg namespace $namespace '.items |= map(select(.kind != "CustomResourceDefinition" and .kind != "Namespace")
      | .metadata.labels += {"app.kubernetes.io/managed-by": "Helm", "app.kubernetes.io/version": "v1.9.0", "helm.sh/chart": "gateway-helm-v1.9.0"}
      | .metadata.annotations = {"meta.helm.sh/release-name": "eg", "meta.helm.sh/release-namespace": $namespace})' |
    kubectl apply --server-side --field-manager=helm -f -
  kubectl rollout status deployment/envoy-gateway -n $namespace --timeout=180s
  "$plugin" install --take-over --yes --accept-differences --image $release

  sed -e 's|/missing/access.log|/dev/stdout|' -e 's|domains: .*|domains: [other.example.com]|' "$objects" | kubectl apply -f -
  "$plugin" wait httproute/home -n upgraded --timeout 180
  sed 's|/missing/access.log|/dev/stdout|' "$objects" | kubectl apply -f -
  quarantined EnvoyPatchPolicy
  sleep 5
  kubectl apply -f "$objects"
  quarantined EnvoyProxy
} >&2

kinds=serviceaccounts,clusterroles,clusterrolebindings,roles,rolebindings,mutatingwebhookconfigurations,configmaps,secrets,services,deployments
# Keys, certificates and cluster IPs are left out, also in the backup: they belong to one cluster.
kubectl get $kinds -A -l app.kubernetes.io/managed-by=kubectl-gateway -o json | jq '
  def portable: del(.spec["clusterIP", "clusterIPs"], .webhooks[]?.clientConfig.caBundle);
  {apiVersion, kind, items: [.items[]
  | select(.kind != "Secret" or .metadata.name == "envoy-gateway-before-take-over") | select(.metadata.name != "envoy-gateway-ca")
  | if .kind == "Secret" then .stringData = (.data | map_values(@base64d | fromjson | map(portable) | tojson)) | del(.data) else . end
  | portable | del(.status, .metadata["uid", "resourceVersion", "creationTimestamp", "generation"],
      .metadata.annotations["deployment.kubernetes.io/revision"])]}'
