#!/usr/bin/env bash
# Builds the binaries of one platform into DIR, with the names that `make release` expects there.
#
#   hack/workflows/build.sh OS ARCH RUST_TARGET DIR
set -euo pipefail
[ $# = 4 ] || { sed -n '2,4s/^# \{0,1\}//p' "$0" >&2; exit 64; }
system=$1 arch=$2 target=$3
mkdir -p "$4"
out=$(cd "$4" && pwd)
cd "$(dirname "$0")/../.."

[ "$system" != linux ] || exec hack/releasing/build-linux.sh "$arch" "$out" gateway-agent kubectl-gateway
rustup target add "$target"
build=(cargo build) suffix=
if [ "$system" = windows ]; then
  make .venv/cross
  PATH=$PWD/.venv/bin:$PATH
  build=(cargo-zigbuild zigbuild) suffix=.exe
fi
"${build[@]}" --locked --release --package kubectl-gateway --target "$target"
cp "${CARGO_TARGET_DIR:-target}/$target/release/kubectl-gateway$suffix" "$out/kubectl-gateway-$system-$arch$suffix"
