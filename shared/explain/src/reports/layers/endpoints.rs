//! Findings for endpoints that are ready according to service discovery but fail in Envoy.

use crate::reports::facts::evidence::{AdminFacts, EndpointFailure, FailingEndpoint};
use crate::reports::findings as catalogue;
use crate::reports::report::{Finding, ReportedObject, Severity};
use crate::reports::words::age;

/// How many addresses are named; the others are counted.
const MAX_LISTED_ENDPOINTS: usize = 3;

/// The endpoints of `cluster` that refuse connections.
pub(super) fn refusing_endpoints<'a>(
    admin: &'a AdminFacts,
    cluster: &'a str,
) -> impl Iterator<Item = &'a FailingEndpoint> {
    failing_endpoints(admin, cluster).filter(|it| matches!(it.what, EndpointFailure::Refuses { .. }))
}

/// One finding for each kind of endpoint failure in `cluster`.
pub(in crate::reports) fn findings(admin: &AdminFacts, cluster: &str, subject: &ReportedObject) -> Vec<Finding> {
    if failing_endpoints(admin, cluster).next().is_none() {
        return Vec::new();
    }
    let total = admin.endpoints.get(cluster).map_or(0, |count| count.total);
    let of = |trouble: fn(&EndpointFailure) -> bool, severity: Severity, (one, several): (&str, &str)| {
        let found: Vec<&FailingEndpoint> = failing_endpoints(admin, cluster)
            .filter(|it| trouble(&it.what))
            .collect();
        let cause = match (found.len(), total) {
            (1, 1) => format!("the endpoint of cluster {cluster} {one}"),
            (1, _) => format!("1 of {total} endpoints of cluster {cluster} {one}"),
            (number, _) => format!("{number} of {total} endpoints of cluster {cluster} {several}"),
        };
        let finding = Finding {
            severity,
            ..catalogue::NO_CONNECTION.found(subject.clone(), cause)
        };
        let mut finding = found
            .iter()
            .take(MAX_LISTED_ENDPOINTS)
            .fold(finding, |finding, it| finding.fact("endpoint", describe_failure(it)));
        if let Some(more) = found.len().checked_sub(MAX_LISTED_ENDPOINTS).filter(|more| *more > 0) {
            finding = finding.fact("endpoints", format!("and {more} more"));
        }
        (!found.is_empty()).then(|| finding.fix(catalogue::NO_CONNECTION.fix))
    };
    let refuses = of(
        |it| matches!(it, EndpointFailure::Refuses { .. }),
        Severity::Error,
        ("doesn't accept connections", "don't accept connections"),
    );
    let may = of(
        |it| matches!(it, EndpointFailure::MayRefuse { .. }),
        Severity::Warning,
        ("might not accept connections", "might not accept connections"),
    );
    let fails = of(
        |it| matches!(it, EndpointFailure::Fails { .. }),
        if failing_endpoints(admin, cluster).count() >= total {
            Severity::Error
        } else {
            Severity::Warning
        },
        (
            "returns an error for every request",
            "return an error for every request",
        ),
    );
    refuses.into_iter().chain(may).chain(fails).collect()
}

/// The failing endpoints of `cluster`.
pub(crate) fn failing_endpoints<'a>(
    admin: &'a AdminFacts,
    cluster: &'a str,
) -> impl Iterator<Item = &'a FailingEndpoint> {
    let first = admin.ailing.partition_point(|it| it.cluster.as_str() < cluster);
    admin
        .ailing
        .iter()
        .skip(first)
        .take_while(move |it| it.cluster == cluster)
}

/// `10.1.0.4:8080, no connection for 40 s: the last 12 attempts failed`.
pub(crate) fn describe_failure(endpoint: &FailingEndpoint) -> String {
    let FailingEndpoint {
        cluster: _,
        address,
        used: _,
        what,
    } = endpoint;
    let attempts = |number: &u64| {
        if *number == 1 {
            "1 attempt".to_owned()
        } else {
            format!("{number} attempts")
        }
    };
    match what {
        EndpointFailure::Refuses {
            attempts: number,
            seconds: None,
        } => {
            format!(
                "{address}, since it was added: {} failed, none succeeded",
                attempts(number)
            )
        }
        EndpointFailure::Refuses {
            attempts: number,
            seconds: Some(seconds),
        } => {
            format!(
                "{address}, for at least {}: {} failed, none succeeded",
                age((*seconds).max(1)),
                attempts(number)
            )
        }
        EndpointFailure::MayRefuse { attempts: number } => {
            let then = "send it a request and check again to confirm";
            format!(
                "{address}: {} failed earlier, and no connection is open; {then}",
                attempts(number)
            )
        }
        EndpointFailure::Fails { requests: 1 } => format!("{address}: its only request failed"),
        EndpointFailure::Fails { requests } => format!("{address}: all of its {requests} requests failed"),
    }
}
