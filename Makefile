# The targets download their tools into .envoy/ and .venv/. `demo` and `test` first check for system programs.
# Only `setup` installs anything system-wide.

export PROFILES TESTS FEATURES MODE INSTALL LOG
PAIRS ?= $(CORPUS)/../pairs
PYTHON := .venv/bin/python
TARGET := $(or $(CARGO_TARGET_DIR),target)
# The golden cases: those that are made from PEER_SOURCE, or those in CORPUS.
CASES := $(if $(PEER_SOURCE),$(TARGET)/golden/cases,$(CORPUS))
CASE_SET := $(if $(PEER_SOURCE),--set source $(CASES),$(if $(PAIRS),--set corpus) $(CORPUS) $(PAIRS))
# For tests that open no port. .cargo/config.toml makes the others run one at a time.
THREADS := RUST_TEST_THREADS=$$(getconf _NPROCESSORS_ONLN)
TOOLS := cargo run --quiet --locked --bin gateway-tools --

.DEFAULT_GOAL := help

##@ Every day
.PHONY: demo test-fast test test-sweeps lint generate

demo: ## Serve examples/quickstart with Envoy and explain two routes
	@echo "The first run compiles for 4 to 10 minutes on 2 cores. Later runs take seconds."
	@hack/check-tools.sh demo
	@envoy=$$(hack/tools.py get envoy) && \
	cargo build --locked --bin gateway-agent --bin kubectl-gateway --bin demo && \
	ENVOY_BINARY="$$envoy" $(TARGET)/debug/demo

# gateway-tools has no library, so nothing of it is built. It stays selected to keep the features of `--workspace`.
OTHER_CRATES := 'gateway-agent*' gateway-tls-client gateway-errors kubectl-gateway gateway-plugin-input gateway-tree \
	gateway-tests gateway-demo gateway-convert gateway-install gateway-proto gateway-probe gateway-shared
test-fast: ## Run the tests from manifests to xDS and reports; needs no Envoy or other tool ([ONLY=cors])
	$(THREADS) cargo test --quiet --locked --workspace $(OTHER_CRATES:%=--exclude %) --lib --test pipeline $(ONLY)

test: ## Run all tests without Envoy, and a live test of each feature, command and finding code ([ONLY=cors] also runs that part's sweeps)
	@echo "The first run compiles and tests for 10 to 25 minutes on 2 cores. For a quick check, run make test-fast."
	@hack/check-tools.sh test
	@hack/nextest.sh --profile timed $(if $(ONLY),--ignore-default-filter) $(ONLY)
	@echo "not run: the other live cases (make test-sweeps), golden cases (make score), generated files (make crds fields schemas protos), tests that need root or a cluster (make test-root test-cluster)"

test-sweeps: ## Run the live cases that `make test` leaves out: all mistakes, fixes, verdicts, recipes and variants
	@hack/check-tools.sh test
	@hack/nextest.sh --profile timed --ignore-default-filter --filterset 'not default()'

lint: lint-scripts lint-wording lint-workflows deny ## Check formatting, lints, wording and licenses; warnings are errors
	cargo fmt --all --check
	cargo clippy --workspace --all-targets --locked -- -D warnings
	cargo clippy --workspace --test cluster --locked -- -D warnings
	tests/long/fuzz/lint.sh

generate: ## Write all generated files: protobuf code, CRDs, schemas, Envoy's descriptors, chart tables and reference pages
	BLESS=1 $(MAKE) --no-print-directory --jobs 1 protos crds fields schemas
	BLESS=1 hack/nextest.sh --lib --test integration checked_in_envoy_descriptors generated_chart_files \
	  cli_reference_page findings_page

##@ Set up and build
.PHONY: help help-all setup build size image release docs

# Prints the targets of the first `sections` sections of this file, or of all.
LIST_TARGETS := awk -F ':.*\#\# ' '/^\#\#@ / { if (sections && ++seen > sections) exit; print gap substr($$0, 5); gap = "\n" } \
	/^[a-z0-9-]+:.*\#\# / { printf "  %-18s %s\n", $$1, $$2 }'

help: ## List these targets
	@$(LIST_TARGETS) sections=2 $(MAKEFILE_LIST)

help-all: ## Also list the long tests, the benchmarks, and the parts of these targets
	@$(LIST_TARGETS) $(MAKEFILE_LIST)

setup: ## Install the Debian packages that can't go into the checkout; needs root or sudo ([FOR="test cluster platforms"])
	hack/setup.sh $(or $(FOR),test)

build: ## Build the release binaries into target/release and target/programs
	cargo build --locked --release --features gateway-agent/jemalloc --bin gateway-agent --bin kubectl-gateway
	@mkdir -p target/programs && cp -f $(addprefix $(TARGET)/release/,gateway-agent kubectl-gateway) target/programs

size: build ## Show the size of the release binaries by crate
	hack/size.py

image: ## Build the agent image with Docker, Podman or Buildah; without them, only its static binary ([AGENT_IMAGE=NAME])
	hack/image.sh

release: .venv/releasing ## Build all files of a release into dist/ ([REGISTRY=HOST] [REPOSITORY=PATH] [DOWNLOAD_URL=URL] [RELEASE="--binaries DIR --all"])
	$(PYTHON) hack/releasing/dist.py $(REGISTRY:%=--registry %) $(REPOSITORY:%=--repository %) $(DOWNLOAD_URL:%=--url %) $(RELEASE)

docs: fields ## Build the manual as a site with search and llms.txt into target/site, and check its links and anchors
	hack/docs.py site $(TARGET)

##@ Parts of `make test` and `make test-sweeps`, alone or with more seeds
.PHONY: mistakes verdicts trees flux-trees slowest

mistakes: ## Test that explain diagnoses common mistakes and that its fixes work ([MISTAKE=port] or MISTAKE=company/ [SEEDS=500] [FIRST_SEED=1])
	@COMPANY_SEEDS=$(SEEDS) FIRST_SEED=$(FIRST_SEED) hack/nextest.sh --test mistakes $(MISTAKE)

verdicts: ## Test the traffic verdict against what real clients get, for generated seeds or known cases ([SEEDS=500] [TREND_SEEDS=40] [FIRST_SEED=1] or [CASE=tls])
	@SEEDS=$(or $(SEEDS),500) TREND_SEEDS=$(or $(TREND_SEEDS),$(SEEDS),40) FIRST_SEED=$(FIRST_SEED) \
	hack/nextest.sh --test verdicts --filterset 'test(/^$(if $(CASE),cases::.*$(CASE),(generated|trends)::)/)'

trees: ## Test the plugin's reading of generated trees against the real kustomize and Helm ([TREES=200] [FIRST_SEED=1])
	@TREES=$(or $(TREES),200) FIRST_SEED=$(or $(FIRST_SEED),1) \
	hack/nextest.sh --test integration --filterset 'test(/^trees::.*generated/)'

flux-trees: ## Test the reading of generated Flux trees and variables against the Flux CLI ([SEEDS=200] [FIRST_SEED=0])
	@FLUX_SEEDS=$(or $(SEEDS),200) FIRST_SEED=$(or $(FIRST_SEED),0) hack/nextest.sh --test integration trees::flux::real_tool::generated

slowest: ## List the slowest tests of the last `make test` or `make test-sweeps` ([COUNT=30])
	@hack/tools.py slowest $(or $(COUNT),30)

##@ Long tests on this machine
.PHONY: test-root spec-rules feature-pairs feature-pairs-all protections predictions predictions-browser kubeconfigs tenants edits edits-mistakes edits-tenants edits-sample ingress-nginx limits shapes \
	wire wire-sample paging paging-day model values soak fuzz fuzz-guided

test-root: ## Test, as root, that another user can't open a standalone agent's sockets and files
	@hack/nextest.sh --test e2e --run-ignored only file_permissions::

spec-rules: .venv/testing ## Test the rules in the text of the Gateway API without and with FollowGatewayAPI, and that each has a test or a reason ([ONLY=mirror] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	@export ENVOY_BINARY BINARIES="$(abspath $(or $(BINARIES),$(TARGET)/debug))" && ENVOY_BINARY=$$(hack/tools.py get envoy) && \
	  run() { FOLLOW_GATEWAY_API=$$1 hack/isolate.sh $(PYTHON) -m unittest discover -s tests/long/spec $(ONLY:%=-k %) 2>&1; } && \
	  log=$$(mktemp) && { run yes >"$$log" & } && following=$$! && status=0 && \
	  echo "By default:" && { run no || status=1; } && { wait "$$following" || status=1; } && \
	  echo "With FollowGatewayAPI:" && cat "$$log" && rm "$$log" && exit "$$status"

feature-pairs: ## Test that each field has a sample, and that a seeded sample of feature pairs works ([FEATURE_PAIRS="--seed 2"] [PROXY_PROFILE=Lean])
	@$(MAKE) --no-print-directory feature-pairs-all PROXY_PROFILE=$(or $(PROXY_PROFILE),Mixed) FEATURE_PAIRS="--sample 120 $(FEATURE_PAIRS)"

feature-pairs-all: .venv/testing ## Test that all pairs of features work with both Envoy versions ([FEATURE_PAIRS="--only A+B --keep DIR"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	@envoy=$$(hack/tools.py get envoy) && oldest=$$(hack/tools.py get envoy-oldest) && $(PYTHON) tests/long/feature-pairs/run.py \
	  --agent "$(or $(BINARIES),$(TARGET)/debug)/gateway-agent" --envoy "$$envoy" --envoy "$$oldest" \
	  --proxy-profile $(or $(PROXY_PROFILE),Compatible) $(FEATURE_PAIRS)

protections: .venv/testing ## Test that each protection refuses one client and admits another, in each of its modes ([PROTECTIONS="--only jwt"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent)
	@envoy=$$(hack/tools.py get envoy) && oldest=$$(hack/tools.py get envoy-oldest) && $(PYTHON) tests/long/protections/run_protections.py \
	  --agent "$(or $(BINARIES),$(TARGET)/debug)/gateway-agent" --envoy "$$envoy" --envoy "$$oldest" $(PROTECTIONS)

predictions: .venv/testing ## Test that each prediction of trace for the recipes and feature samples is right, or undetermined ([PREDICTIONS="--only cases"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	@envoy=$$(hack/tools.py get envoy) && hack/isolate.sh $(PYTHON) tests/long/predictions/run_predictions.py \
	  --binaries "$(or $(BINARIES),$(TARGET)/debug)" --envoy "$$envoy" $(PREDICTIONS)

predictions-browser: .venv/testing ## Test that trace --live agrees with Chromium, for 300 generated cases ([PREDICTIONS="--seed 2 --count 60"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	@envoy=$$(hack/tools.py get envoy) && chromium=$$(hack/tools.py get chromium) && hack/isolate.sh $(PYTHON) tests/long/predictions/run_browser.py \
	  --binaries "$(or $(BINARIES),$(TARGET)/debug)" --envoy "$$envoy" --chromium "$$chromium" $(PREDICTIONS)

kubeconfigs: ## Test that the plugin uses kubectl's server, namespace and credentials, for 1,000 generated kubeconfigs ([KUBECONFIGS="--seed 2000"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin kubectl-gateway)
	@kubectl=$$(hack/tools.py get kubectl) && openssl=$$(hack/tools.py get openssl) && PATH="$$(dirname "$$openssl"):$$PATH" \
	  hack/isolate.sh python3 tests/long/kubeconfigs/run_kubeconfigs.py \
	  --plugin "$(or $(BINARIES),$(TARGET)/debug)/kubectl-gateway" --kubectl "$$kubectl" $(KUBECONFIGS)

tenants: ## Test, without Envoy, that no team changes another team's hosts, in 20,000 generated stories ([TENANT_SEEDS=20000] [FIRST_SEED=0])
	TENANT_SEEDS=$(or $(TENANT_SEEDS),20000) FIRST_SEED=$(or $(FIRST_SEED),0) cargo test --locked --workspace --test properties tenants:: -- --nocapture

edits: .venv/testing ## Test that one version handles each request and that no neighbor is drained, in 1,000 edits under traffic ([EDITS="--seed 2 --upgrade-from DIR"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	@envoy=$$(hack/tools.py get envoy) && oldest=$$(hack/tools.py get envoy-oldest) && \
	  hack/isolate.sh --migrate-connections $(PYTHON) tests/long/edits/run_edits.py edits \
	  --binaries "$(or $(BINARIES),$(TARGET)/debug)" --envoy "$$envoy" --envoy "$$oldest" $(EDITS)
	@$(if $(EDITS),,$(MAKE) --no-print-directory edits-mistakes edits-tenants)

edits-mistakes: .venv/testing ## Test that an object that Envoy rejects affects no other Route, in 500 rounds; `make edits` without EDITS runs it too ([MISTAKES="--seed 2"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent)
	@envoy=$$(hack/tools.py get envoy) && oldest=$$(hack/tools.py get envoy-oldest) && $(PYTHON) tests/long/edits/run_edits.py mistakes \
	  --binaries "$(or $(BINARIES),$(TARGET)/debug)" --envoy "$$envoy" --envoy "$$oldest" $(MISTAKES)

edits-tenants: .venv/testing ## Test that an agent equals a fresh one after 200 sequences of tenants' edits and mistakes, and that no team affects another in 60 stories; `make edits` without EDITS runs it too ([TENANTS="--seed 2"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	$(if $(filter --cluster,$(TENANTS)),,cargo build --locked --bin tenant-stories)
	@envoy=$$(hack/tools.py get envoy) && oldest=$$(hack/tools.py get envoy-oldest) && \
	  $(if $(filter --cluster,$(TENANTS)),,hack/isolate.sh) $(PYTHON) tests/long/edits/run_edits.py tenants --generator "$(TARGET)/debug/tenant-stories" \
	  --binaries "$(or $(BINARIES),$(TARGET)/debug)" --envoy "$$envoy" --envoy "$$oldest" $(TENANTS)

edits-sample: ## Test 60 of those edits, over both profiles, Envoy versions and filter layouts, a pair that once crashed Envoy, 17 rounds of mistakes, and 12 sequences and 8 stories of tenants
	@$(MAKE) --no-print-directory edits EDITS="--count 60 --per-round 12 --jobs 5 --rate 64 $(EDITS)"
	@$(MAKE) --no-print-directory edits EDITS="--only 9 30 --drain 1 --rate 300"
	@$(MAKE) --no-print-directory edits-mistakes MISTAKES="--count 16 --per-batch 4 --jobs 4 --rate 50 --limit 60 $(MISTAKES)"
	@$(MAKE) --no-print-directory edits-mistakes MISTAKES="--only 457 --rate 300 --limit 60"
	@$(MAKE) --no-print-directory edits-tenants TENANTS="--count 12 --per-batch 3 --stories 8 $(TENANTS)"

wire: .venv/testing ## Test that hashed names and filter slots change no response, log, span or metric ([WIRE="--only spans --keep DIR"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	@envoy=$$(hack/tools.py get envoy) && $(PYTHON) tests/long/wire/run_wire.py \
	  --binaries "$(or $(BINARIES),$(TARGET)/debug)" --envoy "$$envoy" $(WIRE)

wire-sample: ## Test that with some features, patches and scripts, and that renewing certificates cuts no stream
	@$(MAKE) --no-print-directory wire WIRE="--sample --jobs 3 $(WIRE)"

model: ## Test the xDS server with a fake Envoy in 100,000 seeded runs, and replay 50 with the real one ([MODEL_SEEDS=100000] [REPLAY_SEEDS=50] [FIRST_SEED=0])
	MODEL_SEEDS=$(or $(MODEL_SEEDS),100000) cargo test --locked --release --package gateway-agent-xds --lib tests::model::seeds::
	@REPLAY_SEEDS=$(or $(REPLAY_SEEDS),50) hack/nextest.sh --package gateway-agent-xds --lib tests::model::replay::

ingress-nginx: .venv/testing ## Test converted Ingresses against the recorded responses of the real ingress-nginx ([INGRESS_NGINX="--only cors --verbose"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	@envoy=$$(hack/tools.py get envoy) && $(PYTHON) tests/long/ingress-nginx/compare.py \
	  --bin "$(or $(BINARIES),$(TARGET)/debug)" --envoy "$$envoy" $(INGRESS_NGINX)

RUN_LIMITS = envoy=$$(hack/tools.py get envoy) && hack/isolate.sh $(PYTHON) tests/long/limits/run_limits.py --envoy "$$envoy"
limits: .venv/testing ## Test that the agent stays below 1 GiB with the largest objects ([LIMITS="--case lua"] [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent)
	@$(RUN_LIMITS) --agent "$(or $(BINARIES),$(TARGET)/debug)/gateway-agent" $(LIMITS)

shapes: .venv/testing $(if $(BINARIES),,build) ## Test that ten times the objects cost at most 15 times the CPU, in each shape ([SHAPES="--only tenants --size 250"] [BINARIES=DIR])
	@envoy=$$(hack/tools.py get envoy) && hack/isolate.sh $(PYTHON) tests/long/shapes/run_shapes.py \
	  --binaries "$(or $(BINARIES),$(TARGET)/release)" --envoy "$$envoy" $(SHAPES)

PAGING_RUNS := $(addprefix paging-at-,$(or $(RATES),150 1000))
.PHONY: $(PAGING_RUNS)
paging: .venv/testing $(if $(BINARIES),,build) ## Test alerts, status, gates and counts for 300 Routes with Envoy and Prometheus, in half an hour ([RATES="150 1000"] [PAGING="--seed 2"] [BINARIES=DIR])
	@$(MAKE) --no-print-directory --jobs --keep-going $(PAGING_RUNS)

$(PAGING_RUNS): paging-at-%:
	@envoy=$$(hack/tools.py get envoy) && prometheus=$$(hack/tools.py get prometheus) && \
	hack/isolate.sh $(PYTHON) tests/long/paging/run_paging.py --rate $* --evidence $(TARGET)/paging \
	  --binaries "$(or $(BINARIES),$(TARGET)/release)" --envoy "$$envoy" --prometheus "$$prometheus" $(PAGING)

paging-day: ## Test for false and missed alarms in a simulated day of traffic on 1,000 Routes ([PAGING_DAY="--seed 2 --hours 24 --access-log FILE"])
	cargo run --release --locked --bin gateway-paging-day --features gateway-agent/jemalloc -- $(PAGING_DAY)

values: ## Test that we accept the values that Envoy accepts and no others, unless a reason is documented ([VALUES="--count 2000 --seed 1 --only formats"])
	@envoy=$$(hack/tools.py get envoy) && ENVOY_BINARY="$$envoy" $(TOOLS) values $(VALUES)

soak: bench-programs ## Test 50,000 changes under traffic, and kill the agent 20 times ([SOAK="--changes 100000 --kills 2 --seed 2"])
	@envoy=$$(hack/tools.py get envoy) && ENVOY_BINARY="$$envoy" $(TARGET)/release/gateway-tools soak $(SOAK)

fuzz: ## Test that fuzzed manifests, or fuzzed input for one parser, cause no panic ([CORPUS=DIR] [FUZZ="--minutes 60 --seed 2 --parser cel --envoy"])
	@envoy=$$(hack/tools.py get envoy) && ENVOY_BINARY="$$envoy" $(TOOLS) fuzz $(CORPUS:%=%/translate) $(FUZZ)

fuzz-guided: ## Test our own parsers with coverage-guided fuzzing, ten minutes each ([TARGETS="bundle yaml_limits"] [MINUTES=10])
	MINUTES=$(MINUTES) tests/long/fuzz/run.sh $(TARGETS)

##@ Long tests with data from outside the repository
.PHONY: corpus score test-scorer envoy-accepts default-envoy-accepts oldest-envoy-accepts ingress-samples

corpus: $(if $(PEER_SOURCE),$(PYTHON))
	$(if $(PEER_SOURCE),$(PYTHON) tests/long/golden/import_cases.py "$(PEER_SOURCE)" $(TARGET)/golden)
	@test -d "$(CASES)/translate" || { echo "error: the golden cases are not in the repository; pass a checkout of Envoy Gateway 1.9.0 as PEER_SOURCE=DIR, or cases as CORPUS=DIR" >&2; exit 1; }

score: corpus test-scorer ## Test the output against Envoy Gateway's, except for the differences in tests/long/golden/known.yaml (PEER_SOURCE=DIR or CORPUS=DIR [PAIRS=DIR] [SCORE="--only xds/jwt"])
	cargo build --locked --bin kubectl-gateway
	$(THREADS) CORPUS=$(abspath $(CASES)) cargo test --locked --workspace --test properties -- --ignored $(if $(PEER_SOURCE),--skip golden_infra_inputs)
	$(PYTHON) tests/long/golden/score.py --bin $(TARGET)/debug/kubectl-gateway $(CASE_SET) $(SCORE)

test-scorer: $(PYTHON) ## Test the scorer of the golden cases, and that tests/long/golden/known.yaml excuses no lost protection
	$(PYTHON) tests/long/golden/test_golden.py

envoy-accepts: corpus ## Test that both Envoy versions accept the xDS of the golden cases and their mutations (PEER_SOURCE=DIR or CORPUS=DIR [ACCEPTS="--only tls --mutants 1000 --seed 2"])
	@hack/tools.py get envoy >/dev/null && hack/tools.py get envoy-oldest >/dev/null && cargo build --quiet --locked --bin gateway-tools
	@$(MAKE) --no-print-directory --jobs 2 --output-sync default-envoy-accepts oldest-envoy-accepts

# Each mostly waits for its Envoy, so they run at the same time.
default-envoy-accepts:
	@ENVOY_BINARY="$$(hack/tools.py get envoy)" $(TARGET)/debug/gateway-tools envoy-accepts $(CASES)/translate $(ACCEPTS)
oldest-envoy-accepts:
	@ENVOY_BINARY="$$(hack/tools.py get envoy-oldest)" $(TARGET)/debug/gateway-tools envoy-accepts $(CASES)/translate $(ACCEPTS)

ingress-samples: ## Test the conversion of real Ingresses against our model, and that Envoy accepts each result (SAMPLES=DIR)
	@INGRESS_SAMPLES="$(abspath $(SAMPLES))" hack/nextest.sh --test ingress_samples --run-ignored only

##@ Long tests in a cluster
.PHONY: test-cluster test-hardened test-ipv6 migration-peer test-migration test-upgrade chaos conformance

test-cluster: .venv/testing ## Run the cluster tests in a local cluster, or in the cluster in KUBECONFIG ([ONLY="NAME …"], [ONLY=--short], [ONLY=--quick] or [ONLY=--long])
	hack/test-cluster.sh $(ONLY)

test-hardened: ## Test the README's installation in a local cluster with a private registry, a firewall, random user IDs and managed CRDs
	hack/test-cluster.sh --hardened

test-ipv6: ## Test install, traffic and explain in local IPv6-only and dual-stack clusters
	GATEWAY_CLUSTER_FAMILY=ipv6 hack/test-cluster.sh install quickstart ip_families
	GATEWAY_CLUSTER_FAMILY=dual hack/test-cluster.sh install quickstart ip_families

migration-peer:
	@test -n "$(PEER_CHART)" -a -n "$(PEER_IMAGE)" || { echo "error: Envoy Gateway is not in the repository; pass its chart and image as PEER_CHART=CHART PEER_IMAGE=IMAGE (see tests/long/migration/README.md)" >&2; exit 1; }

test-migration: migration-peer .venv/testing ## Test the migration of a real Envoy Gateway to the agent and back, under traffic (PEER_CHART=CHART PEER_IMAGE=IMAGE [BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	hack/test-migration.sh "$(PEER_CHART)" "$(PEER_IMAGE)" "$(or $(BINARIES),$(TARGET)/debug)"

test-upgrade: .venv/testing $(if $(BINARIES),,build) ## Test an upgrade from a release and the rollback under traffic, standalone and in a local cluster (RELEASED=DIR [BINARIES=DIR])
	hack/test-upgrade.sh "$(RELEASED)" "$(or $(BINARIES),$(TARGET)/release)"

chaos: .venv/testing $(if $(BINARIES),,build) ## Test injected faults under counted traffic in a local cluster, with the release binaries ([CHAOS="--seed 2 --minutes 60"] [BINARIES=DIR])
	hack/chaos.sh "$(or $(BINARIES),$(TARGET)/release)" $(CHAOS)

conformance: ## Run the Gateway API conformance tests ([PROFILES=…] [TESTS=…] [FEATURES=all] [PROXY_PROFILE=Lean], see docs/reference/conformance.md)
	tests/support/cluster-tools/conformance/run.sh

##@ Tests of a release
.PHONY: released-api newer-patches test-release test-krew test-arm64 check-platforms test-docs

RELEASED_COMMIT ?= 00379036a68efaae9df6f4d860f5a446649b9fda
released-api: ## Test that gateway-shared keeps the API of the released commit ([RELEASED_COMMIT=REVISION])
	python3 hack/test_released_api.py
	hack/released_api.py gateway-shared $(RELEASED_COMMIT)

newer-patches: ## Test that the Gateway API and Envoy have no newer patch release than the pinned one ([ENVOY_REPOSITORY=URL] reads Git tags instead of PyPI)
	python3 hack/test_newer_patches.py
	hack/newer_patches.py $(ENVOY_REPOSITORY:%=--envoy-repository %)

test-release: .venv/releasing ## Test the packaging of a release, with the debug binaries ([BINARIES=DIR] or [DIST=dist] builds nothing)
	$(if $(BINARIES)$(DIST),,cargo build --locked --bin gateway-agent --bin kubectl-gateway)
	BINARIES="$(or $(BINARIES),$(TARGET)/debug)" DIST="$(DIST)" $(PYTHON) hack/releasing/test_dist.py

test-krew: ## Test that krew installs, runs and uninstalls the plugin
	hack/test-krew.sh

test-arm64: ## Test unoptimized arm64 builds of both binaries under qemu-user ([BINARIES=DIR] builds nothing)
	$(if $(BINARIES),,PROFILE=dev hack/releasing/build-linux.sh arm64 $(TARGET)/arm64 gateway-agent kubectl-gateway)
	$(if $(BINARIES),,cargo build --locked --bin kubectl-gateway)
	hack/releasing/test-arm64.sh $(or $(BINARIES),$(TARGET)/arm64) $(TARGET)/debug/kubectl-gateway

PLATFORMS := aarch64-apple-darwin x86_64-pc-windows-gnu
check-platforms: .venv/cross ## Test that the plugin compiles for macOS and Windows; links and runs nothing ([PLATFORMS="RUST_TARGET …"])
	rustup target add $(PLATFORMS)
	PATH="$(CURDIR)/.venv/bin:$$PATH" cargo-zigbuild check --locked -p kubectl-gateway --target-dir $(TARGET)/platforms $(PLATFORMS:%=--target %)

test-docs: .venv/manual ## Test the field reference, the schemas for editors, the site, the index and the links of the manual
	$(PYTHON) hack/test_docs.py

##@ Benchmarks
.PHONY: bench-programs bench bench-cluster bench-routes bench-tenants bench-request-cost bench-edits bench-upgrade bench-metrics bench-limits bench-slots

bench-programs:
	cargo build --quiet --locked --release --features gateway-tools/jemalloc,gateway-agent/jemalloc --bin gateway-tools --bin gateway-agent --bin kubectl-gateway

bench: bench-programs ## Measure translation, queries, the request log, many proxies, the plugin and, in a local cluster, the whole agent
	@envoy=$$(hack/tools.py get envoy) && for tool in bench bench-answers bench-requests bench-proxies bench-plugin bench-delays; do \
		ENVOY_BINARY="$$envoy" $(TARGET)/release/gateway-tools $$tool || exit; \
	done
	@if why=$$(hack/cluster.sh where 2>&1); then hack/bench-agent.sh; else echo "not run: the whole agent: $$why"; fi

bench-cluster: ## Measure any control plane that is installed in a cluster on this machine (CLASS=NAME PROCESS=NAME [ROUTES=5000])
	hack/cluster.sh exec tests/support/cluster-tools/bench $(CLASS:%=--class %) $(PROCESS:%=--process %) --routes $(or $(ROUTES),5000) --parallel 3 --changes 15

COMPARE = BINARIES="$(BINARIES)" PEER_CHART="$(PEER_CHART)" PEER_IMAGE="$(PEER_IMAGE)" CONTROL_PLANES="$(CONTROL_PLANES)" hack/bench-compare.sh

bench-routes: $(if $(BINARIES),,build) ## Compare changes, endpoint delay, rollouts and memory with plain Routes, in a local cluster ([ROUTES=2000] [PEER_CHART=CHART PEER_IMAGE=IMAGE] [CONTROL_PLANES="Compatible LeanStatistics"] [BINARIES=DIR])
	$(COMPARE) in-turn routes-$(or $(ROUTES),2000) --routes $(or $(ROUTES),2000) --changes 9 --proxies 2 --traffic-seconds 30 \
	  --scenarios scrape,policy,restart,endpoint_delay,backend_rollout,proxy_rollout,first_requests,startup,in_use

bench-tenants: $(if $(BINARIES),,build) ## The same for renewals, new tenants, and endpoints beside them ([TENANTS=2500] [TENANT_ROUTES=1])
	$(COMPARE) in-turn tenants-$(or $(TENANTS),2500)x$(or $(TENANT_ROUTES),1) --routes 2 --changes 1 --proxies 1 \
	  --scenarios tenants --tenants $(or $(TENANTS),2500) --tenant-routes $(or $(TENANT_ROUTES),1)

bench-request-cost: $(if $(BINARIES),,build) ## The same for Envoy's CPU for a request, in two local clusters at once; needs wrk ([ROUTES=100])
	$(COMPARE) together request-cost --routes $(or $(ROUTES),100) --changes 1 --proxies 1

bench-edits: .venv/testing $(if $(BINARIES),,build) ## Measure how long three kinds of edits take to be served, and the memory ([ROUTES=5000] [BINARIES=DIR])
	@envoy=$$(hack/tools.py get envoy) && hack/isolate.sh $(PYTHON) tests/long/edits/time_edits.py \
	  --agent "$(or $(BINARIES),$(TARGET)/release)/gateway-agent" --envoy "$$envoy" $(ROUTES:%=--routes %)

bench-upgrade: .venv/testing $(if $(BINARIES),,build) ## Compare changes, memory, requests and queries with those of a release; fails if one costs 10 % more (RELEASED=DIR [ROUTES=5000] [BINARIES=DIR])
	@test -x "$(RELEASED)/gateway-agent" || { echo "error: pass the directory with the released programs as RELEASED=DIR" >&2; exit 1; }
	@envoy=$$(hack/tools.py get envoy) && hack/isolate.sh $(PYTHON) tests/long/upgrade/compare_costs.py \
	  --released "$(RELEASED)" --candidate "$(or $(BINARIES),$(TARGET)/release)" --envoy "$$envoy" $(ROUTES:%=--routes %)

bench-metrics: .venv/testing $(if $(BINARIES),,build) ## Measure the series, memory and scrapes of the traffic metrics and of Envoy's ([ROUTES=5000] [BINARIES=DIR])
	@envoy=$$(hack/tools.py get envoy) && hack/isolate.sh $(PYTHON) tests/long/metrics/bench_metrics.py \
	  --agent "$(or $(BINARIES),$(TARGET)/release)/gateway-agent" --envoy "$$envoy" $(ROUTES:%=--routes %)

bench-limits: .venv/testing $(if $(BINARIES),,build) ## Measure how long a neighbor's change takes beside the largest objects ([ROUTES=1000] [BINARIES=DIR])
	@$(RUN_LIMITS) --agent "$(or $(BINARIES),$(TARGET)/release)/gateway-agent" --routes $(or $(ROUTES),1000) --changes 7 $(LIMITS)

bench-slots: .venv/testing ## Count Envoy's instructions for a request without and with filter slots; needs Valgrind ([BINARIES=DIR])
	$(if $(BINARIES),,cargo build --locked --bin gateway-agent)
	@envoy=$$(hack/tools.py get envoy) && hack/isolate.sh $(PYTHON) tests/long/edits/bench_slots.py \
	  --agent "$(or $(BINARIES),$(TARGET)/debug)/gateway-agent" --envoy "$$envoy"

##@ Parts of `make lint`
.PHONY: lint-scripts lint-wording lint-workflows deny

# The scripts in UNLINTED are exempt. Every other script is checked.
UNLINTED := .ci/run tests/support/cluster-tools/conformance/run.sh $(addprefix hack/,cluster.sh \
	image.sh release.py size.py static-agent.sh test-cluster.sh test-krew.sh)
SCRIPTS := $(filter-out $(UNLINTED),$(wildcard .ci/* examples/recipes/* hack/* hack/*/* tests/support/cluster-tools/* tests/support/cluster-tools/*/*))
LINT_PYTHON := tests/support/python tests/long/chaos tests/support/cluster-tools/cluster tests/support/cluster-tools/bench tests/support/cluster-tools/bench-table tests/support/cluster-tools/bench-together tests/long/limits tests/long/metrics tests/long/spec tests/long/shapes tests/long/migration tests/long/upgrade tests/long/paging tests/long/edits tests/long/wire tests/long/feature-pairs tests/long/protections tests/long/predictions tests/long/kubeconfigs tests/long/ingress-nginx tests/long/golden tests/long/fuzz/seeds.py tests/standard/e2e/terminal.py $(filter %.py,$(SCRIPTS))
LINT_SHELL := $(wildcard tests/long/fuzz/*.sh) $(filter %.sh,$(SCRIPTS))

lint-scripts: .venv/linters .venv/manual .venv/releasing .venv/testing ## Lint the scripts with ruff, mypy and shellcheck
	.venv/bin/ruff format --check $(LINT_PYTHON)
	.venv/bin/ruff check $(LINT_PYTHON)
	.venv/bin/mypy $(LINT_PYTHON)
	$(if $(LINT_SHELL),.venv/bin/shellcheck --external-sources $(LINT_SHELL))

lint-wording: ## Check the Markdown files for words that the style guide rules out
	hack/wording.py

lint-workflows: .venv/linters ## Lint the GitHub workflows with actionlint
	@tool=$$(hack/tools.py get actionlint) && "$$tool" -shellcheck .venv/bin/shellcheck .github/workflows/*.yml

deny: ## Check the licenses, sources and, if their database is reachable, security advisories of all crates
	@hack/releasing/deny.sh

##@ Tests that the generated files are current; with BLESS=1, each is a part of `make generate`
.PHONY: crds schemas fields protos

crds: ## Test that the CRD files match the Rust types
	cargo test --locked --workspace --features gateway-api/crds --test crds

schemas: ## Test that the JSON schemas of the commands' output match the Rust types
	cargo test --locked --workspace --features gateway-shared/schemas --test schemas

fields: ## Test that the field reference and the schemas for editors match the CRD files
	hack/docs.py fields

# The generator runs once, so optimizing these costs more than it saves.
UNOPTIMIZED := prost-reflect prost-types regex-automata
protos: ## Test that the generated protobuf code matches the .proto files
	cargo test --locked $(CARGO_FLAGS) $(UNOPTIMIZED:%=--config profile.dev.package.%.opt-level=0) -p gateway-proto --features generator --test generated

# The Python environment. Several make processes can run at once, so each takes a lock, and then checks its target again.
LOCKED := $(if $(shell command -v flock),flock Makefile) sh -ec
PIP_INSTALL := $(PYTHON) -m pip install --quiet --disable-pip-version-check
.venv/linters: hack/lint-requirements.txt
.venv/releasing: hack/releasing/requirements.txt
.venv/cross: hack/releasing/cross-requirements.txt
.venv/manual: hack/manual/requirements.txt
.venv/manual .venv/linters .venv/releasing .venv/cross: | $(PYTHON)
	$(LOCKED) '[ $@ -nt $^ ] || $(PIP_INSTALL) -r $^; touch $@'

.venv/testing: tests/support/python/pyproject.toml | $(PYTHON)
	$(LOCKED) '[ $@ -nt $< ] || $(PIP_INSTALL) --editable $(<D); touch $@'

$(PYTHON):
	$(LOCKED) '[ -e $@ ] || python3 -m venv .venv; $(PIP_INSTALL) pyyaml'
