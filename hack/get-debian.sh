#!/usr/bin/env bash
# Installs Debian packages system-wide, as root.
#
#   hack/get-debian.sh PACKAGE...
#
# For docker-registry, nginx, prometheus and promtool, it only unpacks the program into /usr/local/bin: their packages
# would start servers that listen on all addresses.
set -euo pipefail
fail() { echo "error: $1" >&2; exit "${2:-1}"; }
[ $# != 0 ] || fail "usage: hack/get-debian.sh PACKAGE..." 64

to_install=()
to_unpack=()
for package in "$@"; do
  case $package in
    docker-registry | nginx | prometheus | promtool) type -P "$package" >/dev/null || to_unpack+=("$package") ;;
    chromium) to_install+=(chromium fonts-liberation) ;;
    *) to_install+=("$package") ;;
  esac
done
missing=("${to_install[@]}" "${to_unpack[@]}")
[ "${#missing[@]}" != 0 ] || exit 0
command -v apt-get >/dev/null || fail "apt-get is not on PATH. Install ${missing[*]} with your package manager."
[ "$(id -u)" = 0 ] || fail "installing ${missing[*]} needs root. Run: sudo hack/get-debian.sh $*"

# Runs a command. If it fails, updates the package lists and runs it again.
with_update() { "$@" || { apt-get update --quiet && "$@"; }; } >&2

download() {
  local program
  for program in "$@"; do
    # Older releases of Debian have promtool in the package prometheus.
    if [ "$program" = promtool ] && ! apt-cache show promtool 2>/dev/null | grep '^Package:' >/dev/null; then
      program=prometheus
    fi
    apt-get download --quiet "$program" || return
  done
}

if [ "${#to_install[@]}" != 0 ]; then
  DEBIAN_FRONTEND=noninteractive with_update apt-get install --yes --quiet --no-install-recommends "${to_install[@]}" ||
    fail "apt-get could not install ${to_install[*]}"
fi
if [ "${#to_unpack[@]}" != 0 ]; then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  cd "$work"
  with_update download "${to_unpack[@]}" || fail "apt-get could not download ${to_unpack[*]}"
  for package in ./*.deb; do dpkg-deb --extract "$package" files; done
  for program in "${to_unpack[@]}"; do install files/usr/*bin/"$program" /usr/local/bin/; done
fi
