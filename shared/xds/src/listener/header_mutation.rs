//! Listener-wide header mutations: on requests before routing, and on responses.

use gateway_ir::listener::client_settings::HeaderSettings;
use gateway_ir::listener::header_mutation::{HeaderMutation as Ordered, HeaderWrite, WriteAction};
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::header::AddHeader;
use gateway_ir::route::string_match::StringMatch;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::client_ip;
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::pb::core::header_value_option::HeaderAppendAction;
use crate::message::pb::core::{HeaderValue, HeaderValueOption, TypedExtensionConfig};
use crate::message::pb::extensions::filters::http::header_mutation::v3::{HeaderMutation as Filter, Mutations};
use crate::message::pb::extensions::http::early_header_mutation::header_mutation::v3::HeaderMutation as EarlyMutation;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::mutation_rules::HeaderMutation;
use crate::message::pb::mutation_rules::header_mutation::{Action, RemoveOnMatch};
use crate::message::string_match::string_matcher;
use crate::message::values::extension;
use crate::problem::BuildError;
use crate::route::headers::added_headers;

/// Request header mutations before routing. The `internal_headers` are removed, so that clients can't set them.
pub(super) fn early_mutations(
    headers: Option<&HeaderSettings>,
    internal_headers: &[&str],
) -> Result<Vec<TypedExtensionConfig>, BuildError> {
    let mut mutations = match headers {
        Some(headers) => mutations(
            &headers.early_request_header_mutations,
            &headers.early_add_request_headers,
            &headers.early_remove_request_headers,
            &headers.early_remove_request_headers_on_match,
        )?,
        None => Vec::new(),
    };
    for &name in internal_headers {
        mutations.push(mutation(Action::Remove(name.to_owned())));
    }

    if mutations.is_empty() {
        return Ok(Vec::new());
    }
    let config = EarlyMutation { mutations };
    Ok(vec![extension(
        "envoy.http.early_header_mutation.header_mutation",
        &config,
    )])
}

/// The filter that changes response headers last. It also writes the detected client address to requests.
pub(crate) const KIND: HttpFilterKind = HttpFilterKind::new("envoy.filters.http.header_mutation", late_mutations);

fn late_mutations(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let mut mutations = Mutations {
        response_mutations: late_response_mutations(chained.listener)?,
        ..Mutations::default()
    };
    if let Some(write_address) = client_ip::external_address(chained.listener)? {
        mutations.request_mutations.push(write_address);
    }

    if mutations.response_mutations.is_empty() && mutations.request_mutations.is_empty() {
        return Ok(Vec::new());
    }
    let config = Filter {
        mutations: Some(mutations),
        ..Filter::default()
    };
    Ok(vec![kind::filter(KIND.name, &config)])
}

/// The changes that `listener` makes to every response, in order.
pub(super) fn late_response_mutations(listener: &HttpListener) -> Result<Vec<HeaderMutation>, BuildError> {
    let Some(headers) = &listener.headers else {
        return Ok(Vec::new());
    };
    mutations(
        &headers.late_response_header_mutations,
        &headers.late_add_response_headers,
        &headers.late_remove_response_headers,
        &headers.late_remove_response_headers_on_match,
    )
}

/// Envoy's mutations for the four lists, in the order of the arguments.
fn mutations(
    ordered: &[Ordered],
    add: &[AddHeader],
    remove: &[String],
    remove_on_match: &[StringMatch],
) -> Result<Vec<HeaderMutation>, BuildError> {
    let mut mutations = Vec::new();
    for step in ordered {
        let action = match step {
            Ordered::Write(write) => Action::Append(written(write)),
            Ordered::Remove(name) => Action::Remove(name.clone()),
            Ordered::RemoveOnMatch(matcher) => remove_matching(matcher),
        };
        mutations.push(mutation(action));
    }
    for header in added_headers(add)? {
        mutations.push(mutation(Action::Append(header)));
    }
    for name in remove {
        mutations.push(mutation(Action::Remove(name.clone())));
    }
    for matcher in remove_on_match {
        mutations.push(mutation(remove_matching(matcher)));
    }
    Ok(mutations)
}

const fn mutation(action: Action) -> HeaderMutation {
    HeaderMutation { action: Some(action) }
}

fn remove_matching(name: &StringMatch) -> Action {
    Action::RemoveOnMatch(RemoveOnMatch {
        key_matcher: Some(string_matcher(name)),
    })
}

fn written(source: &HeaderWrite) -> HeaderValueOption {
    let HeaderWrite {
        name,
        value,
        action,
        keep_empty_value,
    } = source;
    let action = match action {
        WriteAction::Add => HeaderAppendAction::AppendIfExistsOrAdd,
        WriteAction::Set => HeaderAppendAction::OverwriteIfExistsOrAdd,
        WriteAction::AddIfAbsent => HeaderAppendAction::AddIfAbsent,
        WriteAction::SetIfExists => HeaderAppendAction::OverwriteIfExists,
    };
    HeaderValueOption {
        header: Some(HeaderValue {
            key: name.clone(),
            value: value.as_str().to_owned(),
            ..HeaderValue::default()
        }),
        append_action: action.into(),
        keep_empty_value: *keep_empty_value,
        ..HeaderValueOption::default()
    }
}
