//! Findings for requests that get no success although nothing is down: denials, refused preflight requests, and a
//! backend's redirects and 4xx. Any client can cause these, so they are warnings.

use gateway_api::raw_object::RawKind::{BackendTrafficPolicy, ClientTrafficPolicy, SecurityPolicy};

use super::cause::Cause;
use super::rule::{RuleBackend, ServedRule, Setting};
use super::stages;
use crate::reports::facts::requests::{OutcomeGroup, RequestOutcome};
use crate::reports::findings::{ALL_DENIED, NO_SUCCESS, PREFLIGHT_REFUSED};
use crate::reports::fix::Fix;
use crate::reports::report::Finding;
use crate::reports::words::list;

const RECEIVED_TIMEOUT: &str = "spec.timeout.http.requestReceivedTimeout";
const CLIENT_IP_DETECTION: &str = "spec.clientIPDetection";
const CLIENT_IP_DETECTION_FIX: &str = "only if every client passes a load balancer that sets X-Forwarded-For, set \
    `spec.clientIPDetection.xForwardedFor` in a ClientTrafficPolicy; a client that connects directly can forge the header";

/// The first filter of the rule that sets `field`, such as `urlRewrite`.
pub(crate) fn filter_setting(rule: &ServedRule<'_>, field: &str) -> Option<Setting> {
    let filters = rule.field("filters")?.value.as_array()?.len();
    let mut all = (0..filters).filter_map(|index| rule.field(&format!("filters[{index}].{field}")));
    all.find(|setting| setting.value != 0)
}

/// What the details of a denial say, and the field of the SecurityPolicy that causes it.
const DENIALS: &[(&str, &str, &str)] = &[
    ("Jwt_is_missing", "they have no token", "jwt.providers"),
    (
        "missing_api_key",
        "they have no API key in the places of `extractFrom`",
        "apiKeyAuth.extractFrom",
    ),
    (
        "no_credential_for_basic_auth",
        "they have no user and password",
        "basicAuth",
    ),
    (
        "oauth.missing_credentials",
        "they have no session, and no login completes",
        "oidc",
    ),
    (
        "issuer",
        "the token's issuer isn't the `issuer` of a provider",
        "jwt.providers",
    ),
    (
        "Audiences",
        "the token's audience isn't among the `audiences` of its provider",
        "jwt.providers",
    ),
    ("expired", "the token has expired", "jwt.providers"),
    ("Jwks", "the JWKS has no key for the token", "jwt.providers"),
    (
        "jwt_authn",
        "the token can't be verified with the JWKS",
        "jwt.providers",
    ),
    (
        "rbac",
        "an authorization rule or the default action denies them",
        "authorization",
    ),
    ("ext_authz", "the external authorization service denies them", "extAuth"),
    (
        "api_key",
        "the API key isn't in the policy's Secrets",
        "apiKeyAuth.credentialRefs",
    ),
    (
        "basic_auth",
        "the user or password isn't in the policy's Secret",
        "basicAuth.users",
    ),
    ("csrf", "the origin isn't allowed", "csrf"),
    ("oauth", "the OIDC login fails", "oidc"),
];

/// Why requests are denied, and the setting that denies them.
fn denial(rule: &ServedRule<'_>, cause: Cause, outcome: &RequestOutcome) -> Option<(&'static str, Setting)> {
    if cause == Cause::RateLimited {
        return Some((
            "the rate limit is exceeded",
            rule.setting(BackendTrafficPolicy, "spec.rateLimit")?,
        ));
    }
    if outcome.details.contains("ext_authz")
        && let Some(filter) = filter_setting(rule, "externalAuth")
    {
        let why = match rule.setting(SecurityPolicy, "spec.extAuth") {
            Some(_) => "its external authorization service, or that of its SecurityPolicy, denies them",
            None => "the external authorization service denies them",
        };
        return Some((why, filter));
    }
    let known = DENIALS.iter().filter(|(part, ..)| outcome.details.contains(part));
    // The OIDC filter has many details of its own.
    let oidc = DENIALS.last().filter(|_| !outcome.details.contains("lua"));
    known
        .chain(oidc)
        .find_map(|(_, why, field)| Some((*why, rule.setting(SecurityPolicy, &format!("spec.{field}"))?)))
}

/// The finding for requests that a policy denies; `None` if no policy of the rule is known to.
pub(super) fn denied(rule: &ServedRule<'_>, cause: Cause, outcome: &RequestOutcome) -> Option<Finding> {
    let (why, setting) = denial(rule, cause, outcome)?;
    let Setting { object, path, value } = &setting;
    let mut finding = ALL_DENIED
        .found(object.clone(), format!("{object} denies requests: {why}"))
        .at(path);
    let places = (0..value.as_array().map_or(0, Vec::len))
        .filter_map(|index| rule.setting(SecurityPolicy, &format!("spec.jwt.providers[{index}].extractFrom")));
    if let Some(place) = places
        .into_iter()
        .next()
        .filter(|_| outcome.details.contains("Jwt_is_missing"))
    {
        let cause = format!(
            "{} in {}, and the policy ignores other places",
            finding.cause,
            place.text()
        );
        let fix = Fix::remove(object, &place.path).with("if clients send the token in the Authorization header");
        finding = Finding { cause, ..finding }.at(place.path).fix(fix);
    }
    finding = finding.fix(format!(
        "if that isn't intended, correct `{path}`; `kubectl gateway trace` with a client's headers shows what differs"
    ));
    let text = value.to_string();
    if (text.contains("\"clientCIDRs\"") || text.contains("\"sourceCIDR\""))
        && rule.setting(ClientTrafficPolicy, CLIENT_IP_DETECTION).is_none()
    {
        let used = "that of the connection; X-Forwarded-For is ignored without `clientIPDetection`";
        finding = finding.fact("address", used).fix(CLIENT_IP_DETECTION_FIX);
    }
    Some(finding)
}

/// The finding for preflight requests whose response doesn't allow their origin.
pub(super) fn preflight(rule: &ServedRule<'_>, backend: Option<&RuleBackend<'_>>, outcome: &RequestOutcome) -> Finding {
    let found = |object, why: String| PREFLIGHT_REFUSED.found(object, format!("browsers can't use the Route: {why}"));
    let origins =
        filter_setting(rule, "cors.allowOrigins").or_else(|| rule.setting(SecurityPolicy, "spec.cors.allowOrigins"));
    if let Some(origins) = origins.filter(|_| outcome.details == "cors_response") {
        let why = format!(
            "the origin of their CORS preflight requests isn't among {}",
            origins.text()
        );
        let fix = format!(
            "add the origin to `{}` of {}; its scheme and port must match too",
            origins.path, origins.object
        );
        return found(origins.object, why).at(origins.path).fix(fix);
    }
    if let Some((_, setting)) = denial(rule, Cause::Denied, outcome).filter(|_| outcome.details != "via_upstream") {
        let why = format!(
            "{} denies CORS preflight requests, which never have credentials",
            setting.object
        );
        let fix = format!("add `spec.cors` with the allowed origins to {}", setting.object);
        return found(setting.object, why).at(setting.path).fix(fix);
    }
    let from = backend.map_or_else(String::new, |it| format!(" from {}", it.object));
    found(
        rule.subject(),
        format!("the response to CORS preflight requests{from} doesn't allow their origin"),
    )
    .fix("allow the origin in the application, or add a CORS filter to the rule")
}

/// The finding for requests whose upgrade Envoy refuses.
fn upgrade_refused(rule: &ServedRule<'_>) -> Finding {
    if let Some(Setting { object, path, value: _ }) = rule.setting(BackendTrafficPolicy, "spec.requestBuffer") {
        let remove = Fix::remove(&object, &path).with("or give the WebSocket path its own rule without it");
        return NO_SUCCESS
            .found(object, "`requestBuffer` disables upgrades such as WebSockets")
            .at(path)
            .fix(remove);
    }
    let cause = "clients ask for an upgrade that the rule doesn't allow";
    let fix = "add the clients' `Upgrade` type to `spec.httpUpgrade` of a BackendTrafficPolicy";
    match rule.setting(BackendTrafficPolicy, "spec.httpUpgrade") {
        Some(it) => NO_SUCCESS.found(it.object, cause).at(it.path).fix(fix),
        None => NO_SUCCESS.found(rule.subject(), cause).fix(fix),
    }
}

/// The finding for requests of any other outcome: where they stopped, and what they got.
pub(super) fn no_success(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
) -> Finding {
    let name = backend.map_or_else(|| "the backend".to_owned(), |it| it.object.to_string());
    let status = stages::status(&responses.outcome);
    let found = |cause: String| NO_SUCCESS.found(rule.subject(), cause);
    let finding = match responses.cause() {
        Cause::Redirect => {
            let finding = found(format!("{name} responds with redirects, so clients may loop"));
            let is_plain = rule.context.outcome.translation.xds.values().flat_map(|xds| &xds.http);
            let is_plain = { is_plain }.any(|it| *it.core.name == *rule.listener.ir_name && it.tls.is_none());
            if is_plain && rule.setting(ClientTrafficPolicy, CLIENT_IP_DETECTION).is_none() {
                finding
                    .fact(
                        "scheme",
                        "Envoy sets x-forwarded-proto to http, whatever the client sent",
                    )
                    .fix("if the backend redirects to HTTPS, serve the Route on an HTTPS listener")
                    .fix(CLIENT_IP_DETECTION_FIX)
            } else {
                finding
            }
        }
        Cause::ClientError | Cause::BadRequest => match filter_setting(rule, "urlRewrite") {
            Some(Setting { object, path, value }) => {
                let parts = [("path", "path"), ("hostname", "host")].into_iter();
                let what = list(
                    parts
                        .filter(|(field, _)| value.get(field).is_some())
                        .map(|(_, word)| word),
                    "and",
                );
                let remove = Fix::remove(&object, path.trim_end_matches(".urlRewrite"));
                found(format!(
                    "{name} responds with {status}, and the rule rewrites the {what}"
                ))
                .at(path)
                .fix(remove.with(&format!("if the backend expects the original {what}")))
            }
            None => found(format!("{name} itself responds with {status}")).at(rule.path("backendRefs")),
        },
        Cause::Replaced => match rule.setting(BackendTrafficPolicy, "spec.responseOverride") {
            Some(it) => NO_SUCCESS
                .found(
                    it.object,
                    format!("`responseOverride` replaces the responses of {name}"),
                )
                .at(it.path),
            None => found(format!("Envoy replaces the responses of {name}")),
        },
        Cause::DirectResponse => found("the rule has a direct response with an error status".to_owned()),
        Cause::NoReply => found(format!("{name} closes each WebSocket before it sends anything")),
        Cause::NotUpgraded => found(format!(
            "{name} responds to WebSocket handshakes with {status} instead of 101"
        ))
        .at(rule.path("backendRefs"))
        .fix("route the WebSocket path to a backend that accepts WebSockets"),
        Cause::UpgradeRefused => upgrade_refused(rule),
        Cause::SlowClient => match rule.setting(ClientTrafficPolicy, RECEIVED_TIMEOUT) {
            Some(it) => NO_SUCCESS
                .found(
                    it.object.clone(),
                    format!("clients don't send their whole request within {}", it.text()),
                )
                .at(it.path)
                .fix(format!(
                    "raise `{RECEIVED_TIMEOUT}`, only if your own clients need that"
                )),
            None => found("clients stop sending before their request is complete".to_owned()),
        },
        Cause::Cancelled => found("clients cancel their requests before a response".to_owned()),
        _ => found(format!(
            "requests stop at the {} stage",
            stages::stop(responses).stage.label()
        )),
    };
    finding.fix("if that isn't intended, run `kubectl gateway trace URL --live` with a client's request")
}
