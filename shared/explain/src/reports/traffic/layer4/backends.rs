//! The backends of a TCP, TLS or UDP Route.

use gateway_ir::destination::DestinationSetting;
use gateway_translate::decision::{ParentOutcome, RouteFragment};

use crate::reports::facts::ExplainContext;
use crate::reports::facts::provenance::only_cluster;
use crate::reports::traffic::rule::{RuleBackend, addresses};

/// Where a Route sends its traffic in one fleet.
#[derive(Default)]
pub(super) struct Destination<'f> {
    pub(super) clusters: Vec<String>,
    pub(super) settings: Vec<&'f DestinationSetting>,
}

impl<'f> Destination<'f> {
    pub(super) fn of(route: &'f RouteFragment, ir_key: &str) -> Self {
        let parents = route.parents.iter();
        let ours =
            parents.filter(|it| matches!(&it.outcome, ParentOutcome::Ours { ir_key: key, .. } if **key == *ir_key));
        let Some((listener, route)) = ours.flat_map(|parent| parent.layer4_routes()).next() else {
            return Self::default();
        };
        let shared = listener.clusters.iter().filter_map(|cluster| cluster.setting.as_ref());
        let own = route
            .destination()
            .into_iter()
            .flat_map(|destination| &destination.settings);
        Self {
            clusters: route.destination().and_then(only_cluster).into_iter().collect(),
            settings: own.chain(shared).collect(),
        }
    }

    /// The backend that has one of `endpoints`, or the only one.
    pub(super) fn backend(&self, context: &ExplainContext<'_>, endpoints: &[String]) -> Option<RuleBackend<'f>> {
        let found = self
            .settings
            .iter()
            .find(|it| addresses(it).any(|address| endpoints.contains(&address)));
        RuleBackend::of(
            context,
            found.or(self.settings.first().filter(|_| self.settings.len() == 1))?,
        )
    }
}
