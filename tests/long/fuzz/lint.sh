#!/usr/bin/env bash
# Checks that the fuzz targets still compile against the product, with the product's versions of its dependencies.
set -euo pipefail
cd "$(dirname "$0")/../../.."

awk -F '"' '
  /^name = / { name = $2 }
  /^version = "/ && FILENAME == "Cargo.lock" { names[name]; versions[name, $2] }
  /^version = "/ && name in names && !((name, $2) in versions) { print "error: the product does not use " name " " $2; differs = 1 }
  END { exit differs }' Cargo.lock tests/long/fuzz/Cargo.lock >&2 || {
  echo "run: cp Cargo.lock tests/long/fuzz/ && cargo update --workspace --manifest-path tests/long/fuzz/Cargo.toml" >&2
  exit 1
}

cargo fmt --manifest-path tests/long/fuzz/Cargo.toml --check
cargo clippy --manifest-path tests/long/fuzz/Cargo.toml --locked --no-default-features --target-dir "${CARGO_TARGET_DIR:-target}" -- -D warnings
