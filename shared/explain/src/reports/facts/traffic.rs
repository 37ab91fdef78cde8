//! The findings about the traffic of Routes and listeners, kept so that each object that they concern can report them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_translate::engine::assembly::RouteId;

use crate::reports::distribution::Distribution;
use crate::reports::report::{Finding, ReportedObject};

/// The findings of each Route.
pub(crate) type RuleFindings = BTreeMap<RouteId, Vec<RuleFinding>>;

/// The clusters of the services that each policy names, with their fleets.
pub(crate) type PolicyClusters = BTreeMap<ReportedObject, BTreeSet<(Arc<str>, String)>>;

/// A finding about one rule in one fleet.
#[derive(Clone, Debug)]
pub(crate) struct RuleFinding {
    pub(crate) ir_key: Arc<str>,
    pub(crate) rule: usize,
    /// The Service or Backend that it is about.
    pub(crate) backend: Option<ReportedObject>,
    /// The status that clients got, if requests show it.
    pub(crate) status: Option<u16>,
    /// Whether nearly all requests to the rule fail. The Route as a whole may still serve.
    pub(crate) stops_rule: bool,
    pub(crate) finding: Finding,
}

/// What arrived at one listener, or at several whose traffic Envoy can't tell apart.
#[derive(Clone, Debug)]
pub(crate) struct ListenerTraffic {
    pub(crate) ir_key: Arc<str>,
    /// The IR names of the listeners.
    pub(crate) listeners: Vec<Arc<str>>,
    /// Their Gateways and ListenerSets.
    pub(crate) parents: Vec<ReportedObject>,
    /// The names that the Envoy listener of their port may have.
    pub(crate) envoy_names: Vec<String>,
    /// Whether anything has reached a Route.
    pub(crate) reaches_routes: bool,
    pub(crate) distributions: Vec<Distribution>,
    pub(crate) findings: Vec<Finding>,
}
