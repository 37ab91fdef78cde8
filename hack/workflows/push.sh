#!/usr/bin/env bash
# Pushes the image and the chart of a release, and prints the outputs `digest`, `chart` and `chart-digest` of release.yml.
# It needs skopeo and Helm, logged in to the registry that the release names.
#
#   hack/workflows/push.sh DIST
set -euo pipefail
[ $# = 1 ] || { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 64; }
cd "$1"

sha256sum --check --strict checksums.txt >&2
IFS=@ read -r image digest <image.txt
skopeo copy --all --preserve-digests "oci-archive:gateway-agent-${image##*:}.oci.tar" "docker://$image" >&2
pushed=$(helm push ./*.tgz "oci://${image%:*}/charts" 2>&1) || { echo "$pushed" >&2; exit 1; }

echo "digest=$digest"
sed -n -e 's/^Pushed: \(.*\):.*/chart=\1/p' -e 's/^Digest: /chart-digest=/p' <<<"$pushed"
