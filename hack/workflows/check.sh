#!/usr/bin/env bash
# Runs the steps of one job in .ci/steps.sh, after hack/workflows/setup.sh.
#
#   hack/workflows/check.sh JOB
#   hack/workflows/check.sh --list           prints the jobs for every change, as JSON
#   hack/workflows/check.sh --list-full      also those that `.ci/run --full` adds
#   hack/workflows/check.sh --list-nightly   also the long suites
set -euo pipefail
cd "$(dirname "$0")/../.."

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
source .ci/steps.sh
wanted=${1:-}

print_job() {
  local phase=$1 job=$2
  if [ "$job" = - ]; then return; fi
  if [[ $phase = full* && $wanted = --list ]]; then return; fi
  if [[ $phase = nightly && ($wanted = --list || $wanted = --list-full) ]]; then return; fi
  echo "\"$job\""
}

run_if_wanted() {
  local job=$2 name=$3
  [ "$job" = "$wanted" ] || return 0
  printf '\n== %s\n' "$name"
  "${@:4}"
}

all_jobs=$(each_step print_job | sort -u | paste -s -d ,)
if [[ $wanted =~ ^--list(-full|-nightly)?$ ]]; then
  echo "[$all_jobs]"
elif [[ $all_jobs = *"\"$wanted\""* ]]; then
  if [[ $wanted = nightly-* ]]; then echo "To repeat this job: NIGHTLY_SEED=$seed hack/workflows/check.sh $wanted"; fi
  each_step run_if_wanted
  print_not_run
else
  sed -n '2,7s/^# \{0,1\}//p' hack/workflows/check.sh >&2
  exit 64
fi
