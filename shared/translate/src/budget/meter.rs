//! Sums the cost of one Route while it is translated. Above the limit, translation skips the remaining work, and
//! `admission` discards the incomplete IR.

use std::borrow::Cow;

use gateway_api::raw_object::RawId;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::tls::TlsUpstreamConfig;

use crate::budget::cost::{Cost, Quantity};
use crate::budget::limits::Limits;
use crate::budget::measure::{Measured, measure};

/// What causes a cost. A number is the index of a rule.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum CostSource {
    /// The number of Envoy routes.
    Rules,
    Annotations,
    Matches(usize),
    Filters(usize),
    Backends(usize),
    BackendTls,
    /// The endpoints that are written in a Backend.
    BackendEndpoints,
    /// A policy on the Route, with the largest field of its IR.
    OwnPolicy(RawId, Cow<'static, str>),
    InheritedPolicy(RawId),
}

/// The cost of a Route's rules for one hostname on one listener.
#[derive(Debug, Default)]
pub(crate) struct RuleCosts {
    pub(super) per_hostname: Vec<(CostSource, Cost)>,
    pub(super) per_listener: Vec<(CostSource, Cost)>,
    /// The number of IR routes of each rule.
    pub(super) routes: Vec<usize>,
}

/// The cost of one Route so far.
#[derive(Debug)]
pub(crate) struct Meter {
    limits: Option<Limits>,
    /// What is left of the namespace's limit; `None` if the Route is only measured.
    room: Option<Cost>,
    total: Cost,
    inherited: Cost,
    by_source: Vec<(CostSource, Cost)>,
    /// The rules that are being translated. They count once, until their copies are known.
    rules: Option<RuleCosts>,
    has_expanded: bool,
}

impl Meter {
    /// A meter that stops nothing.
    pub(crate) const fn unlimited() -> Self {
        Self {
            limits: None,
            room: None,
            total: Cost::ZERO,
            inherited: Cost::ZERO,
            by_source: Vec::new(),
            rules: None,
            has_expanded: false,
        }
    }

    pub(super) fn new(limits: Limits, room: Option<Cost>) -> Self {
        Self {
            limits: Some(limits),
            room,
            ..Self::unlimited()
        }
    }

    pub(crate) const fn total(&self) -> Cost {
        self.total
    }

    /// The part of the total that counts for the namespace.
    pub(super) fn namespace_share(&self) -> Cost {
        let Some(limits) = self.limits else {
            return Cost::ZERO;
        };
        let free_inherited = self.inherited.combine(limits.inherited_allowance(), u64::min);
        self.total.minus(free_inherited).minus(limits.allowance())
    }

    /// Whether the Route is above its own limit.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.limits.is_some_and(|limits| !self.total.fits(limits.route))
    }

    /// Whether the Route is within its own limit and that of its namespace.
    pub(crate) fn is_within_limits(&self) -> bool {
        let has_room = self.room.is_some_and(|room| self.namespace_share().fits(room));
        self.limits.is_none() || (has_room && !self.is_exhausted())
    }

    /// Whether rules may be copied to listeners. Notes that they are.
    pub(crate) fn permit_expansion(&mut self) -> bool {
        let is_permitted = self.is_within_limits();
        self.has_expanded |= is_permitted;
        is_permitted
    }

    pub(super) const fn has_expanded(&self) -> bool {
        self.has_expanded
    }

    pub(crate) fn charge(&mut self, source: &CostSource, cost: Cost) {
        self.total = self.total.plus(cost);
        if matches!(source, CostSource::InheritedPolicy(_)) {
            self.inherited = self.inherited.plus(cost);
        }
        add(&mut self.by_source, source, cost);
    }

    /// Charges the agent's copy of a backend's certificates. Proxies share them, so they count less than xDS.
    pub(crate) fn charge_tls(&mut self, tls: &TlsUpstreamConfig) {
        self.charge(&CostSource::BackendTls, measure(tls).per_route.divided_by::<8>());
    }

    /// Starts the next rule.
    pub(crate) fn begin_rule(&mut self) {
        self.rules.get_or_insert_default().routes.push(0);
    }

    /// The index of the current rule, and how many IR routes it has so far.
    fn current_rule(&self) -> (usize, usize) {
        let last = self.rules.as_ref().and_then(|rules| rules.routes.split_last());
        last.map_or((0, 0), |(routes, earlier)| (earlier.len(), *routes))
    }

    /// Charges one IR route of the current rule, which has its matches and filters.
    pub(crate) fn charge_route(&mut self, route: &HttpRoute) {
        let (rule, earlier_routes) = self.current_rule();
        let measured = measure(route);
        let is_annotated = route
            .metadata
            .as_ref()
            .is_some_and(|metadata| !metadata.annotations.is_empty());
        let source = match &*measured.largest_field {
            "metadata" if is_annotated => CostSource::Annotations,
            "name" | "metadata" => CostSource::Rules,
            "pathMatch" | "headerMatches" | "queryParamMatches" => CostSource::Matches(rule),
            _ => CostSource::Filters(rule),
        };
        self.charge_per_hostname(&source, measured.per_route);
        if earlier_routes == 0 {
            self.charge_per_listener(&CostSource::Filters(rule), measured.per_listener);
        }
        if let Some(routes) = self.rules.get_or_insert_default().routes.last_mut() {
            *routes += 1;
        }
    }

    /// Charges something that each IR route of the current rule gets.
    pub(crate) fn charge_each_route(&mut self, source: fn(usize) -> CostSource, cost: Cost) {
        let (rule, routes) = self.current_rule();
        self.charge_per_hostname(&source(rule), cost.times(routes));
    }

    fn charge_per_hostname(&mut self, source: &CostSource, cost: Cost) {
        self.charge(source, cost);
        add(&mut self.rules.get_or_insert_default().per_hostname, source, cost);
    }

    /// Charges a part of the rules that each listener gets once.
    pub(crate) fn charge_per_listener(&mut self, source: &CostSource, cost: Cost) {
        self.charge(source, cost);
        add(&mut self.rules.get_or_insert_default().per_listener, source, cost);
    }

    /// Charges the agent's copy of a policy on the Route.
    pub(crate) fn charge_policy(&mut self, policy: &RawId, measured: Measured) {
        self.charge(
            &CostSource::OwnPolicy(policy.clone(), measured.largest_field),
            measured.per_route,
        );
    }

    /// Ends the translation of the rules.
    pub(crate) fn take_rules(&mut self) -> RuleCosts {
        self.rules.take().unwrap_or_default()
    }

    /// The first of the sources that cost the most.
    pub(super) fn largest_source(&self, quantity: Quantity) -> CostSource {
        let largest = self.by_source.iter().rev().max_by_key(|(_, cost)| cost.get(quantity));
        largest.map_or(CostSource::Rules, |(source, _)| source.clone())
    }
}

fn add(sums: &mut Vec<(CostSource, Cost)>, source: &CostSource, cost: Cost) {
    if let Some((_, sum)) = sums.iter_mut().find(|(known, _)| known == source) {
        *sum = sum.plus(cost);
    } else if cost != Cost::ZERO {
        sums.push((source.clone(), cost));
    }
}
