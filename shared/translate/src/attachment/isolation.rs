//! Finds the hostnames that fall through to another listener. Envoy selects among the hostnames of a port's routes, and
//! doesn't know those of its HTTP and TLS listeners.

use std::sync::Arc;

use gateway_api::status;
use gateway_ir::listener::isolation::{UnroutedHostname, UnroutedHostnames};
use gateway_ir::protection::TargetRequirement;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;
use rustc_hash::{FxHashMap, FxHashSet};

use super::hostnames::{ANY, covering_keys, hostname, index_key};
use crate::fleets::fleet::{Fleet, ListenerContext};

/// The names among which Envoy selects: the server names of a port, or its plaintext hosts.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Scope {
    port: u32,
    is_tls: bool,
}

/// The unrouted hostnames of the listeners of `fleet`, whose IR is `xds`.
pub fn unrouted_hostnames(fleet: &Fleet, xds: &Xds) -> UnroutedHostnames {
    let mut scopes: FxHashMap<&str, Scope> = FxHashMap::default();
    let mut tls_scopes: FxHashMap<u32, Scope> = FxHashMap::default();
    let mut served: FxHashMap<Scope, FxHashSet<&str>> = FxHashMap::default();
    for listener in &xds.http {
        let scope = Scope {
            port: listener.core.port,
            is_tls: listener.tls.is_some(),
        };
        scopes.insert(&listener.core.name, scope);
        let names = served.entry(scope).or_default();
        if scope.is_tls {
            tls_scopes.insert(listener.core.external_port, scope);
            names.extend(listener.hostnames.iter().map(String::as_str));
        } else {
            names.extend(listener.routes.iter().map(|route| &*route.hostname));
        }
    }
    for listener in &xds.tcp {
        let scope = Scope {
            port: listener.core.port,
            is_tls: true,
        };
        tls_scopes.insert(listener.core.external_port, scope);
        scopes.insert(&listener.core.name, scope);
        let names = served.entry(scope).or_default();
        for inspector in listener
            .routes
            .iter()
            .filter_map(|route| route.tls.as_ref()?.inspector.as_ref())
        {
            names.extend(inspector.snis.iter().map(String::as_str));
        }
    }

    let mut unrouted = UnroutedHostnames::new();
    for listener in fleet.gateways.iter().flat_map(|gateway| gateway.listeners.iter()) {
        let scope = match u32::try_from(listener.listener.port) {
            Ok(port) if lacks_certificate(listener) => tls_scopes.get(&port),
            _ => scopes.get(&*listener.ir_name),
        };
        if let Some(name) = hostname(listener)
            && let Some(scope) = scope
            && let Some(names) = served.get_mut(scope)
            && has_wildcard_for(names, name)
            && names.insert(name)
        {
            unrouted.entry(scope.port).or_default().push(UnroutedHostname {
                listener: Arc::clone(&listener.ir_name),
                hostname: name.to_owned(),
                is_tls: scope.is_tls,
            });
        }
    }
    unrouted
}

/// Whether `listener` terminates TLS, and isn't served because of a reference. It keeps its hostname in conflicts too.
fn lacks_certificate(listener: &ListenerContext) -> bool {
    !listener.ready
        && !status::is_true(&listener.conditions, "ResolvedRefs")
        && TargetRequirement::TerminatedTls.is_met_by(&listener.listener)
}

/// Removes from each wildcard listener the routes for the hostname of a protected listener that isn't ready. Attachment
/// has done that already, unless only the routes of that listener are protected.
pub(crate) fn withhold_protected_hostnames(xds: &mut Xds) {
    let protected = xds.unready_listeners.iter().filter(|listener| listener.is_protected);
    let withheld: FxHashSet<(u32, &str)> = protected
        .map(|listener| (listener.external_port, index_key(&listener.hostname)))
        .collect();
    if withheld.is_empty() {
        return;
    }
    for listener in &mut xds.http {
        let Some(own) = listener.hostnames.first().filter(|name| name.starts_with('*')) else {
            continue;
        };
        // A more specific hostname has a longer key.
        let is_withheld = |route: &Arc<HttpRoute>| {
            let mut closer = covering_keys(&route.hostname).filter(|key| key.len() > index_key(own).len());
            closer.any(|key| withheld.contains(&(listener.core.external_port, key)))
        };
        if listener.routes.iter().any(is_withheld) {
            listener.routes = listener
                .routes
                .iter()
                .filter(|route| !is_withheld(route))
                .cloned()
                .collect();
        }
    }
}

/// Whether one of `names` is a wildcard that covers `name`.
fn has_wildcard_for(names: &FxHashSet<&str>, name: &str) -> bool {
    let mut rest = name;
    while let Some((_, domain)) = rest.split_once('.') {
        if names.contains(format!("*.{domain}").as_str()) {
            return true;
        }
        rest = domain;
    }
    names.contains(ANY)
}
