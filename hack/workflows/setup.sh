#!/usr/bin/env bash
# Installs what a job of the GitHub workflows needs on a new Debian or Ubuntu machine. Run it as a user who has sudo.
# The machine must have rustup, Python and Go. `build` also runs on macOS, with Bash 3.2.
#
#   hack/workflows/setup.sh JOB     a job of .ci/steps.sh, or `build` or `package`
set -euo pipefail
cd "$(dirname "$0")/../.."

group=build
# Bash 3.2 treats an empty array as unset, so this one is never empty.
rustup_flags=(--no-self-update --profile minimal)
case ${1:-} in
  lint) rustup_flags+=(--component "clippy,rustfmt") ;;
  test | platforms) group=$1 ;;
  cluster | cluster-* | ipv6 | chaos | nightly-chaos | nightly-conformance) group=cluster ;;
  nightly-patches) exit 0 ;;
  samples | nightly-*) group="test" ;;
  docs | packaging | score | mutants | limits | released-api | build | package) ;;
  *) sed -n '2,5s/^# \{0,1\}//p' hack/workflows/setup.sh >&2; exit 64 ;;
esac

rustup toolchain install "${RUSTUP_TOOLCHAIN:?must name a Rust version}" "${rustup_flags[@]}"
[ "$(uname -s)" = Linux ] || exit 0

make setup FOR="$group"

# Each test runs in a network namespace, inside a user namespace. Ubuntu 24.04's AppArmor forbids that by default.
restriction=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
if [[ $1 =~ ^(test|score|mutants|samples|limits|nightly-.*)$ ]] && [ -e "$restriction" ]; then echo 0 | sudo tee "$restriction" >/dev/null; fi
