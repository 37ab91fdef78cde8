//! Which failing endpoints the agent should connect to, because Envoy's log doesn't say why they fail.

use std::collections::BTreeMap;

use gateway_ir::destination::DestinationSetting;

use super::cause::Cause;
use super::findings::without_healthy_endpoints;
use super::layer4::tcp;
use super::rule::{ServedRule, addresses};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::requests::{RuleId, TrafficHealth};

/// The most endpoints that one query probes.
const MAX_PROBES: usize = 8;

/// An HTTP health check, as Envoy sends it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HealthRequest {
    /// The `Host` header.
    pub host: String,
    /// The path.
    pub path: String,
}

/// The addresses to probe, each with its health check if that is what fails. Only endpoints that the configuration
/// lists by IP address are returned, so a log line can't direct the agent elsewhere.
pub fn endpoints_to_probe(context: &ExplainContext<'_>) -> BTreeMap<String, Option<HealthRequest>> {
    let mut wanted = BTreeMap::new();
    for (id, requests) in context
        .live
        .and_then(|live| live.requests.as_ref())
        .into_iter()
        .flatten()
    {
        let route = RuleId::route(&id.rule).and_then(|id| context.outcome.translation.routes.get(&id));
        wanted.extend(
            route
                .and_then(|route| tcp::endpoint_to_probe(route, &id.ir_key, requests))
                .map(|address| (address, None)),
        );
        for responses in &requests.others {
            let is_unclear = match responses.cause() {
                Cause::Reset | Cause::Tls => requests.health() != TrafficHealth::Fine,
                Cause::BadRequest => responses.endpoints.len() < 2 || requests.succeeded == 0,
                _ => false,
            };
            let Some(rule) = is_unclear
                .then(|| ServedRule::named(context, &id.ir_key, &responses.route, None))
                .flatten()
            else {
                continue;
            };
            let mut listed = rule.settings().into_iter().flat_map(|(_, setting)| addresses(setting));
            wanted.extend(
                listed
                    .find(|it| responses.endpoints.contains(it))
                    .map(|address| (address, None)),
            );
        }
    }
    for (rule, settings) in without_healthy_endpoints(context) {
        let check = rule
            .ir
            .traffic
            .as_ref()
            .and_then(|it| it.cluster.health_check.as_ref()?.active.as_ref());
        let Some(http) = check
            .filter(|it| it.overrides.is_none())
            .and_then(|it| it.http.as_ref())
        else {
            continue;
        };
        let plain = settings.into_iter().filter(|it: &&DestinationSetting| it.tls.is_none());
        let request = HealthRequest {
            host: http.host.clone(),
            path: http.path.clone(),
        };
        wanted.extend(plain.flat_map(addresses).next().map(|address| (address, Some(request))));
    }
    wanted.into_iter().take(MAX_PROBES).collect()
}
