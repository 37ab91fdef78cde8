//! Evaluates authorization rules for a request. A condition is `None` if its result can't be known.

use std::collections::HashMap;
use std::net::IpAddr;

use envoy_types::pb::envoy::config::core::v3::CidrRange;
use envoy_types::pb::google::protobuf::UInt32Value;
use gateway_api::gateway_api::http_route::PathMatchType;
use gateway_api::security_policy::authorization::{AuthorizationAction, JwtClaim, JwtPrincipal, PathMatch};
use gateway_ir::security::authorization::{Authorization, AuthorizationRule, Principal};
use serde_json::Value;

use super::effect::FilterEffect;
use super::token::strings;
use crate::reports::words::list;
use crate::trace::client::cidr_contains;
use crate::trace::report::FilterStep;
use crate::trace::request::Request;
use crate::trace::string_match::regex_matches;

/// How many differences from rules that allow are listed.
const MAX_DIFFERENCES: usize = 5;

/// What the rules see of a request.
pub(super) struct AuthorizationInput<'a> {
    pub(super) request: &'a Request,
    pub(super) client: Option<IpAddr>,
    /// The claims of its token, by provider.
    pub(super) claims: &'a HashMap<String, Value>,
    /// Whether an earlier filter may have changed its headers.
    pub(super) is_changed: bool,
}

/// What `authorization` does with a request. `rejects` says what happens to clients that it doesn't allow.
pub(super) fn effect(
    authorization: Option<&Authorization>,
    input: &AuthorizationInput<'_>,
    rejects: &str,
) -> FilterEffect {
    let by = |rule: Option<usize>| {
        rule.map_or_else(
            || "`authorization.defaultAction`".to_owned(),
            |index| format!("`authorization.rules[{index}]`"),
        )
    };
    let rules = authorization.map(|it| it.rules.as_slice()).unwrap_or_default();
    let has_addresses = rules.iter().any(|it| !it.principal.client_cidrs.is_empty());
    match authorization.and_then(|it| decision(it, input)) {
        Some((AuthorizationAction::Allow, rule)) => {
            FilterEffect::certain(format!("allows the request by {}", by(rule)))
        }
        Some((AuthorizationAction::Deny, rule)) => {
            let earlier = rules.iter().take(rule.unwrap_or(usize::MAX)).enumerate();
            let allowing = earlier.filter(|(_, rule)| rule.action == AuthorizationAction::Allow);
            let details = allowing.flat_map(|(index, rule)| {
                differences(rule, input)
                    .into_iter()
                    .map(move |it| format!("{} needs {it}", by(Some(index))))
            });
            FilterEffect {
                details: details.take(MAX_DIFFERENCES).collect(),
                hint: forwarded_client(rules, input),
                ..FilterEffect::local_reply(403, format!("denies the request by {}", by(rule)))
            }
        }
        None if has_addresses && input.client.is_none() => FilterEffect::unsure(format!(
            "allows only some client addresses, and {rejects} others (set one with --client)"
        )),
        None => FilterEffect::unsure(format!("allows only some clients, and {rejects} others")),
    }
}

/// What the rules of a TCP, TLS or UDP route do with the client of `request`, and whether they deny it.
pub(in crate::trace) fn of_connection(authorization: &Authorization, request: &Request) -> (FilterStep, bool) {
    let input = AuthorizationInput {
        request,
        client: request.from,
        claims: &HashMap::new(),
        is_changed: false,
    };
    let FilterEffect {
        does,
        unsure,
        local_reply,
        details,
        ..
    } = effect(Some(authorization), &input, "rejects");
    (
        FilterStep {
            filter: "envoy.filters.network.rbac".to_owned(),
            does,
            unsure,
            policy: None,
            details,
        },
        local_reply.is_some(),
    )
}

/// The fix if rules check the client's address, and that isn't taken from the request's `X-Forwarded-For`.
fn forwarded_client(rules: &[AuthorizationRule], input: &AuthorizationInput<'_>) -> Option<String> {
    let header = input.request.header("x-forwarded-for")?;
    let forwarded = header
        .split(',')
        .filter_map(|address| address.trim().parse::<IpAddr>().ok());
    let mut others = forwarded.filter(|address| Some(*address) != input.client);
    let allowing = || rules.iter().filter(|rule| rule.action == AuthorizationAction::Allow);
    others.any(|address| allowing().any(|rule| has_address(&rule.principal, address))).then(|| {
        "allow the address of the connection in `clientCIDRs`, if it is the client's. Only if every client passes a load \
         balancer that sets X-Forwarded-For, set `clientIPDetection.xForwardedFor.numTrustedHops` in a \
         ClientTrafficPolicy; a client that connects directly can forge the header"
            .to_owned()
    })
}

/// What `rule` needs and the request lacks. The values of headers may be secrets, and are left out.
fn differences(rule: &AuthorizationRule, input: &AuthorizationInput<'_>) -> Vec<String> {
    let AuthorizationInput {
        request,
        client,
        claims,
        ..
    } = input;
    let principal = &rule.principal;
    let has = |found: &[&str]| {
        if found.is_empty() {
            "none".to_owned()
        } else {
            list(found, "and")
        }
    };
    let mut found = Vec::new();
    if let Some(operation) = &rule.operation {
        let methods = || operation.methods.iter().map(|it| it.as_str());
        if !operation.methods.is_empty() && !methods().any(|it| it.eq_ignore_ascii_case(&request.method)) {
            found.push(format!("the method {}", list(methods(), "or")));
        }
        if operation
            .path
            .as_ref()
            .is_some_and(|path| path_matches(path, request) == Some(false))
        {
            found.push("another path".to_owned());
        }
    }
    if let Some(client) = client.filter(|it| !principal.client_cidrs.is_empty() && !has_address(principal, *it)) {
        let ranges = list(principal.client_cidrs.iter().map(|it| &it.cidr), "or");
        found.push(format!("a client in {ranges}, and the client is {client}"));
    }
    if let Some((jwt, token)) = principal
        .jwt
        .as_ref()
        .and_then(|jwt| Some((jwt, claims.get(&jwt.provider)?)))
    {
        let granted = scopes(token);
        let missing = jwt.scopes.iter().filter(|scope| !granted.contains(&scope.as_str()));
        found.extend(missing.map(|scope| format!("the scope {scope}, and the token has {}", has(&granted))));
        found.extend(jwt.claims.iter().filter(|claim| !has_claim(token, claim)).map(|claim| {
            let name = &claim.name;
            let values = list(&claim.values, "or");
            format!(
                "the claim {name} to be {values}, and the token has {}",
                has(&values_of(token, name))
            )
        }));
    }
    let headers = principal.headers.iter();
    let differing = headers.filter(|it| !request.header(&it.name).is_some_and(|value| it.values.contains(&value)));
    found.extend(
        differing
            .filter(|_| !input.is_changed)
            .map(|it| format!("the header {} with one of its values", it.name)),
    );
    found
}

fn has_address(principal: &Principal, address: IpAddr) -> bool {
    let mut ranges = principal.client_cidrs.iter().filter_map(|it| {
        Some(CidrRange {
            address_prefix: it.network()?.to_string(),
            prefix_len: Some(UInt32Value { value: it.mask_len }),
        })
    });
    ranges.any(|range| cidr_contains(&range, address))
}

/// The action for a request, and the index of the rule that decides; `None` if the action can't be known.
pub(super) fn decision(
    authorization: &Authorization,
    input: &AuthorizationInput<'_>,
) -> Option<(AuthorizationAction, Option<usize>)> {
    let mut possible = Vec::new();
    let mut decides = (authorization.default_action, None);
    for (index, rule) in authorization.rules.iter().enumerate() {
        match matches(rule, input) {
            Some(false) => {}
            None => possible.push(rule.action),
            Some(true) => {
                decides = (rule.action, Some(index));
                break;
            }
        }
    }
    possible.iter().all(|action| *action == decides.0).then_some(decides)
}

fn matches(rule: &AuthorizationRule, input: &AuthorizationInput<'_>) -> Option<bool> {
    let AuthorizationRule {
        name: _,
        action: _,
        operation,
        principal,
        cel,
    } = rule;
    let Principal {
        client_cidrs,
        jwt,
        headers,
        client_ip_geo_locations,
    } = principal;
    let request = input.request;
    let mut all = Vec::new();
    if let Some(operation) = operation {
        let methods = &operation.methods;
        all.push(Some(
            methods.is_empty()
                || methods
                    .iter()
                    .any(|it| it.as_str().eq_ignore_ascii_case(&request.method)),
        ));
        all.extend(operation.path.as_ref().map(|path| path_matches(path, request)));
    }
    if !client_cidrs.is_empty() {
        all.push(input.client.map(|client| has_address(principal, client)));
    }
    all.extend(
        jwt.as_ref()
            .map(|jwt| input.claims.get(&jwt.provider).map(|claims| token_matches(jwt, claims))),
    );
    all.extend(headers.iter().map(|header| {
        let is_known = !input.is_changed && !request.hidden.contains(&header.name.to_ascii_lowercase());
        is_known.then(|| {
            request
                .header(&header.name)
                .is_some_and(|value| header.values.contains(&value))
        })
    }));
    all.extend((cel.is_some() || !client_ip_geo_locations.is_empty()).then_some(None));
    if all.contains(&Some(false)) {
        Some(false)
    } else {
        all.into_iter().collect::<Option<Vec<_>>>().map(|_| true)
    }
}

fn path_matches(PathMatch { r#type, value, invert }: &PathMatch, request: &Request) -> Option<bool> {
    let path = request.bare_path();
    let fits = match r#type {
        None | Some(PathMatchType::PathPrefix) => path
            .strip_prefix(value.trim_end_matches('/'))
            .is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', ';'])),
        Some(PathMatchType::Exact) => path.split(';').next() == Some(value),
        Some(PathMatchType::RegularExpression) => regex_matches(value, &request.path)?,
        Some(PathMatchType::Other(_)) => return None,
    };
    Some(fits != invert.unwrap_or_default())
}

fn token_matches(jwt: &JwtPrincipal, token: &Value) -> bool {
    let granted = scopes(token);
    jwt.scopes.iter().all(|scope| granted.contains(&scope.as_str())) && jwt.claims.iter().all(|it| has_claim(token, it))
}

fn scopes(token: &Value) -> Vec<&str> {
    ["scope", "scp"]
        .iter()
        .flat_map(|name| strings(token.get(name)))
        .flat_map(|it| it.split(' '))
        .collect()
}

fn has_claim(token: &Value, claim: &JwtClaim) -> bool {
    values_of(token, &claim.name)
        .iter()
        .any(|value| claim.values.iter().any(|it| it == value))
}

/// The values of the claim `name`, which may be a path.
fn values_of<'t>(token: &'t Value, name: &str) -> Vec<&'t str> {
    strings(
        name.split('.')
            .try_fold(token, |value, step| value.get(step))
            .or_else(|| token.get(name)),
    )
}
