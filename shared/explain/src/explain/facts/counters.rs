//! The counters of one Envoy that show what its request log can't.

/// The counters of one Envoy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {}
