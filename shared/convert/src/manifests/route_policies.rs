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

pub(super) fn of<'a>(
    server: &Server<'a>,
    location: &Location<'a>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> RoutePolicies {
    let source = &location.source.ingress.key;
    let settings = &location.source.settings;
    let authenticates = !location.is_acme_challenge();
    let forward_auth = settings.forward_auth.as_ref().filter(|_| authenticates);
    let security = [
        ("authorization", authorization(&server.addresses(location))),
        (
            "basicAuth",
            settings
                .basic_auth
                .as_ref()
                .filter(|_| authenticates)
                .map(|it| basic_auth(it, source, objects)),
        ),
        ("extAuth", forward_auth.map(|it| ext_auth(it, source, objects, summary))),
        ("cors", settings.cors.clone()),
    ];
    let mut traffic = settings.traffic.clone();
    if let Some(location) = forward_auth.and_then(|it| it.sign_in.as_ref()) {
        let response = json!({"statusCode": 302, "header": {"set": [{"name": "Location", "value": location}]}});
        let sign_in = json!([{"match": {"statusCodes": [{"type": "Value", "value": 401}]}, "source": "Local", "response": response}]);
        traffic.insert("responseOverride".to_owned(), sign_in);
    }
    let security = security
        .into_iter()
        .filter_map(|(field, value)| Some((field.to_owned(), value?)))
        .collect();
    RoutePolicies { security, traffic }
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
    (!listed.is_empty() || !allows_others)
        .then(|| without_empty(json!({"defaultAction": action(allows_others), "rules": listed})))
}

fn basic_auth(BasicAuth { secret, new_users }: &BasicAuth, source: &ObjectKey, objects: &mut Objects) -> Value {
    let created = new_users.as_ref().map(|users| {
        objects.add(
            Kind::Secret,
            secret,
            Some(source),
            json!({USERS_KEY: STANDARD.encode(users)}),
        )
    });
    let secret = created.map_or_else(|| secret.clone(), |name| ObjectKey::new(&secret.namespace, &name));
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
