//! Header settings of an HTTP listener, including early request and late response header mutation.

use gateway_api::client_traffic_policy::requests::{
    RequestIdAction, WithUnderscoresAction, XfccCertData, XfccForwardMode,
};
use gateway_api::client_traffic_policy::{
    EnvoyHttpHeaderFilter, HeaderSettings as Spec, XForwardedClientCert as CertSpec,
};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::envoy_version::{EnvoyFeature, EnvoyVersion};
use gateway_api::gateway_api::http_route_rule_filter::HttpHeader;
use gateway_api::kubernetes::quantity::Quantity;
use gateway_ir::listener::client_settings::{HeaderSettings, HostSettings, MAX_HTTP2_FIELD_KIB, XForwardedClientCert};
use gateway_ir::listener::header_mutation::HeaderMutation;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::header::AddHeader;
use gateway_ir::route::string_match::StringMatch;

use super::header_mutation::mutation;
use crate::policies::attachment::spec::INVALID;
use crate::policies::string_match::string_matches;
use crate::routes::filters::header_modifier::{MessageKind, header_to_add};
use crate::routes::header_value;

/// The largest `max_request_headers_kb` that Envoy accepts.
const MAX_HEADER_KIB: u32 = 8192;

/// Applies the header settings to a listener whose oldest proxy is `envoy`. Returns a warning if `Retry-After` is left
/// out: a header that only informs clients is no reason to fail their requests.
pub(super) fn apply(
    settings: &Spec,
    envoy: impl Fn() -> EnvoyVersion,
    listener: &mut HttpListener,
    faults: &mut Vec<Diagnostic>,
) -> Option<Diagnostic> {
    let Spec {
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
    let early = changes(MessageKind::Request, early_request_headers.as_ref(), faults);
    let late = changes(MessageKind::Response, late_response_headers.as_ref(), faults);

    let mut certificate = None;
    if let Some(spec) = x_forwarded_client_cert {
        match forwarded_certificate(spec, &envoy) {
            Ok(translated) => certificate = Some(translated),
            Err(fault) => faults.push(in_headers(fault.within("xForwardedClientCert"))),
        }
    }
    let mut max_request_headers_kb = None;
    if let Some(limit) = max_request_header_limit {
        match kibibytes(limit) {
            Ok(kibibytes) => max_request_headers_kb = Some(kibibytes),
            Err(fault) => faults.push(in_headers(fault)),
        }
    }
    let request_id = match request_id {
        None if *preserve_x_request_id == Some(true) => Some(RequestIdAction::PreserveOrGenerate),
        action => *action,
    };

    listener.headers = Some(HeaderSettings {
        enable_envoy_headers: *enable_envoy_headers == Some(true),
        disable_rate_limit_headers: *disable_rate_limit_headers == Some(true),
        x_forwarded_client_cert: certificate,
        with_underscores_action: Some(with_underscores_action.unwrap_or(WithUnderscoresAction::RejectRequest)),
        request_id,
        max_request_headers_kb,
        early_request_header_mutations: early.ordered,
        early_add_request_headers: early.add,
        early_remove_request_headers: early.remove,
        early_remove_request_headers_on_match: early.remove_on_match,
        late_response_header_mutations: late.ordered,
        late_add_response_headers: late.add,
        late_remove_response_headers: late.remove,
        late_remove_response_headers_on_match: late.remove_on_match,
    });
    let strip_dot = host.as_ref().and_then(|host| host.strip_trailing_host_dot);
    listener.host = strip_dot.map(|strip_trailing_host_dot| HostSettings {
        strip_trailing_host_dot,
    });

    apply_retry_after(*disable_retry_after_header, envoy, listener)
}

/// Applies `disableRetryAfterHeader`, if it is set. Returns a warning if the proxies are too old to send the header.
fn apply_retry_after(
    is_disabled: Option<bool>,
    envoy: impl Fn() -> EnvoyVersion,
    listener: &mut HttpListener,
) -> Option<Diagnostic> {
    if is_disabled? {
        listener.retry_after = false;
        return None;
    }

    let support = envoy().require(EnvoyFeature::RetryAfter);
    listener.retry_after = support.is_ok();
    let message = format!("Retry-After {}", support.err()?);
    let path = FieldPath::field("disableRetryAfterHeader");
    Some(in_headers(Diagnostic::new(path, "UnsupportedEnvoyVersion", message)))
}

/// Prefixes the path of a fault with `spec.headers`.
fn in_headers(fault: Diagnostic) -> Diagnostic {
    fault.within("headers").within("spec")
}

/// A warning if the listener's header limit is above what HTTP/2 accepts in one header.
pub(super) fn http2_field_limit_warning(listener: &HttpListener) -> Option<Diagnostic> {
    let limit = listener.headers.as_ref()?.max_request_headers_kb?;
    if limit <= MAX_HTTP2_FIELD_KIB {
        return None;
    }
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
    if let Some(bytes) = bytes
        && (1024..=MAX_HEADER_KIB * 1024).contains(&bytes)
    {
        return Ok(bytes.div_ceil(1024));
    }
    let message = format!("{limit} must be a size from 1Ki to {MAX_HEADER_KIB}Ki, such as 96Ki");
    Err(Diagnostic::new(
        FieldPath::field("maxRequestHeaderLimit"),
        INVALID,
        message,
    ))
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
    if let Some(index) = details.iter().position(|detail| *detail == XfccCertData::Issuer)
        && let Err(message) = envoy().require(EnvoyFeature::ClientCertificateIssuer)
    {
        let path = FieldPath::root().within_item("certDetailsToAdd", index);
        return Err(Diagnostic::new(path, INVALID, format!("Issuer {message}")));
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

/// The header mutations for one `kind` of message. Outside `mutations`, the first entry for a header wins; names are case-insensitive.
fn changes(kind: MessageKind, filter: Option<&EnvoyHttpHeaderFilter>, faults: &mut Vec<Diagnostic>) -> HeaderChanges {
    let Some(filter) = filter else {
        return HeaderChanges::default();
    };
    let EnvoyHttpHeaderFilter {
        mutations,
        set,
        add,
        add_if_absent,
        remove,
        remove_on_match,
    } = filter;
    let field = match kind {
        MessageKind::Request => "earlyRequestHeaders",
        MessageKind::Response => "lateResponseHeaders",
    };
    let mut report = |fault: Diagnostic| faults.push(in_headers(fault.within(field)));
    let mut changes = HeaderChanges::default();

    for (index, spec) in mutations.iter().enumerate() {
        match mutation(kind, spec) {
            Ok(mutation) => changes.ordered.push(mutation),
            Err(fault) => report(fault.within_item("mutations", index)),
        }
    }
    changes.add_headers(kind, HeaderList::Add, add, &mut report);
    changes.add_headers(kind, HeaderList::Set, set, &mut report);
    changes.add_headers(kind, HeaderList::AddIfAbsent, add_if_absent, &mut report);
    changes.remove_headers(remove, &mut report);
    changes.remove_on_match = string_matches("removeOnMatch", "", remove_on_match, &mut report);

    if mutations.is_empty() && changes.add.is_empty() && changes.remove.is_empty() && changes.remove_on_match.is_empty()
    {
        let message = "changes no header; specify a header, or remove the field";
        report(Diagnostic::new(FieldPath::root(), INVALID, message));
    }
    changes
}

/// The lists of a filter that add headers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum HeaderList {
    Add,
    Set,
    AddIfAbsent,
}

impl HeaderList {
    const fn field(self) -> &'static str {
        match self {
            Self::Add => "add",
            Self::Set => "set",
            Self::AddIfAbsent => "addIfAbsent",
        }
    }
}

impl HeaderChanges {
    /// Adds the headers of one list, except those that an earlier entry names. Invalid ones are passed to `report`.
    fn add_headers(
        &mut self,
        kind: MessageKind,
        list: HeaderList,
        headers: &[HttpHeader],
        mut report: impl FnMut(Diagnostic),
    ) {
        for (index, header) in headers.iter().enumerate() {
            match added_header(kind, list, header) {
                Ok(added) => {
                    if !self
                        .add
                        .iter()
                        .any(|earlier| earlier.name.eq_ignore_ascii_case(&added.name))
                    {
                        self.add.push(added);
                    }
                }
                Err(fault) => report(fault.within_item(list.field(), index)),
            }
        }
    }

    /// Adds the names in `remove`, each once. Invalid ones are passed to `report`.
    fn remove_headers(&mut self, names: &[String], mut report: impl FnMut(Diagnostic)) {
        for (index, name) in names.iter().enumerate() {
            if name.is_empty() {
                let path = FieldPath::root().within_item("remove", index);
                report(Diagnostic::new(path, INVALID, "the header has no name"));
            } else if !self.remove.iter().any(|earlier| earlier.eq_ignore_ascii_case(name)) {
                self.remove.push(name.clone());
            }
        }
    }
}

/// Translates one entry of `list`. The path of a fault is relative to the entry.
fn added_header(kind: MessageKind, list: HeaderList, header: &HttpHeader) -> Result<AddHeader, Diagnostic> {
    if let Some(message) = kind.write_fault(header) {
        return Err(Diagnostic::new(FieldPath::field("name"), INVALID, message));
    }
    let append = list == HeaderList::Add;
    match header_to_add(header, append) {
        Ok(added) => Ok(AddHeader {
            add_if_absent: list == HeaderList::AddIfAbsent,
            ..added
        }),
        Err((field, message)) => {
            let mut fault = Diagnostic::new(FieldPath::field(field), INVALID, message);
            if field == "value" {
                fault = fault.with_suggestion(header_value::suggestion(&header.value));
            }
            Err(fault)
        }
    }
}
