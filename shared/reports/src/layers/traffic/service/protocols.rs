//! Compares what the load balancer sends, according to the Service's annotations, with what a listener expects.

use gateway_evidence::service::{PortTarget, ProxyService};
use gateway_findings::catalogue::LOAD_BALANCER_PROTOCOL;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;

use crate::facts::index::XdsIndex;

/// The problem for the listener at Envoy's TCP port `target`, if the load balancer of `service` doesn't fit it.
pub(super) fn problem(
    subject: &ReportedObject,
    service: &ProxyService,
    index: &XdsIndex,
    target: i64,
    has_tls: bool,
) -> Option<Problem> {
    let mut ports = service.ports.iter();
    let port = ports.find(|port| port.protocol == "TCP" && port.target == PortTarget::Number(target))?;
    let mut sockets = index.sockets.values();
    let accepts_header = sockets.any(|socket| socket.port == target && socket.accepts_proxy_header);

    let (annotation, mismatch, fix) = match (service.proxy_header_at(port), port.tls_termination()) {
        (Some(annotation), _) if !accepts_header => (
            annotation,
            "sends a PROXY protocol header, which the listener doesn't expect",
            "enable `proxyProtocol` in a ClientTrafficPolicy on the Gateway, or remove the annotation",
        ),
        (_, Some(annotation)) if has_tls => (
            annotation,
            "terminates TLS and sends plaintext, but the listener expects TLS",
            "give the listener the protocol HTTP, or remove the annotation",
        ),
        _ => return None,
    };
    let cause = format!(
        "at port {}, the load balancer of Service {} {mismatch}",
        port.port, service.key
    );
    let problem = LOAD_BALANCER_PROTOCOL.problem(subject.clone(), cause);
    Some(problem.fact("annotation", annotation).fix(fix))
}
