# shellcheck shell=bash
# The steps of CI. .ci/run runs them by phase on one machine, and hack/workflows/check.sh by job on GitHub.

# A test that can't get its tool fails the run.
export REQUIRE_TOOLS=1

# Calls `$1 PHASE JOB NAME COMMAND ...` for each step. `-` is no phase or no job.
each_step() {
  "$1" first       test         "demo"                    make demo
  "$1" first       -            "build the cluster tests" build_cluster_tests

  # The steps that hold Cargo's lock come first, while the cluster tests don't need it.
  "$1" beside      -            "build the tests"         cargo build --locked --workspace --bins --tests
  "$1" beside      lint         "lints"                   make lint
  "$1" beside      lint         "CRDs"                    make crds
  "$1" beside      lint         "schemas"                 make schemas
  "$1" beside      test         "fast tests"              make test-fast
  "$1" beside      -            "test tools"              hack/tools.py get-test-tools
  "$1" beside      docs         "docs"                    make docs test-docs
  "$1" beside      score        "golden cases"            score
  "$1" beside      packaging    "packaging"               make test-release
  "$1" beside      packaging    "krew"                    make test-krew
  "$1" beside      lint         "protobuf code"           vendored_protos

  "$1" traffic     cluster      "cluster"                 cluster_tests --quick
  "$1" traffic     test         "tests"                   make test
  "$1" traffic     test         "slowest tests"           make slowest
  "$1" traffic     test         "tests as root"           as_root make test-root
  "$1" traffic     test         "feature pairs"           make feature-pairs
  "$1" traffic     test         "protections"             make protections
  "$1" traffic     test         "edits"                   make edits-sample
  "$1" traffic     test         "wire"                    make wire-sample
  "$1" traffic     test         "ingress-nginx"           make ingress-nginx

  "$1" validation  test         "values"                  make values VALUES="--count 200"
  "$1" validation  score        "Envoy accepts"           envoy_accepts 100
  "$1" validation  test         "Ingress samples"         ingress_samples

  "$1" full-beside mutants      "more mutants"            envoy_accepts 400
  "$1" full-beside released-api "released API"            make released-api
  "$1" full        limits       "largest objects"         make limits
  "$1" full        cluster-long "long cluster tests"      cluster_tests --long
  "$1" full        cluster-hardened "hardened cluster"    cluster_tests --hardened
  "$1" full        ipv6         "IPv6"                    as_root make test-ipv6
  "$1" full-alone  chaos        "chaos"                   unoptimized_chaos

  "$1" release     -            "sizes"                   make size
  "$1" release     -            "cargo install"           cargo install --quiet --locked --path plugin --root "$scratch/installed"

  # It downloads more Rust targets with rustup.
  "$1" -           platforms    "platforms"               make check-platforms test-arm64
}

# The caller's folder for temporary files.
scratch=${scratch:?}
# The data that is not in the repository.
outside=${OUTSIDE_DATA:-$PWD/../shared}
if [ -n "${PEER_SOURCE:-}" ]; then
  golden_cases=PEER_SOURCE=$PEER_SOURCE
elif [ -d "$outside/corpus" ]; then
  golden_cases=CORPUS=$outside/corpus
else
  golden_cases=
fi

not_run() { echo "not run: $1" | tee -a "$scratch/not-run"; }

print_not_run() {
  if [ -e "$scratch/not-run" ]; then echo && cat "$scratch/not-run"; fi
}

score() {
  if [ -z "$golden_cases" ]; then
    not_run "the golden cases: PEER_SOURCE is not set, and $outside/corpus is missing"
    make test-scorer
  elif [ -z "${PEER_SOURCE:-}" ] && [ ! -d "$outside/pairs" ]; then
    not_run "the golden cases in $outside/pairs, which is missing"
    make score "$golden_cases" PAIRS=
  else
    make score "$golden_cases"
  fi
}

envoy_accepts() {
  if [ -n "$golden_cases" ]; then
    make envoy-accepts "$golden_cases" ACCEPTS="--mutants $1"
  else
    not_run "Envoy's validation of the golden cases and $1 mutants: PEER_SOURCE is not set, and $outside/corpus is missing"
  fi
}

ingress_samples() {
  if [ -d "$outside/ingress/samples" ]; then
    make ingress-samples SAMPLES="$outside/ingress/samples"
  else
    not_run "the Ingress samples: $outside/ingress/samples is missing"
  fi
}

# The protobuf code is generated from sources that lie in a folder, without a network.
vendored_protos() {
  cargo vendor --quiet --locked --respect-source-config "$scratch/vendor" >"$scratch/vendored.toml" &&
    CARGO_TARGET_DIR=$scratch/from-vendor make protos CARGO_FLAGS="--offline --config $scratch/vendored.toml"
}

# The unoptimized agent patches 1,000 routes too slowly for the test's limit of 5 s.
unoptimized_chaos() {
  cargo build --locked --bin gateway-agent --bin kubectl-gateway &&
    as_root make chaos BINARIES="${CARGO_TARGET_DIR:-target}/debug" CHAOS="--routes 200"
}

cluster_flags=
build_cluster_tests() { hack/test-cluster.sh --build-only && cluster_flags=--no-build; }
cluster_tests() { as_root make test-cluster ONLY="$cluster_flags $1"; }

# Afterwards the user owns the downloads and builds again, so that later steps and caches can use them.
as_root() {
  if [ "$(id -u)" = 0 ]; then
    "$@"
    return
  fi
  local status=0 directory
  sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" "$@" || status=$?
  for directory in . "${CARGO_HOME:-$HOME/.cargo}" "$(go env GOMODCACHE)" "$(go env GOCACHE)"; do
    if [ -d "$directory" ]; then sudo chown -R "$(id -u):$(id -g)" "$directory"; fi
  done
  return "$status"
}
