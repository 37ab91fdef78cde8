#!/usr/bin/env bash
# Builds the fuzz targets with coverage instrumentation, and runs one after the other until the first crash.
#
#   [MINUTES=10] tests/long/fuzz/run.sh [TARGET …]
set -euo pipefail
cd "$(dirname "$0")/../../.."

work=${CARGO_TARGET_DIR:-target}/fuzz
host=$(rustc --print host-tuple)
targets=("$@")
if [ $# = 0 ]; then
  for file in tests/long/fuzz/fuzz_targets/*.rs; do targets+=("$(basename "$file" .rs)"); done
fi

# The flags of `cargo fuzz build --sanitizer none`, which stable Rust accepts. With --target, they don't apply to build scripts.
flags="-Cpasses=sancov-module"
for option in level=4 inline-8bit-counters pc-table trace-compares; do flags+=" -Cllvm-args=-sanitizer-coverage-$option"; done
RUSTFLAGS="$flags --cfg fuzzing" cargo build --locked --manifest-path tests/long/fuzz/Cargo.toml --target "$host" \
  --target-dir "$work" "${targets[@]/#/--bin=}"

python3 tests/long/fuzz/seeds.py "$work/corpus"
mkdir -p "$work/crashes"
for target in "${targets[@]}"; do
  log=$work/$target.log
  TIMEFORMAT="$target: %U s of user time, %S s of system time"
  if ! time "$work/$host/debug/$target" "$work/corpus/$target" -max_total_time=$((${MINUTES:-10} * 60)) -max_len=4096 \
    -timeout=30 -rss_limit_mb=1024 -artifact_prefix="$work/crashes/$target-" >"$log" 2>&1; then
    tail -n 30 "$log" >&2
    echo "error: $target failed; to repeat it, run $work/$host/debug/$target with the file that is named above" >&2
    exit 1
  fi
  grep DONE "$log"
done
