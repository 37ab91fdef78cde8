#!/usr/bin/env bash
# Checks all crates against deny.toml. Security advisories are checked only if their database can be fetched.
#
# REQUIRE_ADVISORIES=1 fails if it can't.
set -euo pipefail
cd "$(dirname "$0")/../.."

tool=$(hack/tools.py get cargo-deny)
"$tool" --locked check licenses sources
if why=$(timeout 120 "$tool" fetch db 2>&1); then
  "$tool" --locked check --disable-fetch advisories
else
  echo "not checked: security advisories, because the RustSec database could not be fetched" >&2
  if [ -n "${REQUIRE_ADVISORIES:-}" ]; then echo "$why" >&2; exit 1; fi
fi
