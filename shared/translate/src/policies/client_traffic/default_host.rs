//! `http10.useDefaultHost` on a listener without a precise hostname: the host is that of the listener's routes, so it
//! is only known once they are assembled.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_ir::listener::client_settings::Http10Settings;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::xds::Xds;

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
    let mut hostnames = listener
        .routes
        .iter()
        .map(|route| &*route.hostname)
        .filter(|name| !name.contains('*'));
    let only = hostnames
        .next()
        .filter(|first| hostnames.all(|other| other == *first))
        .map(str::to_owned);
    if let Some(http1) = &mut listener.http1 {
        http1.http10 = only.map(|host| Http10Settings {
            default_host: Some(host),
            host_from_routes: false,
        });
    }
}

/// `decisions` with an error for each listener of `xds` that got no default host; `None` if all got one.
pub(crate) fn with_faults(decisions: &[PolicyDecision], xds: &Xds) -> Option<Vec<PolicyDecision>> {
    let lacks_it = |name: &&String| xds.http.iter().any(|it| it.core.name == **name && http10(it).is_none());
    decisions
        .iter()
        .flat_map(|decision| &decision.default_host_from_routes)
        .find(lacks_it)?;
    let fault = |listener: &String| {
        let path = FieldPath::field("useDefaultHost")
            .within("http10")
            .within("http1")
            .within("spec");
        let message = format!(
            "listener {listener} needs a hostname without a wildcard, or its routes need exactly one; until then it \
             rejects HTTP/1.0 requests"
        );
        Diagnostic::new(path, INVALID, message)
    };
    let mut decisions = decisions.to_vec();
    for decision in &mut decisions {
        decision
            .faults
            .extend(decision.default_host_from_routes.iter().filter(lacks_it).map(fault));
    }
    Some(decisions)
}
