//! Whether the global rate limit service works. If it doesn't, requests are either rejected or not limited, depending
//! on the configuration file.

use gateway_xds::rate_limit_service::CLUSTER;

use super::delivery::proxies;
use super::endpoints::{ailing, in_words};
use crate::reports::facts::Facts;
use crate::reports::facts::evidence::{
    AdminFacts, EndpointFailure, FailingEndpoint, Known, ProxyFacts, RateLimitFacts,
};
use crate::reports::facts::provenance::Provenance;
use crate::reports::findings as catalogue;
use crate::reports::report::{Finding, Severity, Subject};

/// The findings on the rate limit service, if `provenance` uses it. `is_of_one_route` means that all of `subject`
/// depends on the service.
///
/// # Errors
/// Why its state is unknown, worded to follow `unknown, because`.
pub(super) fn findings(
    facts: &Facts<'_>,
    provenance: &Provenance,
    subject: &Subject,
    is_of_one_route: bool,
) -> Result<Vec<Finding>, String> {
    let needs_it = provenance.values().any(|pieces| pieces.counted);
    let Some(service) = facts.live.and_then(|live| live.rate_limits.as_ref()).filter(|_| needs_it) else {
        return Ok(Vec::new());
    };
    let RateLimitFacts { connected, refused, fail_closed } = service;
    let severity = if *fail_closed && is_of_one_route { Severity::Error } else { Severity::Warning };
    let consequence = if *fail_closed { "get status 500" } else { "aren't rate limited" };
    let nobody_counts = |why: &str| {
        let cause = format!("{why}: requests with a global limit {consequence}");
        let definition = catalogue::NOBODY_COUNTS;
        Finding { severity, ..definition.found(subject.clone(), cause) }.fix(definition.fix)
    };
    let not_told = |cause: String| {
        let definition = catalogue::LIMITS_NOT_TOLD;
        definition.found(subject.clone(), cause).fix(definition.fix)
    };

    let mut findings = Vec::new();
    let mut is_untried = true;
    let fleets = provenance.iter().filter(|(_, pieces)| pieces.counted);
    for ProxyFacts { node, admin, .. } in fleets.filter_map(|(ir_key, _)| proxies(facts, ir_key).ok()).flatten() {
        let Some(Known::Is(admin)) = admin else { continue };
        is_untried &= admin.requests.get(CLUSTER).is_some_and(|requests| requests.sent == 0);
        if let Some(dead) = out_of_reach(admin) {
            let why = if dead.iter().any(|it| matches!(it.what, EndpointFailure::Fails { .. })) {
                "the rate limit service responds too late or with an error, as it does when Redis is unavailable"
            } else {
                "the rate limit service can't be reached"
            };
            let finding = nobody_counts(why).fact("proxy", node.as_str());
            findings.push(dead.iter().fold(finding, |finding, it| finding.fact("endpoint", in_words(it))));
        }
    }
    match connected {
        _ if !findings.is_empty() => {}
        Known::Is(0) if is_untried => findings.push(nobody_counts("no rate limit service is connected")),
        Known::Is(0) => findings.push(not_told("no rate limit service is connected to receive updates".to_owned())),
        Known::Is(_) => {
            let refusal = |text| not_told(format!("the rate limit service rejected its configuration: {text}"));
            findings.extend(refused.as_ref().map(refusal));
        }
        Known::Unknown(reason) if is_untried => return Err(reason.clone()),
        Known::Unknown(_) => {}
    }
    Ok(findings)
}

/// The failing endpoints of the service, if a proxy gets a response from none of its endpoints.
fn out_of_reach(admin: &AdminFacts) -> Option<Vec<&FailingEndpoint>> {
    let count = admin.endpoints.get(CLUSTER)?;
    let is_dead = |it: &&FailingEndpoint| it.used && !matches!(it.what, EndpointFailure::MayRefuse { .. });
    let dead: Vec<&FailingEndpoint> = ailing(admin, CLUSTER).filter(is_dead).collect();
    (count.healthy <= dead.len()).then_some(dead)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;
    use crate::reports::facts::evidence::{EndpointCount, FleetEvidence, LiveEvidence, Requests};
    use crate::reports::facts::provenance::Pieces;
    use crate::reports::facts::sources::Sources;
    use crate::reports::report::checkout;
    use gateway_pipeline::Outcome;

    /// The severity and first words of what is found when so many services are connected and the proxy says this.
    fn found(connected: Known<usize>, fail_closed: bool, admin: AdminFacts) -> Result<Vec<(Severity, String)>, String> {
        let proxy = ProxyFacts { connected: true, admin: Some(Known::Is(admin)), ..ProxyFacts::default() };
        let fleet = FleetEvidence {
            snapshot: Known::unknown("nobody asked"),
            proxies: Known::Is(vec![proxy]),
            infra: Known::unknown("nobody asked"),
        };
        let live = LiveEvidence {
            fleets: BTreeMap::from([(Arc::from("infra/edge"), fleet)]),
            rate_limits: Some(RateLimitFacts { connected, refused: None, fail_closed }),
            ..LiveEvidence::default()
        };
        let (outcome, sources) = (Outcome::default(), Sources::default());
        let facts = Facts::new(&outcome, &sources, Some(&live));
        let pieces = Pieces { counted: true, ..Pieces::default() };
        let found = findings(&facts, &Provenance::from([(Arc::from("infra/edge"), pieces)]), &checkout(), true)?;
        Ok(found.into_iter().map(|it| (it.severity, it.cause)).collect())
    }

    fn admin(sent: u64, ailment: Option<EndpointFailure>) -> AdminFacts {
        let address = "10.0.0.1:8081".to_owned();
        let ailing = ailment.map(|what| FailingEndpoint { cluster: CLUSTER.to_owned(), address, used: true, what });
        AdminFacts {
            endpoints: BTreeMap::from([(CLUSTER.to_owned(), EndpointCount { healthy: 1, total: 1 })]),
            requests: BTreeMap::from([(CLUSTER.to_owned(), Requests { since: 0, sent })]),
            ailing: ailing.into_iter().collect(),
            ..AdminFacts::default()
        }
    }

    #[test]
    fn a_service_that_counts_is_good() {
        assert_eq!(found(Known::Is(1), true, admin(0, None)), Ok(Vec::new()));
        assert_eq!(found(Known::unknown("it comes back"), true, admin(5, None)), Ok(Vec::new()));
    }

    #[test]
    fn one_that_cant_be_asked_is_an_outage_or_a_protection_that_is_gone() {
        let dead = || admin(0, Some(EndpointFailure::Refuses { attempts: 3, seconds: None }));
        for (fail_closed, severity, consequence) in
            [(true, Severity::Error, "get status 500"), (false, Severity::Warning, "aren't rate limited")]
        {
            let reached =
                format!("the rate limit service can't be reached: requests with a global limit {consequence}");
            assert_eq!(found(Known::Is(0), fail_closed, dead()), Ok(vec![(severity, reached)]));
            let connected = format!("no rate limit service is connected: requests with a global limit {consequence}");
            assert_eq!(found(Known::Is(0), fail_closed, admin(0, None)), Ok(vec![(severity, connected)]));
        }
    }

    #[test]
    fn one_that_answers_and_isnt_connected_misses_changes() {
        let found = found(Known::Is(0), true, admin(5, None)).unwrap();
        let untold = "no rate limit service is connected to receive updates".to_owned();
        assert_eq!(found, [(Severity::Warning, untold)]);
    }

    #[test]
    fn what_nobody_knows_yet_is_unknown() {
        assert_eq!(found(Known::unknown("it comes back"), true, admin(0, None)), Err("it comes back".to_owned()));
    }
}
