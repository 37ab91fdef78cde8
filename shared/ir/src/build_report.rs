//! The results of translating an IR to xDS.

use std::sync::Arc;

use super::patch::PatchResult;

/// The xDS translation results that statuses report. Nearly always empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct XdsBuildReport {
    /// The result of each patch policy.
    pub patched: Vec<PatchResult>,
    /// Route rules that can't be served as written: they respond with 500, or close connections.
    pub refused: Vec<RefusedRule>,
}

/// A rule of a route that can't be served as it is written.
#[derive(Clone, Debug, PartialEq)]
pub struct RefusedRule {
    /// The IR name of one of the rule's routes: `httproute/namespace/name/rule/0/match/0/*`. A TCP, TLS or UDP route
    /// counts as one rule: `tcproute/namespace/name`.
    pub route: Arc<str>,
    /// A human-readable reason.
    pub message: String,
}
