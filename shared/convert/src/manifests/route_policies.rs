//! The SecurityPolicy and the BackendTrafficPolicy of a location, without their targets.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use super::backends;
use super::objects::{Kind, Objects, without_empty};
use crate::annotations::address_lists::AddressRule;
use crate::annotations::basic_auth::{BasicAuth, USERS_KEY};
use crate::annotations::forward_auth::ForwardAuth;
use crate::nginx::servers::{Endpoint, Location, Server};
use crate::summary::Summary;

/// What an authorization service gets besides Host and Authorization. ingress-nginx sends it all headers.
const HEADERS_TO_SERVICE: &str = "cookie accept user-agent x-requested-with x-request-id x-real-ip x-forwarded-for \
    x-forwarded-host x-forwarded-proto x-forwarded-method x-forwarded-uri x-original-url x-original-method \
    x-auth-request-redirect";

/// The fields of the two policies. A policy without fields isn't written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RoutePolicies {
    pub(super) security: Map<String, Value>,
    pub(super) traffic: Map<String, Value>,
}

pub(super) fn for_location<'a>(
    server: &Server<'a>,
    location: &Location<'a>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> RoutePolicies {
    let source = &location.source.ingress.key;
    let settings = &location.source.settings;
    let authenticates = !location.is_acme_challenge();
    let mut security = Map::new();
    let mut traffic = settings.traffic.clone();

    if let Some(authorization) = authorization(&server.addresses(location)) {
        security.insert("authorization".to_owned(), authorization);
    }
    if authenticates && let Some(auth) = &settings.basic_auth {
        security.insert("basicAuth".to_owned(), basic_auth(auth, source, objects));
    }
    if authenticates && let Some(auth) = &settings.forward_auth {
        security.insert("extAuth".to_owned(), ext_auth(auth, source, objects, summary));
        if let Some(sign_in_url) = &auth.sign_in {
            traffic.insert("responseOverride".to_owned(), redirect_to_sign_in(sign_in_url));
        }
    }
    if let Some(cors) = &settings.cors {
        security.insert("cors".to_owned(), cors.clone());
    }
    RoutePolicies { security, traffic }
}

/// The `responseOverride` that turns Envoy's own 401 into a redirect to `url`.
fn redirect_to_sign_in(url: &str) -> Value {
    json!([{
        "match": {"statusCodes": [{"type": "Value", "value": 401}]},
        "source": "Local",
        "response": {"statusCode": 302, "header": {"set": [{"name": "Location", "value": url}]}},
    }])
}

fn authorization(rules: &[AddressRule]) -> Option<Value> {
    let action = |allows| if allows { "Allow" } else { "Deny" };
    let mut listed = Vec::new();
    let mut allows_others = true;
    for AddressRule { allows, ranges } in rules {
        let Some(ranges) = ranges else {
            allows_others = *allows;
            break;
        };
        let ranges: Vec<String> = ranges.iter().map(ToString::to_string).collect();
        listed.push(json!({"action": action(*allows), "principal": {"clientCIDRs": ranges}}));
    }
    if listed.is_empty() && allows_others {
        return None;
    }
    Some(without_empty(
        json!({"defaultAction": action(allows_others), "rules": listed}),
    ))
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

fn ext_auth(auth: &ForwardAuth, source: &ObjectKey, objects: &mut Objects, summary: &mut Summary) -> Value {
    let ForwardAuth {
        service,
        port,
        uses_tls,
        path,
        response_headers,
        sign_in: _,
    } = auth;
    let endpoint = Endpoint {
        service: service.clone(),
        port: *port,
        external_name: None,
    };
    let tls = uses_tls.then(|| json!({"insecureSkipVerify": true}));
    let backend = backends::reference(Kind::SecurityPolicy, source, &endpoint, tls.as_ref(), objects, summary);
    if !response_headers.is_empty() {
        let difference = "extAuth.http.headersToBackend: if the service omits a header, the client's value reaches the backend; \
                          remove these headers with headers.earlyRequestHeaders of the ClientTrafficPolicies";
        summary.on_envoy_gateway.push(difference.to_owned());
    }
    json!({
        "http": without_empty(json!({"backendRefs": [backend], "pathOverride": path, "headersToBackend": response_headers})),
        "headersToExtAuth": HEADERS_TO_SERVICE.split(' ').collect::<Vec<_>>(),
    })
}
