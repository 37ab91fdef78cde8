//! Header settings of an HTTP listener, including early request and late response header mutation.

use gateway_api::client_traffic_policy::requests::{
    RequestIdAction, WithUnderscoresAction, XfccCertData, XfccForwardMode,
};
use gateway_api::client_traffic_policy::{
    EnvoyHttpHeaderFilter, HeaderSettings as RawObject, XForwardedClientCert as CertSpec,
};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::envoy_version::{EnvoyFeature, EnvoyVersion};
use gateway_api::kubernetes::quantity::Quantity;
use gateway_ir::listener::client_settings::{HeaderSettings, HostSettings, MAX_HTTP2_FIELD_KIB, XForwardedClientCert};
use gateway_ir::listener::header_mutation::HeaderMutation;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::header::AddHeader;
use gateway_ir::route::string_match::StringMatch;

use super::header_mutation::mutation;
use crate::policies::attachment::spec::INVALID;
use crate::policies::string_match::string_matches;
use crate::routes::filters::header_modifier::header_to_add;
use crate::routes::header_value;

/// The largest `max_request_headers_kb` that Envoy accepts.
const MAX_HEADER_KIB: u32 = 8192;

/// Applies the header settings to a listener whose oldest proxy is `envoy`. Returns a warning if `Retry-After` is left
/// out: a header that only informs clients is no reason to fail their requests.
pub(super) fn apply(
    settings: &RawObject,
    envoy: impl Fn() -> EnvoyVersion,
    listener: &mut HttpListener,
    faults: &mut Vec<Diagnostic>,
) -> Option<Diagnostic> {
    let RawObject {
        enable_envoy_headers,
        disable_rate_limit_headers,
        disable_retry_after_header,
        max_request_header_limit,
        x_forwarded_client_cert,
        with_underscores_action,
        preserve_x_request_id,
        request_id,
        early_request_headers,
        late_response_headers,
        host,
    } = settings;
    let early = early_request_headers
        .as_ref()
        .map(|it| changes("earlyRequestHeaders", it, faults))
        .unwrap_or_default();
    let late = late_response_headers
        .as_ref()
        .map(|it| changes("lateResponseHeaders", it, faults))
        .unwrap_or_default();
    let preserved = (*preserve_x_request_id == Some(true)).then_some(RequestIdAction::PreserveOrGenerate);
    let mut refused = |fault: Diagnostic| faults.push(fault.within("headers").within("spec"));
    let certificate = x_forwarded_client_cert.as_ref().and_then(|it| {
        forwarded_certificate(it, &envoy)
            .map_err(|fault| refused(fault.within("xForwardedClientCert")))
            .ok()
    });
    let limit = max_request_header_limit
        .as_ref()
        .and_then(|limit| kibibytes(limit).map_err(&mut refused).ok());
    listener.headers = Some(HeaderSettings {
        enable_envoy_headers: *enable_envoy_headers == Some(true),
        disable_rate_limit_headers: *disable_rate_limit_headers == Some(true),
        x_forwarded_client_cert: certificate,
        with_underscores_action: Some(with_underscores_action.unwrap_or(WithUnderscoresAction::RejectRequest)),
        request_id: request_id.or(preserved),
        max_request_headers_kb: limit,
        early_request_header_mutations: early.ordered,
        early_add_request_headers: early.add,
        early_remove_request_headers: early.remove,
        early_remove_request_headers_on_match: early.remove_on_match,
        late_response_header_mutations: late.ordered,
        late_add_response_headers: late.add,
        late_remove_response_headers: late.remove,
        late_remove_response_headers_on_match: late.remove_on_match,
    });
    listener.host = host
        .as_ref()
        .and_then(|host| host.strip_trailing_host_dot)
        .map(|strip_trailing_host_dot| HostSettings {
            strip_trailing_host_dot,
        });
    let is_wanted = !(*disable_retry_after_header)?;
    let too_old = is_wanted
        .then(|| envoy().require(EnvoyFeature::RetryAfter).err())
        .flatten();
    listener.retry_after = is_wanted && too_old.is_none();
    let path = FieldPath::field("disableRetryAfterHeader")
        .within("headers")
        .within("spec");
    too_old.map(|message| Diagnostic::new(path, "UnsupportedEnvoyVersion", format!("Retry-After {message}")))
}

/// A warning if the listener's header limit is above what HTTP/2 accepts in one header.
pub(super) fn http2_field_limit_warning(listener: &HttpListener) -> Option<Diagnostic> {
    let limit = listener
        .headers
        .as_ref()?
        .max_request_headers_kb
        .filter(|limit| *limit > MAX_HTTP2_FIELD_KIB)?;
    let message = format!(
        "the limit of {limit}Ki applies to all headers together; Envoy closes an HTTP/2 connection if a single header \
         is larger than {MAX_HTTP2_FIELD_KIB}Ki after compression"
    );
    let path = FieldPath::field("maxRequestHeaderLimit")
        .within("headers")
        .within("spec");
    Some(Diagnostic::new(path, "HTTP2HeaderFieldLimit", message))
}

/// `maxRequestHeaderLimit`, rounded up.
fn kibibytes(limit: &Quantity) -> Result<u32, Diagnostic> {
    let bytes = limit.value().and_then(|bytes| u32::try_from(bytes).ok());
    let bytes = bytes.filter(|bytes| (1024..=MAX_HEADER_KIB * 1024).contains(bytes));
    bytes.map(|bytes| bytes.div_ceil(1024)).ok_or_else(|| {
        let message = format!("{limit} must be a size from 1Ki to {MAX_HEADER_KIB}Ki, such as 96Ki");
        Diagnostic::new(FieldPath::field("maxRequestHeaderLimit"), INVALID, message)
    })
}

/// Certificate details are kept only in the modes that write them to the XFCC header.
fn forwarded_certificate(
    settings: &CertSpec,
    envoy: impl Fn() -> EnvoyVersion,
) -> Result<XForwardedClientCert, Diagnostic> {
    let CertSpec {
        mode,
        cert_details_to_add,
    } = settings;
    let mode = mode.unwrap_or(XfccForwardMode::Sanitize);
    let writes = matches!(mode, XfccForwardMode::AppendForward | XfccForwardMode::SanitizeSet);
    let details = if writes {
        cert_details_to_add.clone()
    } else {
        Vec::new()
    };
    if let Some(index) = details.iter().position(|detail| *detail == XfccCertData::Issuer) {
        envoy()
            .require(EnvoyFeature::ClientCertificateIssuer)
            .map_err(|message| {
                Diagnostic::new(FieldPath::root(), INVALID, format!("Issuer {message}"))
                    .within_item("certDetailsToAdd", index)
            })?;
    }
    Ok(XForwardedClientCert {
        mode: Some(mode),
        cert_details_to_add: details,
    })
}

#[derive(Default)]
struct HeaderChanges {
    ordered: Vec<HeaderMutation>,
    add: Vec<AddHeader>,
    remove: Vec<String>,
    remove_on_match: Vec<StringMatch>,
}

/// The header mutations in `field`. Outside `mutations`, the first entry for a header wins; names are case-insensitive.
fn changes(field: &'static str, settings: &EnvoyHttpHeaderFilter, faults: &mut Vec<Diagnostic>) -> HeaderChanges {
    let EnvoyHttpHeaderFilter {
        mutations,
        set,
        add,
        add_if_absent,
        remove,
        remove_on_match,
    } = settings;
    let mut refused = |fault: Diagnostic| faults.push(fault.within(field).within("headers").within("spec"));
    let mut translated = HeaderChanges::default();
    for (index, spec) in mutations.iter().enumerate() {
        translated.ordered.extend(
            mutation(spec)
                .map_err(|fault| refused(fault.within_item("mutations", index)))
                .ok(),
        );
    }
    for (list, headers, append, absent) in [
        ("add", add, true, false),
        ("set", set, false, false),
        ("addIfAbsent", add_if_absent, false, true),
    ] {
        for (index, header) in headers.iter().enumerate() {
            match header_to_add(header, append) {
                Err((part, message)) => {
                    let suggestion = header_value::suggestion(&header.value).filter(|_| part == "value");
                    let fault = Diagnostic::new(FieldPath::field(part), INVALID, message).with_suggestion(suggestion);
                    refused(fault.within_item(list, index));
                }
                Ok(header)
                    if translated
                        .add
                        .iter()
                        .any(|it| it.name.eq_ignore_ascii_case(&header.name)) => {}
                Ok(header) => translated.add.push(AddHeader {
                    add_if_absent: absent,
                    ..header
                }),
            }
        }
    }
    for (index, name) in remove.iter().enumerate() {
        if name.is_empty() {
            let message = "the header has no name";
            refused(Diagnostic::new(FieldPath::root(), INVALID, message).within_item("remove", index));
        } else if !translated.remove.iter().any(|it| it.eq_ignore_ascii_case(name)) {
            translated.remove.push(name.clone());
        }
    }
    translated.remove_on_match = string_matches("removeOnMatch", "", remove_on_match, &mut refused);
    if mutations.is_empty()
        && translated.add.is_empty()
        && translated.remove.is_empty()
        && translated.remove_on_match.is_empty()
    {
        refused(Diagnostic::new(
            FieldPath::root(),
            INVALID,
            "changes no header; specify a header, or remove the field",
        ));
    }
    translated
}
