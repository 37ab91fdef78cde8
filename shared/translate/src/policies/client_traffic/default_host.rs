//! `http10.useDefaultHost` on a listener without a precise hostname: the host is that of the listener's routes, so it
//! is only known once they are assembled.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_ir::listener::client_settings::Http10Settings;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::xds::Xds;
use rustc_hash::FxHashSet;

use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::attachment::spec::INVALID;

/// Whether the listener's default host has to come from its routes.
pub(super) fn is_from_routes(listener: &HttpListener) -> bool {
    http10(listener).is_some_and(|http10| http10.host_from_routes)
}

fn http10(listener: &HttpListener) -> Option<&Http10Settings> {
    listener.http1.as_ref()?.http10.as_ref()
}

/// Sets the default host to the only hostname without a wildcard among the listener's routes. If there is none or more
/// than one, the listener doesn't accept HTTP/1.0.
pub(crate) fn take_from_routes(listener: &mut HttpListener) {
    if !is_from_routes(listener) {
        return;
    }
    let http10 = only_precise_hostname(listener).map(|host| Http10Settings {
        default_host: Some(host.to_owned()),
        host_from_routes: false,
    });
    if let Some(http1) = &mut listener.http1 {
        http1.http10 = http10;
    }
}

/// The hostname without a wildcard, if the listener's routes have exactly one.
fn only_precise_hostname(listener: &HttpListener) -> Option<&str> {
    let mut hostnames = listener
        .routes
        .iter()
        .map(|route| &*route.hostname)
        .filter(|name| !name.contains('*'));
    let first = hostnames.next()?;
    if hostnames.all(|other| other == first) {
        Some(first)
    } else {
        None
    }
}

/// `decisions` with an error for each listener of `xds` that got no default host; `None` if all got one.
pub(crate) fn with_faults(decisions: &[PolicyDecision], xds: &Xds) -> Option<Vec<PolicyDecision>> {
    if decisions
        .iter()
        .all(|decision| decision.default_host_from_routes.is_empty())
    {
        return None;
    }
    let mut listeners = decisions.iter().flat_map(|decision| &decision.default_host_from_routes);
    let without_host = listeners_without_default_host(xds);
    if !listeners.any(|listener| without_host.contains(listener.as_str())) {
        return None;
    }

    let mut decisions = decisions.to_vec();
    for decision in &mut decisions {
        for listener in &decision.default_host_from_routes {
            if without_host.contains(listener.as_str()) {
                decision.faults.push(missing_host_fault(listener));
            }
        }
    }
    Some(decisions)
}

/// The IR names of the listeners that got no default host from their routes.
fn listeners_without_default_host(xds: &Xds) -> FxHashSet<&str> {
    let without_host = xds.http.iter().filter(|listener| http10(listener).is_none());
    without_host.map(|listener| listener.core.name.as_str()).collect()
}

fn missing_host_fault(listener: &str) -> Diagnostic {
    let path = FieldPath::field("useDefaultHost")
        .within("http10")
        .within("http1")
        .within("spec");
    let message = format!(
        "listener {listener} needs a hostname without a wildcard, or its routes need exactly one; until then it \
         rejects HTTP/1.0 requests"
    );
    Diagnostic::new(path, INVALID, message)
}
