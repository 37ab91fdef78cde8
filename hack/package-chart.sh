#!/usr/bin/env bash
# Packages the Helm chart with the Gateway API CRDs, and prints the path of the archive.
#
#   hack/package-chart.sh OUTPUT_DIRECTORY VERSION IMAGE_REPOSITORY
#
# The chart's default image is IMAGE_REPOSITORY:vVERSION. The CRDs are downloaded from their release.
# GATEWAY_API_CRDS names a file or URL to use instead, or `none` for a chart without them.
set -euo pipefail
fail() { echo "error: $1" >&2; exit "${2:-1}"; }

[ $# = 3 ] || fail "usage: hack/package-chart.sh OUTPUT_DIRECTORY VERSION IMAGE_REPOSITORY" 64
output=$1 version=${2#v} repository=$3
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] || fail "$2 is not a version, such as 0.1.0" 64
[[ $repository =~ ^([A-Za-z0-9.-]+(:[0-9]+)?/)?[a-z0-9._/-]+$ ]] ||
  fail "$repository is not an image repository without a tag, such as registry.example.com/gateway-agent" 64
root=$(cd "$(dirname "$0")/.." && pwd)
helm=$("$root/hack/tools.py" get helm)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chart=$work/gateway-agent
cp -RL "$root/agent/chart" "$chart"
sed "s|^\(  gateway-agent/image-repository:\).*|\1 $repository|" "$root/agent/chart/Chart.yaml" >"$chart/Chart.yaml"

gateway_api=$chart/charts/crds/charts/gatewayAPI
release=$(sed -n 's/^appVersion: //p' "$gateway_api/Chart.yaml")
source=${GATEWAY_API_CRDS:-https://github.com/kubernetes-sigs/gateway-api/releases/download/$release/experimental-install.yaml}
if [ "$source" != none ]; then
  case $source in
    http://* | https://*) curl --fail --silent --show-error --location --output "$work/bundle.yaml" "$source" ;;
    *) cp "$source" "$work/bundle.yaml" ;;
  esac || fail "can't get the Gateway API CRDs from $source; set GATEWAY_API_CRDS to a file, or to none"
  # The policy safe-upgrades has its own template. The other admission policies are created with the CRDs.
  awk -v crds="$gateway_api/definitions.yaml" -v policy="$gateway_api/safe-upgrades.yaml" '
    function flush() {
      if (text ~ /\n  name: "?safe-upgrades\./) printf "---\n%s", text >policy
      else if (kind != "") printf "---\n%s", text >crds
      text = kind = ""
    }
    /^---/ { flush(); next }
    /^kind: / { kind = $2 }
    { text = text $0 "\n" }
    END { flush() }' "$work/bundle.yaml"
  grep -qs 'name: gateways.gateway.networking.k8s.io' "$gateway_api/definitions.yaml" ||
    fail "$source does not contain the Gateway API CRDs"
fi

mkdir -p "$output"
"$helm" package "$chart" --version "$version" --app-version "v$version" --destination "$output" >&2
echo "$output/$(sed -n 's/^name: //p' "$chart/Chart.yaml")-$version.tgz"
