//! SecurityPolicies that no client can satisfy: references that lead nowhere, and credentials that can't be sent.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawKind::SecurityPolicy;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::SecurityFeatures;
use serde_json::Value;

use super::paths::{PathLookup, route_for_path, routes_of_host};
use crate::reports::findings::{
    CALLBACK_NOT_ROUTED, ISSUER_WITHOUT_TLS, NO_END_SESSION_ENDPOINT, PREFLIGHT_NOT_ROUTED, UNKNOWN_PROVIDER,
    UNUSABLE_SECRET_VALUE,
};
use crate::reports::fix::{Fix, candidates};
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::traffic::rule::ServedRule;
use crate::reports::words::list;

pub(super) fn findings(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Finding> {
    let Some(security) = rule.ir.security.as_deref() else {
        return Vec::new();
    };
    let mut findings = unknown_providers(rule, security);
    findings.extend(unrouted_oidc_callback(rule, ir_key, security));
    findings.extend(issuer_without_tls(rule, security));
    findings.extend(logout_redirect(rule, security));
    findings.extend(unrouted_preflight(rule, ir_key, security));
    findings.extend(unusable_secret_values(rule, security));
    findings
}

fn unknown_providers(rule: &ServedRule<'_>, security: &SecurityFeatures) -> Vec<Finding> {
    let known: Vec<&str> = security
        .jwt
        .iter()
        .flat_map(|jwt| &jwt.providers)
        .map(|it| it.name.as_str())
        .collect();
    let rules = security.authorization.iter().flat_map(|it| it.rules.iter().enumerate());
    let named = rules.filter_map(|(index, it)| Some((index, it.principal.jwt.as_ref()?.provider.as_str())));
    let finding = |(index, name): (usize, &str)| {
        let setting = rule.setting(
            SecurityPolicy,
            &format!("spec.authorization.rules[{index}].principal.jwt.provider"),
        )?;
        let mut meant = known.clone();
        meant.sort_by_key(|provider| candidates::distance(name, provider));
        let set = |provider: &str| Fix::set(&setting.object, &setting.path, provider);
        let similar = candidates::similar_names(name, known.iter().copied());
        let mut fixes = if similar.is_empty() || known.len() == 1 {
            candidates::one_of(meant.iter().copied().map(set))
        } else {
            meant = similar;
            candidates::for_misspelled(name, meant.iter().copied(), set)
        };
        let mut cause = format!("there is no JWT provider {name}, so the rule never matches");
        if meant.is_empty() {
            fixes.push(UNKNOWN_PROVIDER.fix.into());
        } else {
            cause = format!("{cause}; did you mean {}?", list(meant, "or"));
        }
        Some(
            UNKNOWN_PROVIDER
                .found(setting.object, cause)
                .at(setting.path)
                .fixes(fixes),
        )
    };
    named
        .filter(|(_, name)| !known.contains(name))
        .filter_map(finding)
        .collect()
}

/// The OIDC filter only sees the callback on a route that has it.
fn unrouted_oidc_callback(rule: &ServedRule<'_>, ir_key: &str, security: &SecurityFeatures) -> Option<Finding> {
    let oidc = security.oidc.as_deref()?;
    let host = &*rule.ir.hostname;
    let path = oidc.redirect_path.as_str();
    let named = oidc
        .redirect_url
        .split_once("://")
        .and_then(|(_, rest)| rest.split(['/', ':']).next())?;
    if !named.starts_with('%') && named != host {
        return None;
    }
    let what = match route_for_path(rule.context, ir_key, &rule.listener.ir_name, host, path) {
        PathLookup::None => "no route matches",
        PathLookup::Route(route)
            if route.redirect.is_none() && route.security.as_ref().is_none_or(|it| it.oidc.is_none()) =>
        {
            "a route without this policy matches"
        }
        PathLookup::Route(_) | PathLookup::Unknown => return None,
    };
    let setting = rule
        .setting(SecurityPolicy, "spec.oidc.redirectURL")
        .or_else(|| rule.setting(SecurityPolicy, "spec.oidc"))?;
    let cause =
        format!("logins fail: the provider sends browsers to the callback {path} (`redirectURL`), which {what}");
    let add = crate::reports::fix::append(
        &rule.path("matches"),
        serde_json::json!({"path": {"type": "Exact", "value": path}}),
    );
    let finding = CALLBACK_NOT_ROUTED.found(setting.object, cause).at(setting.path);
    Some(
        finding
            .fix(Fix::patch(&rule.subject(), vec![add]))
            .fix("set `redirectURL` to a path that a Route with this policy matches"),
    )
}

fn issuer_without_tls(rule: &ServedRule<'_>, security: &SecurityFeatures) -> Option<Finding> {
    security.oidc.as_ref()?;
    let setting = rule.setting(SecurityPolicy, "spec.oidc.provider.issuer")?;
    let issuer = setting
        .value
        .as_str()
        .filter(|it| it.to_ascii_lowercase().starts_with("http://"))?;
    let cause = format!("the OIDC issuer {issuer} doesn't use HTTPS");
    Some(
        ISSUER_WITHOUT_TLS
            .found(setting.object, cause)
            .at(setting.path)
            .fix(ISSUER_WITHOUT_TLS.fix),
    )
}

fn logout_redirect(rule: &ServedRule<'_>, security: &SecurityFeatures) -> Option<Finding> {
    let oidc = security
        .oidc
        .as_deref()
        .filter(|it| it.provider.end_session_endpoint.is_none())?;
    oidc.post_logout_redirect.as_ref()?.uri.as_ref()?;
    let setting = rule.setting(SecurityPolicy, "spec.oidc.postLogoutRedirect")?;
    let cause = "`postLogoutRedirect` has no effect: the provider has no `endSessionEndpoint`";
    Some(
        NO_END_SESSION_ENDPOINT
            .found(setting.object, cause)
            .at(setting.path)
            .fix(NO_END_SESSION_ENDPOINT.fix),
    )
}

/// The CORS filter only sees a preflight request on a route that matches it.
fn unrouted_preflight(rule: &ServedRule<'_>, ir_key: &str, security: &SecurityFeatures) -> Option<Finding> {
    security.cors.as_ref()?;
    let method = rule
        .ir
        .header_matches
        .iter()
        .find(|it| it.name == ":method")?
        .exact
        .as_deref()?;
    let own = rule.ir.path_match.as_ref();
    let takes_it = |route: &HttpRoute| {
        let prefix = route.path_match.as_ref().map_or(Some("/"), |it| it.prefix.as_deref());
        let path = own
            .and_then(|it| it.exact.as_deref().or(it.prefix.as_deref()))
            .unwrap_or("/");
        route
            .header_matches
            .iter()
            .all(|it| it.name == ":method" && it.exact.as_deref() == Some("OPTIONS"))
            && (route.path_match.as_ref() == own || prefix.is_some_and(|prefix| path.starts_with(prefix)))
            && (route.cors.is_some() || route.security.as_ref().is_some_and(|it| it.cors.is_some()))
    };
    if routes_of_host(rule.context, ir_key, &rule.listener.ir_name, &rule.ir.hostname)
        .into_iter()
        .any(takes_it)
    {
        return None;
    }
    let setting = rule.setting(SecurityPolicy, "spec.cors")?;
    let matches = rule.field("matches")?;
    let is_it = |it: &&Value| it.get("method").and_then(Value::as_str) == Some(method);
    let written = matches.value.as_array()?.iter().filter(is_it);
    let options = written.map(|it| match it.get("path") {
        Some(path) => serde_json::json!({"path": path, "method": "OPTIONS"}),
        None => serde_json::json!({"method": "OPTIONS"}),
    });
    let operations: Vec<_> = options
        .map(|it| crate::reports::fix::append(&matches.path, it))
        .collect();
    let cause = format!(
        "browsers can't call {} from another origin: its rule {} matches {method} only, so the preflight (OPTIONS) gets no CORS headers",
        rule.subject(),
        rule.index
    );
    let patch = (!operations.is_empty()).then(|| Fix::patch(&rule.subject(), operations));
    Some(
        PREFLIGHT_NOT_ROUTED
            .found(setting.object, cause)
            .at(setting.path)
            .fixes(patch)
            .fix(PREFLIGHT_NOT_ROUTED.fix),
    )
}

/// Why a value can't be matched by what a client or Envoy sends.
fn whitespace_problem(value: &[u8]) -> Option<&'static str> {
    match value {
        [.., b'\n' | b'\r'] => Some("ends with a line break"),
        _ if value.iter().any(u8::is_ascii_control) => Some("contains a line break or another control character"),
        [b' ', ..] | [.., b' '] => Some("begins or ends with a space"),
        _ => None,
    }
}

fn unusable_secret_values(rule: &ServedRule<'_>, security: &SecurityFeatures) -> Vec<Finding> {
    let mut findings = Vec::new();
    let keys = security.api_key_auth.iter().flat_map(|it| &it.credentials);
    if keys
        .into_iter()
        .any(|it| whitespace_problem(it.key.as_slice()).is_some())
        && let Some(all) = rule.setting(SecurityPolicy, "spec.apiKeyAuth.credentialRefs")
    {
        for (index, reference) in all.value.as_array().into_iter().flatten().enumerate() {
            findings.extend(secret_value_finding(
                rule,
                &all.object,
                format!("{}[{index}]", all.path),
                reference,
                None,
            ));
        }
    }
    for oidc in security.oidc.iter() {
        let values = [
            ("clientSecret", "client-secret", oidc.client_secret.as_slice()),
            ("clientIDRef", "client-id", oidc.client_id.as_bytes()),
        ];
        for (field, key, _) in values
            .into_iter()
            .filter(|(.., value)| whitespace_problem(value).is_some())
        {
            let setting = rule.setting(SecurityPolicy, &format!("spec.oidc.{field}"));
            findings
                .extend(setting.and_then(|it| secret_value_finding(rule, &it.object, it.path, &it.value, Some(key))));
        }
    }
    findings
}

/// The finding for the first flawed value of the Secret that `reference` names, or for its value `only`.
fn secret_value_finding(
    rule: &ServedRule<'_>,
    policy: &ReportedObject,
    path: String,
    reference: &Value,
    only: Option<&str>,
) -> Option<Finding> {
    let text = |field: &str| reference.get(field).and_then(Value::as_str);
    let key = ObjectKey::new(text("namespace").unwrap_or(&policy.namespace), text("name")?);
    let secret = rule.context.outcome.resources.secrets().get(&key)?;
    let mut names = secret
        .data
        .keys()
        .chain(secret.string_data.keys())
        .filter(|name| only.is_none_or(|only| only == *name));
    let (name, flaw) = names.find_map(|name| Some((name, whitespace_problem(secret.value(name)?)?)))?;
    let cause = format!("the value `{name}` of Secret {key} {flaw}, so authentication with it fails");
    Some(
        UNUSABLE_SECRET_VALUE
            .found(policy.clone(), cause)
            .at(path)
            .fix(UNUSABLE_SECRET_VALUE.fix),
    )
}
