//! Whether the global rate limit service works. If it doesn't, requests are either rejected or not limited, depending
//! on the configuration file.

use gateway_xds::rate_limit_service::CLUSTER;

use super::delivery::proxies;
use super::endpoints::{describe_failure, failing_endpoints};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::{
    AdminFacts, EndpointFailure, FailingEndpoint, MaybeKnown, ProxyFacts, RateLimitFacts,
};
use crate::reports::facts::provenance::Provenance;
use crate::reports::findings as catalogue;
use crate::reports::report::{Finding, ReportedObject, Severity};

/// The findings on the rate limit service, if `provenance` uses it. `is_of_one_route` means that all of `subject`
/// depends on the service.
///
/// # Errors
/// Why its state is unknown, worded to follow `unknown, because`.
pub(super) fn findings(
    context: &ExplainContext<'_>,
    provenance: &Provenance,
    subject: &ReportedObject,
    is_of_one_route: bool,
) -> Result<Vec<Finding>, String> {
    let needs_it = provenance.values().any(|generated| generated.counted);
    let Some(service) = context
        .live
        .and_then(|live| live.rate_limits.as_ref())
        .filter(|_| needs_it)
    else {
        return Ok(Vec::new());
    };
    let RateLimitFacts {
        connected,
        refused,
        fail_closed,
    } = service;
    let severity = if *fail_closed && is_of_one_route {
        Severity::Error
    } else {
        Severity::Warning
    };
    let consequence = if *fail_closed {
        "get status 500"
    } else {
        "aren't rate limited"
    };
    let unavailable = |why: &str| {
        let cause = format!("{why}: requests with a global limit {consequence}");
        let definition = catalogue::NOBODY_COUNTS;
        Finding {
            severity,
            ..definition.found(subject.clone(), cause)
        }
        .fix(definition.fix)
    };
    let outdated = |cause: String| {
        let definition = catalogue::LIMITS_NOT_TOLD;
        definition.found(subject.clone(), cause).fix(definition.fix)
    };

    let mut findings = Vec::new();
    let mut is_untried = true;
    let fleets = provenance.iter().filter(|(_, generated)| generated.counted);
    for ProxyFacts { node, admin, .. } in fleets.filter_map(|(ir_key, _)| proxies(context, ir_key).ok()).flatten() {
        let Some(MaybeKnown::Is(admin)) = admin else { continue };
        is_untried &= admin.requests.get(CLUSTER).is_some_and(|requests| requests.sent == 0);
        if let Some(dead) = endpoints_if_unreachable(admin) {
            let why = if dead.iter().any(|it| matches!(it.what, EndpointFailure::Fails { .. })) {
                "the rate limit service responds too late or with an error, as it does when Redis is unavailable"
            } else {
                "the rate limit service can't be reached"
            };
            let finding = unavailable(why).fact("proxy", node.as_str());
            findings.push(
                dead.iter()
                    .fold(finding, |finding, it| finding.fact("endpoint", describe_failure(it))),
            );
        }
    }
    match connected {
        _ if !findings.is_empty() => {}
        MaybeKnown::Is(0) if is_untried => findings.push(unavailable("no rate limit service is connected")),
        MaybeKnown::Is(0) => findings.push(outdated(
            "no rate limit service is connected to receive updates".to_owned(),
        )),
        MaybeKnown::Is(_) => {
            let refusal = |text| outdated(format!("the rate limit service rejected its configuration: {text}"));
            findings.extend(refused.as_ref().map(refusal));
        }
        MaybeKnown::Unknown(reason) if is_untried => return Err(reason.clone()),
        MaybeKnown::Unknown(_) => {}
    }
    Ok(findings)
}

/// The failing endpoints of the service, if a proxy gets a response from none of its endpoints.
fn endpoints_if_unreachable(admin: &AdminFacts) -> Option<Vec<&FailingEndpoint>> {
    let count = admin.endpoints.get(CLUSTER)?;
    let is_dead = |it: &&FailingEndpoint| it.used && !matches!(it.what, EndpointFailure::MayRefuse { .. });
    let dead: Vec<&FailingEndpoint> = failing_endpoints(admin, CLUSTER).filter(is_dead).collect();
    (count.healthy <= dead.len()).then_some(dead)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;
    use crate::reports::facts::evidence::{ClusterRequestCount, EndpointCount, FleetEvidence, LiveEvidence};
    use crate::reports::facts::provenance::GeneratedResources;
    use crate::reports::facts::sources::Sources;
    use crate::reports::report::checkout_route;
    use gateway_pipeline::PipelineOutput;

    /// The severity and cause of each finding, for `connected` services and a proxy with this `admin` data.
    fn causes_for(
        connected: MaybeKnown<usize>,
        fail_closed: bool,
        admin: AdminFacts,
    ) -> Result<Vec<(Severity, String)>, String> {
        let proxy = ProxyFacts {
            connected: true,
            admin: Some(MaybeKnown::Is(admin)),
            ..ProxyFacts::default()
        };
        let fleet = FleetEvidence {
            snapshot: MaybeKnown::unknown("nobody asked"),
            proxies: MaybeKnown::Is(vec![proxy]),
            infra: MaybeKnown::unknown("nobody asked"),
        };
        let live = LiveEvidence {
            fleets: BTreeMap::from([(Arc::from("infra/edge"), fleet)]),
            rate_limits: Some(RateLimitFacts {
                connected,
                refused: None,
                fail_closed,
            }),
            ..LiveEvidence::default()
        };
        let outcome = PipelineOutput::default();
        let sources = Sources::default();
        let context = ExplainContext::new(&outcome, &sources, Some(&live));
        let generated = GeneratedResources {
            counted: true,
            ..GeneratedResources::default()
        };
        let found = findings(
            &context,
            &Provenance::from([(Arc::from("infra/edge"), generated)]),
            &checkout_route(),
            true,
        )?;
        Ok(found.into_iter().map(|it| (it.severity, it.cause)).collect())
    }

    fn admin(sent: u64, failure: Option<EndpointFailure>) -> AdminFacts {
        let address = "10.0.0.1:8081".to_owned();
        let ailing = failure.map(|what| FailingEndpoint {
            cluster: CLUSTER.to_owned(),
            address,
            used: true,
            what,
        });
        AdminFacts {
            endpoints: BTreeMap::from([(CLUSTER.to_owned(), EndpointCount { healthy: 1, total: 1 })]),
            requests: BTreeMap::from([(CLUSTER.to_owned(), ClusterRequestCount { since: 0, sent })]),
            ailing: ailing.into_iter().collect(),
            ..AdminFacts::default()
        }
    }

    #[test]
    fn connected_or_responding_rate_limit_service_has_no_finding() {
        assert_eq!(causes_for(MaybeKnown::Is(1), true, admin(0, None)), Ok(Vec::new()));
        assert_eq!(
            causes_for(MaybeKnown::unknown("it comes back"), true, admin(5, None)),
            Ok(Vec::new())
        );
    }

    #[test]
    fn unreachable_service_is_an_error_if_it_fails_closed_and_else_a_warning() {
        let dead = || {
            admin(
                0,
                Some(EndpointFailure::Refuses {
                    attempts: 3,
                    seconds: None,
                }),
            )
        };
        for (fail_closed, severity, consequence) in [
            (true, Severity::Error, "get status 500"),
            (false, Severity::Warning, "aren't rate limited"),
        ] {
            let reached =
                format!("the rate limit service can't be reached: requests with a global limit {consequence}");
            assert_eq!(
                causes_for(MaybeKnown::Is(0), fail_closed, dead()),
                Ok(vec![(severity, reached)])
            );
            let connected = format!("no rate limit service is connected: requests with a global limit {consequence}");
            assert_eq!(
                causes_for(MaybeKnown::Is(0), fail_closed, admin(0, None)),
                Ok(vec![(severity, connected)])
            );
        }
    }

    #[test]
    fn responding_service_without_an_xds_connection_is_a_warning() {
        let found = causes_for(MaybeKnown::Is(0), true, admin(5, None)).unwrap();
        let message = "no rate limit service is connected to receive updates".to_owned();
        assert_eq!(found, [(Severity::Warning, message)]);
    }

    #[test]
    fn service_without_requests_or_a_known_connection_is_unknown() {
        assert_eq!(
            causes_for(MaybeKnown::unknown("it comes back"), true, admin(0, None)),
            Err("it comes back".to_owned())
        );
    }
}
