//! The problem for a proxy whose own kernel refuses a connection to a backend.

use gateway_evidence::requests::OutcomeGroup;
use gateway_findings::catalogue::{ENVOY_ERROR, NO_SOURCE_PORT};
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;

use crate::traffic::backends::describe_endpoints;

/// The parts of a transport failure reason which show that the proxy gets no socket at all.
const NO_SOCKET: [&str; 3] = [
    "socket_creation_failure",
    "Too_many_open_files",
    "No_buffer_space_available",
];

/// The problem on `route` for `responses` that got no connection. Their backend is not at fault.
pub(in crate::traffic) fn proxy_exhausted(route: ReportedObject, responses: &OutcomeGroup) -> Problem {
    let reason = responses.outcome.reason.replace(' ', "_");
    // The history keeps no reason, and ports run out far more often than files.
    if NO_SOCKET.iter().any(|part| reason.contains(part)) {
        let cause = "the proxy can't open a socket: it has too many open files, or too little socket memory";
        return ENVOY_ERROR
            .problem(route, cause)
            .fix("raise the proxy's limit of open files, add proxies, or limit the clients' connections");
    }

    let endpoints = describe_endpoints(responses);
    let cause = format!("the proxy has no free source port for another connection to {endpoints}");
    let mut problem = NO_SOURCE_PORT.problem(route, cause).fix(
        "let the proxy reuse its connections: use keep-alive or HTTP/2 in the backend, and no low \
         `circuitBreaker.maxRequestsPerConnection`",
    );
    problem =
        problem.fix("widen the sysctl `net.ipv4.ip_local_port_range` of the proxies, or add proxies or endpoints");
    // The kernel reports the same error if it has no source address of the endpoint's family.
    if responses.endpoints.iter().any(|address| address.starts_with('[')) {
        problem = problem.fix("if no request succeeds, check that the proxy has an IPv6 address");
    }
    problem
}
