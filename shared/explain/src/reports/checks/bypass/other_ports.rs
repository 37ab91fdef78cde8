//! A protected host and path that another port serves without credentials. Gateway API keeps ports independent.

use std::collections::BTreeSet;

use gateway_ir::listener::http::HttpListener;

use crate::reports::findings::OPEN_ON_ANOTHER_PORT;
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

/// The finding for `rule` at the listener `own`. `is_open` says whether a listener's routes for a hostname let the rule's
/// requests in, and gives `None` if it has no such routes.
pub(super) fn finding(
    rule: &ServedRule<'_>,
    own: &HttpListener,
    listeners: &[HttpListener],
    is_open: impl Fn(&HttpListener, &str) -> Option<bool>,
) -> Option<Finding> {
    let ports: BTreeSet<u32> = listeners.iter().map(|listener| listener.core.external_port).collect();
    let domains = matching_domains(&rule.ir.hostname);
    for port in ports.into_iter().filter(|port| *port != own.core.external_port) {
        let mut of_port: Vec<&HttpListener> = Vec::new();
        for listener in listeners.iter().filter(|listener| listener.core.external_port == port) {
            if listener.hostnames.iter().any(|name| domains.contains(name)) {
                of_port.push(listener);
            }
        }
        let is_open_for = |domain: &String| of_port.iter().find_map(|listener| is_open(listener, domain));
        if domains.iter().find_map(is_open_for) == Some(true) {
            let cause = format!(
                "rule {} requires credentials on port {}, but port {port} sends the same host and path to its backend \
                 without them",
                rule.index, own.core.external_port
            );
            let finding = OPEN_ON_ANOTHER_PORT
                .found(rule.subject(), cause)
                .fix(OPEN_ON_ANOTHER_PORT.fix);
            return Some(finding.at(format!("spec.rules[{}]", rule.index)));
        }
    }
    None
}

/// The domains of virtual hosts that match `hostname`, in Envoy's order of precedence.
fn matching_domains(hostname: &str) -> Vec<String> {
    let mut domains = vec![hostname.to_owned()];
    let mut rest = hostname;
    while let Some((_, suffix)) = rest.split_once('.') {
        domains.push(format!("*.{suffix}"));
        rest = suffix;
    }
    domains.push("*".to_owned());
    domains
}
