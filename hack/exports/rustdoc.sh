#!/bin/sh
# rustdoc with JSON output, which is unstable. If Cargo had this variable, dependencies would use unstable features too.
RUSTC_BOOTSTRAP=1 exec rustdoc "$@" -Z unstable-options --output-format json \
  --document-private-items --document-hidden-items --cap-lints allow
