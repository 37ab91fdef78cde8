//! The finding for a proxy whose own kernel refuses a connection to a backend.

use gateway_evidence::requests::OutcomeGroup;
use gateway_findings::catalogue::{ENVOY_ERROR, NO_SOURCE_PORT};
use gateway_findings::report::{Finding, ReportedObject};
use gateway_findings::words::list;

/// The finding on `route` for `responses` that got no connection. Their backend is not at fault.
pub(in crate::traffic) fn proxy_exhausted(route: ReportedObject, responses: &OutcomeGroup) -> Finding {
    let reason = responses.outcome.reason.replace(' ', "_");
    if !reason.contains("Cannot_assign_requested_address") && !reason.contains("Address_already_in_use") {
        let cause = "the proxy can't open a socket: it has too many open files, or too little socket memory";
        return ENVOY_ERROR
            .found(route, cause)
            .fix("raise the proxy's limit of open files, add proxies, or limit the clients' connections");
    }

    let endpoints = list(&responses.endpoints, "and");
    let cause = format!("the proxy has no free source port for another connection to {endpoints}");
    let mut finding = NO_SOURCE_PORT.found(route, cause).fix(
        "let the proxy reuse its connections: use keep-alive or HTTP/2 in the backend, and no low \
         `circuitBreaker.maxRequestsPerConnection`",
    );
    finding =
        finding.fix("widen the sysctl `net.ipv4.ip_local_port_range` of the proxies, or add proxies or endpoints");
    // The kernel reports the same error if it has no source address of the endpoint's family.
    if responses.endpoints.iter().any(|address| address.starts_with('[')) {
        finding = finding.fix("if no request succeeds, check that the proxy has an IPv6 address");
    }
    finding
}
