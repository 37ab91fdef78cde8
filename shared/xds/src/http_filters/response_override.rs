//! Response overrides: one filter for each policy, disabled until one of the policy's routes enables it.
//!
//! Envoy's replacement has none of the original headers, and can't read them. So another filter first copies those that
//! the client needs into dynamic metadata.

use std::ops::RangeInclusive;

use gateway_api::backend_traffic_policy::response_override::ResponseOverrideSource;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::custom_response::CustomResponse;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::redirect::Redirect;
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::traffic::response_override::{
    CustomResponseMatch, ResponseOverride, ResponseOverrideRule, StatusCodeMatch, StatusCodeRange,
};

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::http_filters::precedes;
use crate::listener::header_mutation;
use crate::listener::late_headers::{LateHeaders, has_name_of};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::cel::{CelMatcher, HttpAttributesCelMatchInput};
use crate::message::encode::pack;
use crate::message::pb::cel::constant::ConstantKind;
use crate::message::pb::cel::expr::{Call, ExprKind, Ident, Select};
use crate::message::pb::cel::{Constant, Expr, ParsedExpr};
use crate::message::pb::cncf::r#type::matcher::v3::matcher::matcher_list::{FieldMatcher, Predicate, predicate};
use crate::message::pb::cncf::r#type::matcher::v3::string_matcher::MatchPattern;
use crate::message::pb::cncf::r#type::matcher::v3::{Matcher, StringMatcher, matcher};
use crate::message::pb::cncf::r#type::v3::CelExpression;
use crate::message::pb::core::header_value_option::HeaderAppendAction;
use crate::message::pb::core::substitution_format_string::Format;
use crate::message::pb::core::{HeaderValue, HeaderValueOption, SubstitutionFormatString};
use crate::message::pb::extensions::filters::http::custom_response::v3::CustomResponse as Filter;
use crate::message::pb::extensions::filters::http::header_to_metadata::v3::Config as HeaderToMetadata;
use crate::message::pb::extensions::filters::http::header_to_metadata::v3::config::{KeyValuePair, Rule as CopyRule};
use crate::message::pb::extensions::http::custom_response::local_response_policy::v3::LocalResponsePolicy;
use crate::message::pb::extensions::http::custom_response::redirect_policy::v3::RedirectPolicy;
use crate::message::pb::extensions::http::custom_response::redirect_policy::v3::redirect_policy::RedirectActionSpecifier;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::matcher::{
    HttpRequestHeaderMatchInput, HttpResponseHeaderMatchInput, HttpResponseLocalReplyMatchInput,
    HttpResponseStatusCodeMatchInput,
};
use crate::message::pb::route::{RedirectAction, Route, redirect_action};
use crate::message::pb::wkt::Any;
use crate::message::predicate::{action, all_of, any_of, extension, regex_pattern, single};
use crate::message::values::{inline_bytes, uint32};
use crate::problem::BuildError;
use crate::route::headers::added_headers;
use crate::telemetry::request_log::{REPLACED_FORMAT, REPLACED_HEADER};

/// The default status of a redirect.
const FOUND: u32 = 302;

/// The headers that every replacement keeps.
const KEPT_HEADERS: [&str; 8] = [
    "access-control-allow-credentials",
    "access-control-allow-origin",
    "access-control-expose-headers",
    "retry-after",
    "vary",
    "x-ratelimit-limit",
    "x-ratelimit-remaining",
    "x-ratelimit-reset",
];
/// The headers that a replacement keeps if it can have one of these statuses. A 404 that hides a 401 has no challenge.
const HEADERS_OF_STATUSES: [(&str, RangeInclusive<u16>); 4] = [
    ("allow", 405..=405),
    ("location", 300..=308),
    ("proxy-authenticate", 407..=407),
    ("www-authenticate", 400..=403),
];
/// The namespace of dynamic metadata that has the copied headers.
const NAMESPACE: &str = "replaced_response";
/// Dynamic metadata is lost when Envoy follows a redirect, so request headers with this prefix carry the values.
const CARRIER_PREFIX: &str = "x-replaced-response-";
/// A filter without rules, for all routes. Envoy sets the status and headers of a fetched page only if the page's own
/// route runs a filter of this kind.
const FETCHED_PAGE_FILTER: &str = "envoy.filters.http.custom_response/fetched_page";

pub(super) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    validate,
    effect: "replaces the response if its status matches `responseOverride`",
    ..HttpFilterKind::new("envoy.filters.http.custom_response", chain)
};

/// Copies the headers. Responses pass the filters in reverse order, so it comes after the overrides.
pub(super) const KEPT: HttpFilterKind =
    HttpFilterKind::new("envoy.filters.http.custom_response/kept_headers", copying_chain);

/// The listener's late headers, as an override meets them.
#[derive(Clone, Copy)]
struct LateWrites<'a> {
    headers: &'a LateHeaders,
    /// Whether a response gets them before its headers are copied. Only `filterOrder` can prevent that.
    are_in_copies: bool,
}

fn chain(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let used = chained.routes.iter().filter_map(|route| overridden(route));
    let distinct = kind::first_by_name(used, |policy| &policy.name);
    let late = LateWrites {
        headers: &LateHeaders::from_listener(chained.listener)?,
        are_in_copies: precedes(&KEPT, &header_mutation::KIND, source.filter_order),
    };
    // Routes whose override config can't be built are closed.
    let mut filters: Vec<HttpFilter> = distinct.iter().filter_map(|policy| filter(policy, late).ok()).collect();

    let mut rules = distinct.iter().flat_map(|policy| &policy.rules);
    if rules.any(|rule| rule.redirect.is_some()) {
        filters.push(kind::filter(FETCHED_PAGE_FILTER, &Filter::default()));
    }
    Ok(filters)
}

fn copying_chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let is_needed = chained.routes.iter().any(|route| overridden(route).is_some());
    if !is_needed {
        return Ok(Vec::new());
    }
    let names = KEPT_HEADERS
        .into_iter()
        .chain(HEADERS_OF_STATUSES.map(|(name, _)| name));
    let config = HeaderToMetadata {
        response_rules: names.map(copy_rule).collect(),
        ..HeaderToMetadata::default()
    };
    Ok(vec![kind::disabled(KEPT.name, &config)])
}

fn copy_rule(name: &str) -> CopyRule {
    CopyRule {
        header: name.to_owned(),
        on_header_present: Some(KeyValuePair {
            metadata_namespace: NAMESPACE.to_owned(),
            key: name.to_owned(),
            ..KeyValuePair::default()
        }),
        ..CopyRule::default()
    }
}

/// The format string for the copy of the header `name`. It is empty if the response had no such header.
fn copied_value(name: &str) -> String {
    format!("%DYNAMIC_METADATA({NAMESPACE}:{name})%")
}

fn route(route: &mut Route, source: &HttpRoute, listener: &HttpListener) {
    let Some(policy) = overridden(source) else { return };
    // Envoy adds the route's headers to a replaced response too, and no filter removes them there.
    if let Ok(late) = LateHeaders::from_listener(listener) {
        late.drop_removed(&mut route.response_headers_to_add);
    }
    kind::enable(route, filter_name(policy));
    kind::enable(route, KEPT.name.to_owned());
}

/// Checks that the filter config of the route's response override can be built.
fn validate(source: &HttpRoute, _: &HttpListener) -> Result<(), BuildError> {
    if let Some(policy) = overridden(source) {
        let late = LateWrites {
            headers: &LateHeaders::default(),
            are_in_copies: true,
        };
        filter(policy, late)?;
    }
    Ok(())
}

fn overridden(source: &HttpRoute) -> Option<&ResponseOverride> {
    source.traffic.as_ref()?.response_override.as_deref()
}

fn filter_name(source: &ResponseOverride) -> String {
    format!("{}/{}", KIND.name, source.name)
}

fn filter(source: &ResponseOverride, late: LateWrites<'_>) -> Result<HttpFilter, BuildError> {
    let matchers = source
        .rules
        .iter()
        .map(|rule| rule_matcher(rule, late))
        .collect::<Result<_, _>>()?;
    let config = Filter {
        custom_response_matcher: Some(Matcher {
            matcher_type: Some(matcher::MatcherType::MatcherList(matcher::MatcherList { matchers })),
            ..Matcher::default()
        }),
    };
    Ok(kind::disabled(&filter_name(source), &config))
}

fn rule_matcher(source: &ResponseOverrideRule, late: LateWrites<'_>) -> Result<FieldMatcher, BuildError> {
    let ResponseOverrideRule {
        name,
        r#match,
        response,
        redirect,
        source: origin,
    } = source;
    let mut conditions = match_conditions(r#match)?;
    match origin {
        Some(ResponseOverrideSource::Local) => conditions.push(is_local_reply(true)),
        Some(ResponseOverrideSource::Backend) => conditions.push(is_local_reply(false)),
        Some(ResponseOverrideSource::All) | None => {}
    }

    let policy = match (redirect, response) {
        (Some(redirect), _) => pack(&redirect_policy(redirect)),
        (None, Some(response)) => pack(&with_other_headers(response_policy(response)?, r#match, late)),
        (None, None) => pack(&with_other_headers(LocalResponsePolicy::default(), r#match, late)),
    };
    Ok(FieldMatcher {
        predicate: all_of(conditions),
        on_match: Some(action(name, policy)),
    })
}

/// The conditions on the status and on headers. A rule must have at least one.
fn match_conditions(source: &CustomResponseMatch) -> Result<Vec<Predicate>, BuildError> {
    let CustomResponseMatch {
        status_codes,
        response_headers,
        request_headers,
    } = source;
    let statuses = status_codes.iter().map(status).collect();
    let response_headers = response_headers.iter().map(response_header).collect::<Result<_, _>>()?;
    let request_headers = request_headers.iter().map(request_header).collect::<Result<_, _>>()?;

    let mut conditions = Vec::new();
    if let Some(any_status) = any_of(statuses) {
        conditions.push(any_status);
    }
    if let Some(all_headers) = all_of(response_headers) {
        conditions.push(all_headers);
    }
    if let Some(all_headers) = all_of(request_headers) {
        conditions.push(all_headers);
    }

    if conditions.is_empty() {
        return Err(BuildError::new(
            "traffic.responseOverride",
            "a rule must match a status code or a header",
        ));
    }
    Ok(conditions)
}

/// Matches the responses that Envoy made itself, or else those that it didn't.
fn is_local_reply(expected: bool) -> Predicate {
    let input = pack(&HttpResponseLocalReplyMatchInput {});
    let pattern = MatchPattern::Exact(expected.to_string());
    matches("http-response-local-reply-match-input", input, pattern)
}

fn matches(name: &str, input: Any, pattern: MatchPattern) -> Predicate {
    let value = StringMatcher {
        match_pattern: Some(pattern),
        ..StringMatcher::default()
    };
    single(name, input, predicate::single_predicate::Matcher::ValueMatch(value))
}

fn status(source: &StatusCodeMatch) -> Predicate {
    let StatusCodeMatch { value, range } = source;
    if let Some(range) = range {
        let attributes = pack(&HttpAttributesCelMatchInput {});
        let within = extension("cel-matcher", pack(&status_within(range)));
        return single(
            "http-attributes-cel-match-input",
            attributes,
            predicate::single_predicate::Matcher::CustomMatch(within),
        );
    }
    let code = pack(&HttpResponseStatusCodeMatchInput {});
    matches(
        "http-response-status-code-match-input",
        code,
        MatchPattern::Exact(value.unwrap_or_default().to_string()),
    )
}

/// `response.code >= start && response.code <= end`; node IDs are numbered as a CEL parser would.
fn status_within(range: &StatusCodeRange) -> CelMatcher {
    let at_least_start = cel_call(3, "_>=_", vec![cel_response_code(1), cel_number(4, range.start)]);
    let at_most_end = cel_call(7, "_<=_", vec![cel_response_code(5), cel_number(8, range.end)]);
    let parsed = ParsedExpr {
        expr: Some(cel_call(9, "_&&_", vec![at_least_start, at_most_end])),
        ..ParsedExpr::default()
    };
    CelMatcher {
        expr_match: Some(CelExpression {
            cel_expr_parsed: Some(parsed),
            ..CelExpression::default()
        }),
    }
}

fn cel_call(id: i64, function: &str, args: Vec<Expr>) -> Expr {
    let call = Call {
        function: function.to_owned(),
        args,
        ..Call::default()
    };
    cel_node(id, ExprKind::CallExpr(Box::new(call)))
}

/// `response.code`, which has two nodes: `first_id` and the next one.
fn cel_response_code(first_id: i64) -> Expr {
    let response = Ident {
        name: "response".to_owned(),
    };
    let select = Select {
        operand: Some(Box::new(cel_node(first_id, ExprKind::IdentExpr(response)))),
        field: "code".to_owned(),
        ..Select::default()
    };
    cel_node(first_id + 1, ExprKind::SelectExpr(Box::new(select)))
}

fn cel_number(id: i64, value: u16) -> Expr {
    let constant_kind = Some(ConstantKind::Int64Value(value.into()));
    cel_node(id, ExprKind::ConstExpr(Constant { constant_kind }))
}

const fn cel_node(id: i64, kind: ExprKind) -> Expr {
    Expr {
        id,
        expr_kind: Some(kind),
    }
}

fn response_header(source: &StringMatch) -> Result<Predicate, BuildError> {
    let input = pack(&HttpResponseHeaderMatchInput {
        header_name: source.name.clone(),
    });
    Ok(matches("http-response-header-match-input", input, pattern(source)?))
}

fn request_header(source: &StringMatch) -> Result<Predicate, BuildError> {
    let input = pack(&HttpRequestHeaderMatchInput {
        header_name: source.name.clone(),
    });
    Ok(matches("http-request-header-match-input", input, pattern(source)?))
}

fn pattern(source: &StringMatch) -> Result<MatchPattern, BuildError> {
    let StringMatch {
        name,
        exact,
        prefix,
        suffix,
        safe_regex,
        distinct: _,
        invert: _,
    } = source;
    if let Some(exact) = exact {
        Ok(MatchPattern::Exact(exact.clone()))
    } else if let Some(prefix) = prefix {
        Ok(MatchPattern::Prefix(prefix.clone()))
    } else if let Some(suffix) = suffix {
        Ok(MatchPattern::Suffix(suffix.clone()))
    } else if let Some(regex) = safe_regex {
        Ok(regex_pattern(regex.as_str().to_owned()))
    } else {
        let message = format!("the match on header {name} has no value");
        Err(BuildError::new("traffic.responseOverride", message))
    }
}

fn redirect_policy(source: &Redirect) -> RedirectPolicy {
    let Redirect {
        scheme,
        hostname,
        path,
        port,
        status_code,
    } = source;
    let path = path.as_ref().and_then(|path| path.full_replace.clone());
    let mut request_headers_to_add = Vec::new();
    let mut response_headers_to_add = Vec::new();
    for name in KEPT_HEADERS {
        let carrier = format!("{CARRIER_PREFIX}{name}");
        request_headers_to_add.push(HeaderValueOption {
            // Otherwise a value that the client sent would stay.
            keep_empty_value: true,
            ..header(&carrier, copied_value(name), HeaderAppendAction::OverwriteIfExistsOrAdd)
        });
        response_headers_to_add.push(header(
            name,
            format!("%REQ({carrier})%"),
            HeaderAppendAction::AddIfAbsent,
        ));
    }
    request_headers_to_add.push(header(
        REPLACED_HEADER,
        REPLACED_FORMAT.to_owned(),
        HeaderAppendAction::OverwriteIfExistsOrAdd,
    ));

    RedirectPolicy {
        status_code: Some(uint32(status_code.map_or(FOUND, i32::unsigned_abs))),
        request_headers_to_add,
        response_headers_to_add,
        redirect_action_specifier: Some(RedirectActionSpecifier::RedirectAction(RedirectAction {
            host_redirect: hostname.clone().unwrap_or_default(),
            port_redirect: port.unwrap_or_default(),
            scheme_rewrite_specifier: scheme
                .clone()
                .map(redirect_action::SchemeRewriteSpecifier::SchemeRedirect),
            path_rewrite_specifier: path.map(redirect_action::PathRewriteSpecifier::PathRedirect),
            ..RedirectAction::default()
        })),
        ..RedirectPolicy::default()
    }
}

/// Adds the kept headers that `policy` doesn't write itself, and the listener's late headers.
///
/// Envoy decides all writes of the list before it applies one, so no write can depend on an earlier one.
fn with_other_headers(
    mut policy: LocalResponsePolicy,
    replaced: &CustomResponseMatch,
    late: LateWrites<'_>,
) -> LocalResponsePolicy {
    let own = &mut policy.response_headers_to_add;
    late.headers.drop_removed(own);

    let mut kept = kept_headers(replaced, policy.status_code.map(|status| status.value));
    late.headers.drop_removed(&mut kept);
    kept.retain(|copy| !has_name_of(own, copy));

    let mut appended = late.headers.appended(own);
    if late.are_in_copies {
        appended.retain(|write| !has_name_of(&kept, write));
    }
    own.extend(kept);
    own.extend(appended);
    policy
}

/// The headers that a response keeps from the `replaced` one. Without a `new_status`, it also keeps the status.
fn kept_headers(replaced: &CustomResponseMatch, new_status: Option<u32>) -> Vec<HeaderValueOption> {
    let can_have = |status: u16| match new_status {
        Some(new_status) => new_status == u32::from(status),
        None => replaced.includes_status(status),
    };
    let mut names = KEPT_HEADERS.to_vec();
    for (name, mut statuses) in HEADERS_OF_STATUSES {
        if statuses.any(can_have) {
            names.push(name);
        }
    }
    names
        .into_iter()
        .map(|name| header(name, copied_value(name), HeaderAppendAction::OverwriteIfExistsOrAdd))
        .collect()
}

fn response_policy(source: &CustomResponse) -> Result<LocalResponsePolicy, BuildError> {
    let CustomResponse {
        content_type,
        body,
        status_code,
        add_response_headers,
    } = source;
    let mut headers = Vec::new();
    if let Some(content_type) = content_type
        && !content_type.is_empty()
    {
        headers.push(header(
            "Content-Type",
            content_type.clone(),
            HeaderAppendAction::OverwriteIfExistsOrAdd,
        ));
    }
    headers.extend(added_headers(add_response_headers)?);

    // Don't set `preserve_response_code_details`: Envoy 1.40.2 then reads freed memory, and writes it to access logs.
    Ok(LocalResponsePolicy {
        body_format: body_format(body.as_slice()),
        status_code: status_code.map(uint32),
        response_headers_to_add: headers,
        ..LocalResponsePolicy::default()
    })
}

fn header(name: &str, value: String, action: HeaderAppendAction) -> HeaderValueOption {
    HeaderValueOption {
        header: Some(HeaderValue {
            key: name.to_owned(),
            value,
            ..HeaderValue::default()
        }),
        append_action: action.into(),
        ..HeaderValueOption::default()
    }
}

/// `body` as a format string; `None` if it is empty.
fn body_format(body: &[u8]) -> Option<SubstitutionFormatString> {
    if body.is_empty() {
        return None;
    }
    #[expect(deprecated, reason = "the contents are Envoy Gateway's, which people patch")]
    let format = match std::str::from_utf8(body) {
        Ok(text) => Format::TextFormat(text.to_owned()),
        Err(_) => Format::TextFormatSource(inline_bytes(body)),
    };
    Some(SubstitutionFormatString {
        format: Some(format),
        ..SubstitutionFormatString::default()
    })
}
