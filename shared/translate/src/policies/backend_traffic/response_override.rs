//! Response overrides: custom responses and redirects that replace matching responses.

use gateway_api::backend_traffic_policy::response_override::{
    CustomRedirect, CustomResponse as ResponseSpec, CustomResponseMatch as MatchSpec, ResponseOverride as Spec,
    ResponseOverrideHeaderMatch, StatusCodeMatch as StatusSpec, StatusCodeRange as RangeSpec, StatusCodeValueType,
};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::http_route_rule_filter::{HttpHeaderFilter, HttpPathModifier as PathSpec};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::route::custom_response::CustomResponse;
use gateway_ir::route::redirect::{HttpPathModifier, Redirect};
use gateway_ir::traffic::response_override::{
    CustomResponseMatch, ResponseOverride, ResponseOverrideRule, StatusCodeMatch, StatusCodeRange,
};

use crate::engine::view::TrackedResources;
use crate::policies::attachment::spec::INVALID;
use crate::policies::string_match::string_match;
use crate::response_body::response_body;
use crate::routes::filters::header_modifier::header_to_add;
use crate::routes::header_value::header_value;

/// The status codes that Envoy can respond with.
const STATUSES: std::ops::RangeInclusive<i64> = 200..=599;

/// The override rules of `policy`. ConfigMaps with bodies are looked up in the namespace of `owner`, the policy that
/// defines the rules.
///
/// # Errors
/// The first invalid setting. Its path is relative to the policy's `spec`.
pub(super) fn response_override(
    view: &TrackedResources<'_>,
    specs: &[Spec],
    policy: &ObjectKey,
    owner: &ObjectKey,
) -> Result<Option<ResponseOverride>, Diagnostic> {
    if specs.is_empty() {
        return Ok(None);
    }
    let name = format!("backendtrafficpolicy/{policy}");
    let rule = |(index, spec): (usize, &Spec)| {
        let Spec {
            r#match,
            response,
            redirect,
            source,
        } = spec;
        let here = |fault: Diagnostic| fault.within_item("responseOverride", index);
        Ok(ResponseOverrideRule {
            name: format!("{name}/responseoverride/rule/{index}"),
            r#match: response_match(r#match).map_err(|fault| here(fault.within("match")))?,
            response: match (redirect, response) {
                (None, Some(response)) => Some(
                    self::response(view, response, &owner.namespace).map_err(|fault| here(fault.within("response")))?,
                ),
                _ => None,
            },
            redirect: redirect
                .as_ref()
                .map(self::redirect)
                .transpose()
                .map_err(|fault| here(fault.within("redirect")))?,
            source: *source,
        })
    };
    let rules = specs.iter().enumerate().map(rule).collect::<Result<_, Diagnostic>>()?;
    Ok(Some(ResponseOverride { name, rules }))
}

fn response_match(spec: &MatchSpec) -> Result<CustomResponseMatch, Diagnostic> {
    let MatchSpec {
        status_codes,
        response_headers,
        request_headers,
    } = spec;
    if status_codes.is_empty() && response_headers.is_empty() && request_headers.is_empty() {
        let message = "must set statusCodes, responseHeaders or requestHeaders";
        return Err(Diagnostic::new(FieldPath::root(), INVALID, message));
    }
    let status = |(index, spec): (usize, &StatusSpec)| {
        let StatusSpec { r#type, value, range } = spec;
        let number = |value: i64| u16::try_from(value).ok();
        let translated = match (r#type, value, range) {
            (Some(StatusCodeValueType::Range), _, Some(RangeSpec { start, end })) => {
                number(*start).zip(number(*end)).map(|(start, end)| StatusCodeMatch {
                    range: Some(StatusCodeRange { start, end }),
                    ..StatusCodeMatch::default()
                })
            }
            (Some(StatusCodeValueType::Value) | None, Some(value), _) => number(*value).map(|value| StatusCodeMatch {
                value: Some(value),
                ..StatusCodeMatch::default()
            }),
            _ => None,
        };
        translated.ok_or_else(|| {
            let path = FieldPath::root().within_item("statusCodes", index);
            Diagnostic::new(path, INVALID, "must set a status code or a range")
        })
    };
    let headers = |field: &str, specs: &[ResponseOverrideHeaderMatch]| -> Result<Vec<_>, Diagnostic> {
        let each = specs
            .iter()
            .enumerate()
            .map(|(index, ResponseOverrideHeaderMatch { name, value })| {
                string_match(name, value).map_err(|fault| fault.within("value").within_item(field, index))
            });
        each.collect()
    };
    Ok(CustomResponseMatch {
        status_codes: status_codes.iter().enumerate().map(status).collect::<Result<_, _>>()?,
        response_headers: headers("responseHeaders", response_headers)?,
        request_headers: headers("requestHeaders", request_headers)?,
    })
}

fn response(view: &TrackedResources<'_>, spec: &ResponseSpec, namespace: &str) -> Result<CustomResponse, Diagnostic> {
    let ResponseSpec {
        content_type,
        body,
        status_code,
        header,
    } = spec;
    let invalid = |field: &str, message: String| Diagnostic::new(FieldPath::field(field), INVALID, message);
    let body = body
        .as_ref()
        .map(|body| response_body(view, namespace, body, INVALID).map_err(|fault| fault.within("body")))
        .transpose()?
        .flatten()
        .unwrap_or_default();
    // Envoy expands command operators in header values.
    if let Some(content_type) = content_type.as_ref().filter(|it| !it.is_empty()) {
        header_value("Content-Type", content_type).map_err(|message| invalid("contentType", message))?;
    }
    let code = status_code.map(|code| {
        u32::try_from(code)
            .ok()
            .filter(|_| STATUSES.contains(&code))
            .ok_or_else(|| {
                invalid(
                    "statusCode",
                    format!("status code {code} is not supported: use 200 to 599"),
                )
            })
    });
    let mut headers = Vec::new();
    if let Some(HttpHeaderFilter { add, set, remove: _ }) = header {
        for (list, wanted, append) in [("add", add, true), ("set", set, false)] {
            for (index, wanted) in wanted.iter().enumerate() {
                headers.push(
                    header_to_add(wanted, append).map_err(|(field, message)| {
                        invalid(field, message).within_item(list, index).within("header")
                    })?,
                );
            }
        }
    }
    Ok(CustomResponse {
        content_type: content_type.clone(),
        body,
        status_code: code.transpose()?,
        add_response_headers: headers,
    })
}

fn redirect(spec: &CustomRedirect) -> Result<Redirect, Diagnostic> {
    let CustomRedirect {
        scheme,
        hostname,
        path,
        port,
        status_code,
    } = spec;
    if path
        .as_ref()
        .and_then(|path| path.replace_full_path.as_ref())
        .is_some_and(|path| path.contains('#'))
    {
        let field = FieldPath::field("replaceFullPath").within("path");
        return Err(Diagnostic::new(
            field,
            INVALID,
            "must not have a fragment: remove the `#` and what follows it",
        ));
    }
    Ok(Redirect {
        scheme: scheme.clone(),
        hostname: hostname.clone(),
        path: path.as_ref().map(
            |PathSpec {
                 r#type: _,
                 replace_full_path,
                 replace_prefix_match,
             }| HttpPathModifier {
                full_replace: replace_full_path.clone(),
                prefix_match_replace: replace_prefix_match.clone(),
            },
        ),
        port: port.and_then(|port| u32::try_from(port).ok()),
        status_code: status_code.and_then(|code| i32::try_from(code).ok()),
    })
}
