//! The policies of a location, without their targets.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use super::forward_auth;
use super::objects::{Kind, Objects};
use crate::annotations::address_lists::AddressRule;
use crate::annotations::basic_auth::{BasicAuth, USERS_KEY};
use crate::annotations::client_certificates::CHAIN_HEADER;
use crate::nginx::servers::{Location, Server};
use crate::summary::Summary;

/// Matches a request whose X-Forwarded-For has a port, or an IPv4 address in IPv6 notation. Envoy reads neither as nginx.
const HAS_UNUSUAL_ADDRESS: &str = "request.headers['x-forwarded-for'].matches('[.][0-9]+:|]|(^|[ ,])[0:]+[fF]{4}:')";

/// Matches a request whose X-Forwarded-For Envoy could not use, so that it takes the peer for the client. The listener
/// writes the peer's address to X-Real-IP.
const HAS_PEER_AS_CLIENT: &str = "'x-original-forwarded-for' in request.headers && \
    request.headers['x-real-ip'] == request.headers['x-envoy-external-address']";

/// The length of a SHA-256 fingerprint in a list: its digits and a comma.
const FINGERPRINT_SIZE: u32 = 65;

/// The fields of each policy. A policy without fields isn't written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RoutePolicies {
    pub(super) security: Map<String, Value>,
    pub(super) extension: Map<String, Value>,
    pub(super) traffic: Map<String, Value>,
}

pub(super) fn for_location<'a>(
    host: &str,
    covers_other_listener: bool,
    server: &Server<'a>,
    location: &Location<'a>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> RoutePolicies {
    let source = &location.source.ingress.key;
    let settings = &location.source.settings;
    let mut policies = RoutePolicies {
        traffic: settings.traffic.clone(),
        ..RoutePolicies::default()
    };

    if location.authenticates() {
        if let Some(auth) = &settings.basic_auth {
            policies
                .security
                .insert("basicAuth".to_owned(), basic_auth(auth, source, objects));
        }
        if let Some(auth) = &settings.forward_auth {
            policies.extension =
                forward_auth::policy(auth, host, server.client_certificates(), source, objects, summary);
        }
    }
    if let Some(cors) = &settings.cors {
        policies.security.insert("cors".to_owned(), cors.clone());
    }

    // A route's policy replaces the Gateway's, so it repeats that one's rule.
    let own_rules = authorization(covers_other_listener.then_some(host), server, location);
    if !policies.security.is_empty() || own_rules != default_authorization() {
        policies.security.insert("authorization".to_owned(), own_rules);
    }
    policies
}

/// The `authorization` that refuses only what nginx refuses everywhere.
pub(super) fn default_authorization() -> Value {
    json!({"defaultAction": "Allow", "rules": [trace_rule()]})
}

fn trace_rule() -> Value {
    json!({"action": "Deny", "operation": {"methods": ["TRACE"]}, "principal": {"clientCIDRs": ["0.0.0.0/0", "::/0"]}})
}

/// `wide_host` is the server's name, if it matches a Host that belongs to another listener.
fn authorization<'a>(wide_host: Option<&str>, server: &Server<'a>, location: &Location<'a>) -> Value {
    let mut rules = vec![trace_rule()];
    if let Some(name) = wide_host {
        // Envoy refuses the Host of another listener only if that one is protected differently. This rule sees to that.
        let headers = json!([{"name": "Host", "values": [if name.is_empty() { "*" } else { name }]}]);
        rules.push(json!({"name": "differs-from-specific-hosts", "action": "Deny", "principal": {"headers": headers}}));
    }
    if let Some(certificates) = server.required_certificates() {
        // The header has one item for the client's certificate, and one for each intermediate.
        let max_size = (certificates.depth + 1) * FINGERPRINT_SIZE;
        let is_too_long = format!("size(request.headers['{CHAIN_HEADER}']) > {max_size}");
        rules.push(json!({"name": "chain-too-long", "action": "Deny", "cel": is_too_long}));
    }
    let addresses = server.addresses(location);
    let trusted = &location.source.controller.client_address.trusted_proxies;
    if !trusted.is_empty() && addresses.iter().any(|rule| rule.ranges.is_some()) {
        let proxies = json!({"clientCIDRs": Vec::from_iter(trusted.iter().map(ToString::to_string))});
        rules.push(json!({"name": "unusual-client-address", "action": "Deny", "cel": HAS_UNUSUAL_ADDRESS}));
        rules.push(
            json!({"name": "unread-client-address", "action": "Deny", "principal": proxies, "cel": HAS_PEER_AS_CLIENT}),
        );
    }

    let action = |allows| if allows { "Allow" } else { "Deny" };
    let mut allows_others = true;
    for AddressRule { allows, ranges } in addresses {
        let Some(ranges) = ranges else {
            allows_others = allows;
            break;
        };
        let ranges: Vec<String> = ranges.iter().map(ToString::to_string).collect();
        rules.push(json!({"action": action(allows), "principal": {"clientCIDRs": ranges}}));
    }
    json!({"defaultAction": action(allows_others), "rules": rules})
}

fn basic_auth(BasicAuth { secret, new_users }: &BasicAuth, source: &ObjectKey, objects: &mut Objects) -> Value {
    let secret = match new_users {
        Some(users) => {
            let data = json!({USERS_KEY: STANDARD.encode(users)});
            let name = objects.add(Kind::Secret, secret, Some(source), data);
            ObjectKey::new(&secret.namespace, &name)
        }
        None => secret.clone(),
    };
    json!({"users": objects.refer(Kind::SecurityPolicy, source, Some(source), "Secret", &secret)})
}
