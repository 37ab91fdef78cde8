//! Whether the global rate limit service works. If it doesn't, requests are either rejected or not limited, depending
//! on the configuration file.

use gateway_evidence::live::{AdminFacts, EndpointFailure, FailingEndpoint, MaybeKnown, ProxyFacts, RateLimitFacts};
use gateway_findings::catalogue;
use gateway_findings::problem::Problem;
use gateway_findings::report::{ReportedObject, Severity};
use gateway_xds::rate_limit_service::CLUSTER;

use crate::facts::ExplainContext;
use crate::indexes::resource_sets::ResourceSets;
use crate::layers::delivery::proxies;
use crate::layers::endpoints::{dead_endpoints, describe_failure};

/// The problems on the rate limit service, if `provenance` uses it. `is_of_one_route` means that all of `subject`
/// depends on the service.
///
/// # Errors
/// Why its state is unknown, worded to follow `unknown, because`.
pub(super) fn problems(
    context: &ExplainContext<'_>,
    provenance: &ResourceSets,
    subject: &ReportedObject,
    is_of_one_route: bool,
) -> Result<Vec<Problem>, String> {
    let uses_service = provenance.values().any(|generated| generated.counted);
    let service = context.live.and_then(|live| live.rate_limits.as_ref());
    let Some(RateLimitFacts {
        connected,
        refused,
        fail_closed,
    }) = service
    else {
        return Ok(Vec::new());
    };
    if !uses_service {
        return Ok(Vec::new());
    }
    let unavailable = |why: &str| unavailable_problem(subject, why, *fail_closed, is_of_one_route);

    // What the proxies see is the best evidence.
    let clients = service_clients(context, provenance);
    let mut problems = Vec::new();
    for (node, admin) in &clients {
        if let Some(dead) = endpoints_if_unreachable(admin) {
            let mut problem = unavailable(why_unreachable(&dead)).fact("proxy", *node);
            for endpoint in dead {
                problem = problem.fact("endpoint", describe_failure(endpoint));
            }
            problems.push(problem);
        }
    }
    if !problems.is_empty() {
        return Ok(problems);
    }

    // If no proxy has called the service yet, only its connection to the agent shows whether it runs.
    let is_untried = clients.iter().all(|(_, admin)| has_not_called_service(admin));
    let problem = match (connected, refused) {
        (MaybeKnown::Is(0), _) if is_untried => unavailable("no rate limit service is connected"),
        (MaybeKnown::Is(0), _) => outdated_problem(subject, "no rate limit service is connected to receive updates"),
        (MaybeKnown::Is(_), Some(error)) => outdated_problem(
            subject,
            &format!("the rate limit service rejected its configuration: {error}"),
        ),
        (MaybeKnown::Unknown(reason), _) if is_untried => return Err(reason.clone()),
        (MaybeKnown::Is(_), None) | (MaybeKnown::Unknown(_), _) => return Ok(Vec::new()),
    };
    Ok(vec![problem])
}

/// The proxies that use the service for `provenance`, each with its admin data.
fn service_clients<'a>(context: &ExplainContext<'a>, provenance: &ResourceSets) -> Vec<(&'a str, &'a AdminFacts)> {
    let mut clients = Vec::new();
    for (ir_key, generated) in provenance {
        if !generated.counted {
            continue;
        }
        // The traffic layer has already ended as unknown if a fleet's proxies aren't known.
        for ProxyFacts { node, admin, .. } in proxies(context, ir_key).unwrap_or_default() {
            if let Some(MaybeKnown::Is(admin)) = admin {
                clients.push((node.as_str(), admin));
            }
        }
    }
    clients
}

fn has_not_called_service(admin: &AdminFacts) -> bool {
    admin.requests.get(CLUSTER).is_some_and(|requests| requests.sent == 0)
}

/// The problem that the service doesn't work, because of `why`. It is an error if that fails all of `subject`.
fn unavailable_problem(subject: &ReportedObject, why: &str, fail_closed: bool, is_of_one_route: bool) -> Problem {
    let consequence = if fail_closed {
        "get status 500"
    } else {
        "aren't rate limited"
    };
    let cause = format!("{why}: requests with a global limit {consequence}");
    let mut problem = catalogue::NOBODY_COUNTS.problem(subject.clone(), cause);
    problem.severity = if fail_closed && is_of_one_route {
        Severity::Error
    } else {
        Severity::Warning
    };
    problem.fix(catalogue::NOBODY_COUNTS.fix)
}

/// The problem that the service may not have the current limits.
fn outdated_problem(subject: &ReportedObject, cause: &str) -> Problem {
    catalogue::LIMITS_NOT_TOLD
        .problem(subject.clone(), cause)
        .fix(catalogue::LIMITS_NOT_TOLD.fix)
}

fn why_unreachable(dead: &[&FailingEndpoint]) -> &'static str {
    if dead
        .iter()
        .any(|endpoint| matches!(endpoint.what, EndpointFailure::Fails { .. }))
    {
        "the rate limit service responds too late or with an error, as it does when Redis is unavailable"
    } else {
        "the rate limit service can't be reached"
    }
}

/// The failing endpoints of the service, if a proxy gets a response from none of its endpoints.
fn endpoints_if_unreachable(admin: &AdminFacts) -> Option<Vec<&FailingEndpoint>> {
    let count = admin.endpoints.get(CLUSTER)?;
    let dead: Vec<&FailingEndpoint> = dead_endpoints(admin, CLUSTER).collect();
    (count.healthy <= dead.len()).then_some(dead)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use gateway_evidence::live::{ClusterRequestCount, EndpointCount, FleetEvidence, LiveEvidence};
    use gateway_fixtures::checkout_route;
    use gateway_pipeline::PipelineOutput;

    use super::*;
    use crate::facts::provenance::GeneratedResources;
    use crate::facts::sources::Sources;
    use crate::indexes::resource_sets::own;

    /// The severity and cause of each problem, for `connected` services and a proxy with this `admin` data.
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
        let found = problems(
            &context,
            &own([(Arc::from("infra/edge"), generated)].into()),
            &checkout_route(),
            true,
        )?;
        Ok(found
            .into_iter()
            .map(|problem| (problem.severity, problem.cause))
            .collect())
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
    fn connected_or_responding_rate_limit_service_has_no_problem() {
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
