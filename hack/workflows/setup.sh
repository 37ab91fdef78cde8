#!/usr/bin/env bash
# Installs what a job of the GitHub workflows needs on a new Debian or Ubuntu machine. Run it as a user who has sudo.
# The machine must have rustup, Go and micromamba. `build` also runs on macOS, with Bash 3.2.
#
#   hack/workflows/setup.sh JOB     a job of hack/workflows/check.sh, or `build` or `package`
set -euo pipefail
cd "$(dirname "$0")/../.."

packages=(build-essential python3-venv python3-pip procps git curl)
# Bash 3.2 treats an empty array as unset, so this one is never empty.
rustup_flags=(--no-self-update --profile minimal)
case ${1:-} in
  lint) rustup_flags+=(--component "clippy,rustfmt") ;;
  test) packages+=(redis-server docker-registry prometheus promtool nginx openssl iproute2) ;;
  cluster | cluster-long | ipv6 | chaos) packages+=(redis-server prometheus promtool) ;;
  platforms) packages+=(qemu-user) ;;
  packaging | score | mutants | build | package) ;;
  *) sed -n '2,5s/^# \{0,1\}//p' hack/workflows/setup.sh >&2; exit 64 ;;
esac

rustup toolchain install "${RUSTUP_TOOLCHAIN:?must name a Rust version}" "${rustup_flags[@]}"
[ "$(uname -s)" = Linux ] || exit 0

# GitHub's image has Chrome. Ubuntu's own package of Chromium is a snap.
if [ "$1" = test ] && ! type -P google-chrome >/dev/null; then packages+=(chromium); fi
sudo apt-get update --quiet
sudo hack/get-debian.sh "${packages[@]}"

# Debian 12 has kubectl 1.20, and the completion of plugins needs 1.26.
if [[ $1 =~ ^(test|packaging)$ ]] && ! type -P kubectl >/dev/null; then
  micromamba create --quiet --yes --prefix "$PWD/.envoy/kubectl" --override-channels --channel conda-forge kubernetes-client
  sudo install .envoy/kubectl/bin/kubectl /usr/local/bin/
fi

# Each test runs in a network namespace, inside a user namespace. Ubuntu 24.04's AppArmor forbids that by default.
restriction=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
if [ "$1" = test ] && [ -e "$restriction" ]; then echo 0 | sudo tee "$restriction" >/dev/null; fi
