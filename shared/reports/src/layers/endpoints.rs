//! Problems for endpoints that are ready according to service discovery but fail in Envoy.

use gateway_evidence::live::{AdminFacts, EndpointFailure, FailingEndpoint};
use gateway_findings::catalogue;
use gateway_findings::problem::Problem;
use gateway_findings::report::{ReportedObject, Severity};
use gateway_findings::words::age;

/// How many addresses are named; the others are counted.
const MAX_LISTED_ENDPOINTS: usize = 3;

/// The endpoints of `cluster` that refuse connections.
pub(super) fn refusing_endpoints<'a>(
    admin: &'a AdminFacts,
    cluster: &'a str,
) -> impl Iterator<Item = &'a FailingEndpoint> {
    failing_endpoints(admin, cluster).filter(|endpoint| matches!(endpoint.what, EndpointFailure::Refuses { .. }))
}

/// One problem for each kind of endpoint failure in `cluster`.
pub(crate) fn problems(admin: &AdminFacts, cluster: &str, subject: &ReportedObject) -> Vec<Problem> {
    let mut refusing = Vec::new();
    let mut maybe_refusing = Vec::new();
    let mut returning_errors = Vec::new();
    for endpoint in failing_endpoints(admin, cluster) {
        match endpoint.what {
            EndpointFailure::Refuses { .. } => refusing.push(endpoint),
            EndpointFailure::MayRefuse { .. } => maybe_refusing.push(endpoint),
            EndpointFailure::Fails { .. } => returning_errors.push(endpoint),
        }
    }
    let total = admin.endpoints.get(cluster).map_or(0, |count| count.total);
    let all_fail = refusing.len() + maybe_refusing.len() + returning_errors.len() >= total;

    let groups = [
        FailureGroup {
            endpoints: refusing,
            severity: Severity::Error,
            singular: "doesn't accept connections",
            plural: "don't accept connections",
        },
        FailureGroup {
            endpoints: maybe_refusing,
            severity: Severity::Warning,
            singular: "might not accept connections",
            plural: "might not accept connections",
        },
        FailureGroup {
            endpoints: returning_errors,
            severity: if all_fail { Severity::Error } else { Severity::Warning },
            singular: "returns an error for every request",
            plural: "return an error for every request",
        },
    ];
    groups
        .iter()
        .filter(|group| !group.endpoints.is_empty())
        .map(|group| group.problem(subject, cluster, total))
        .collect()
}

/// The endpoints of a cluster that fail in the same way.
struct FailureGroup<'a> {
    endpoints: Vec<&'a FailingEndpoint>,
    severity: Severity,
    /// What one endpoint does.
    singular: &'static str,
    /// What several endpoints do.
    plural: &'static str,
}

impl FailureGroup<'_> {
    /// The problem for these endpoints of `cluster`, which has `total` endpoints.
    fn problem(&self, subject: &ReportedObject, cluster: &str, total: usize) -> Problem {
        let Self {
            endpoints,
            severity,
            singular,
            plural,
        } = self;
        let cause = match (endpoints.len(), total) {
            (1, 1) => format!("the endpoint of cluster {cluster} {singular}"),
            (1, _) => format!("1 of {total} endpoints of cluster {cluster} {singular}"),
            (number, _) => format!("{number} of {total} endpoints of cluster {cluster} {plural}"),
        };
        let mut problem = catalogue::NO_CONNECTION.problem(subject.clone(), cause);
        problem.severity = *severity;

        for endpoint in endpoints.iter().take(MAX_LISTED_ENDPOINTS) {
            problem = problem.fact("endpoint", describe_failure(endpoint));
        }
        let unlisted = endpoints.len().saturating_sub(MAX_LISTED_ENDPOINTS);
        if unlisted > 0 {
            problem = problem.fact("endpoints", format!("and {unlisted} more"));
        }
        problem.fix(catalogue::NO_CONNECTION.fix)
    }
}

/// The failing endpoints of `cluster`.
pub fn failing_endpoints<'a>(admin: &'a AdminFacts, cluster: &'a str) -> impl Iterator<Item = &'a FailingEndpoint> {
    // The list is sorted by cluster.
    let first = admin
        .ailing
        .partition_point(|endpoint| endpoint.cluster.as_str() < cluster);
    admin
        .ailing
        .iter()
        .skip(first)
        .take_while(move |endpoint| endpoint.cluster == cluster)
}

/// The endpoints of `cluster` that Envoy sends requests to, and that are known to fail.
pub(crate) fn dead_endpoints<'a>(admin: &'a AdminFacts, cluster: &'a str) -> impl Iterator<Item = &'a FailingEndpoint> {
    failing_endpoints(admin, cluster)
        .filter(|endpoint| endpoint.used && !matches!(endpoint.what, EndpointFailure::MayRefuse { .. }))
}

/// `10.1.0.4:8080, no connection for 40 s: the last 12 attempts failed`.
pub fn describe_failure(endpoint: &FailingEndpoint) -> String {
    let FailingEndpoint {
        cluster: _,
        address,
        used: _,
        what,
    } = endpoint;
    match *what {
        EndpointFailure::Refuses { attempts, seconds } => {
            let since = match seconds {
                Some(seconds) => format!("for at least {}", age(seconds.max(1))),
                None => "since it was added".to_owned(),
            };
            format!(
                "{address}, {since}: {} failed, none succeeded",
                count_attempts(attempts)
            )
        }
        EndpointFailure::MayRefuse { attempts } => {
            let attempts = count_attempts(attempts);
            let advice = "send it a request and check again to confirm";
            format!("{address}: {attempts} failed earlier, and no connection is open; {advice}")
        }
        EndpointFailure::Fails { requests: 1 } => format!("{address}: its only request failed"),
        EndpointFailure::Fails { requests } => format!("{address}: all of its {requests} requests failed"),
    }
}

fn count_attempts(number: u64) -> String {
    if number == 1 {
        "1 attempt".to_owned()
    } else {
        format!("{number} attempts")
    }
}
