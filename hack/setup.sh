#!/usr/bin/env bash
# Installs the Debian packages that can't go into the checkout. It uses sudo if one is missing and you are not root.
#
#   hack/setup.sh [build] [test] [cluster] [platforms]
#
# Every group includes `build`. Debian's Rust, Python and Go are too old, so install those first.
set -euo pipefail
cd "$(dirname "$0")/.."

packages=()
# need PROGRAM PACKAGE
need() { PATH=$PATH:/usr/sbin:/sbin type -P "$1" >/dev/null || packages+=("$2"); }

install_packages() {
  [ "${#packages[@]}" != 0 ] || return 0
  if [ "$(id -u)" = 0 ]; then hack/get-debian.sh "${packages[@]}"; else sudo hack/get-debian.sh "${packages[@]}"; fi
  packages=()
}

need cc build-essential
need make make
need kill procps
need git git
need curl curl
install_packages

for group in "$@"; do
  case $group in
    build) ;;
    test)
      need ip iproute2
      for tool in chromium docker-registry promtool; do
        hack/tools.py get "$tool" >/dev/null 2>&1 || packages+=("$tool")
      done ;;
    cluster)
      # It goes into an image, where conda-forge's build would not find its libraries.
      need redis-server redis-server
      hack/tools.py get docker-registry >/dev/null 2>&1 || packages+=(docker-registry)
      missing=$(tests/support/cluster-tools/cluster missing-packages)
      for package in $missing; do packages+=("$package"); done ;;
    platforms) need qemu-aarch64 qemu-user ;;
    *) sed -n '2,6s/^# \{0,1\}//p' hack/setup.sh >&2; exit 64 ;;
  esac
done
install_packages
