//! Headers that a backend trusts because an authorization service or a JWT provider sets them. Envoy only overwrites
//! them, so a filter in front removes the client's values.
//!
//! The names of these filters begin with the name of the filter that they serve, so `filterOrder` moves them together.

use std::collections::BTreeSet;

use gateway_ir::destination::RouteDestination;

use crate::http_filters::kind;
use crate::http_filters::security::authorizer_call::{CONTENT_TYPE, content_type_format, is_router_header};
use crate::message::pb::core::data_source::Specifier;
use crate::message::pb::core::substitution_format_string::Format;
use crate::message::pb::core::{DataSource, HeaderValue, SubstitutionFormatString};
use crate::message::pb::extensions::filters::common::set_filter_state::v3::{FilterStateValue, filter_state_value};
use crate::message::pb::extensions::filters::http::ext_authz::v3::{AuthorizationRequest, AuthorizationResponse};
use crate::message::pb::extensions::filters::http::header_mutation::v3::{HeaderMutation as Filter, Mutations};
use crate::message::pb::extensions::filters::http::set_filter_state::v3::Config as SetFilterState;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::matcher::ListStringMatcher;
use crate::message::pb::mutation_rules::{HeaderMutation, header_mutation};
use crate::message::string_match::header_names;

/// Headers that Envoy needs to forward a request.
const REQUIRED: [&str; 7] = [
    "host",
    "connection",
    "content-length",
    "te",
    "transfer-encoding",
    "upgrade",
    "x-forwarded-proto",
];

/// The headers that an authorization service gets, and that an HTTP service sets for the backend.
pub(super) struct AuthorizerHeaders<'a> {
    /// The kind of the filter that calls the service.
    kind: &'static str,
    /// The name of that filter within its kind.
    name: &'a str,
    /// Headers that Envoy copies from the request to the call.
    copied: Vec<String>,
    /// The format string for the content type, if an HTTP service gets that header.
    content_type: Option<String>,
    /// Headers that are removed, and then get every value of the service's response.
    removed: Vec<String>,
    /// Those of `removed` that the service must still get. Their values wait in the filter state.
    saved: Vec<String>,
    /// Headers that can't be removed. The service can overwrite them.
    overwritten: Vec<String>,
}

impl<'a> AuthorizerHeaders<'a> {
    /// `to_service` are the request headers that the service gets, and `to_backend` those that it sets.
    /// `http_service` is `None` for a gRPC service, which gets the headers as data.
    pub(super) fn new(
        kind: &'static str,
        name: &'a str,
        http_service: Option<&RouteDestination>,
        to_service: &[String],
        to_backend: &[String],
    ) -> Self {
        let mut copied = to_service.to_vec();
        let mut content_type = None;
        if let Some(service) = http_service {
            let is_content_type = |header: &String| header.eq_ignore_ascii_case(CONTENT_TYPE);
            copied.retain(|header| !is_router_header(header) && !is_content_type(header));
            if to_service.iter().any(is_content_type) {
                content_type = Some(content_type_format(service));
            }
        }

        let listed: BTreeSet<String> = to_backend.iter().map(|header| header.to_ascii_lowercase()).collect();
        let (removed, overwritten): (Vec<_>, Vec<_>) = listed.into_iter().partition(|header| is_removable(header));
        // Envoy always sends `authorization` to the service.
        let is_sent =
            |header: &str| header == "authorization" || to_service.iter().any(|sent| sent.eq_ignore_ascii_case(header));
        // A format string can't quote these characters.
        let saved = removed
            .iter()
            .filter(|header| is_sent(header) && !is_router_header(header) && !header.contains(['%', '\'']))
            .cloned()
            .collect();
        Self {
            kind,
            name,
            copied,
            content_type,
            removed,
            saved,
            overwritten,
        }
    }

    /// Whether the service adds headers instead of overwriting them.
    pub(super) fn adds_any(&self) -> bool {
        !self.removed.is_empty()
    }

    /// The names of [`Self::filters`].
    pub(super) fn filter_names(&self) -> impl Iterator<Item = String> {
        self.saving_filter().into_iter().chain(self.removing_filter())
    }

    /// The filters that run before the call. Their names sort in that order, and before the calling filter's.
    pub(super) fn filters(&self) -> Vec<HttpFilter> {
        let mut filters = Vec::new();
        if let Some(name) = self.saving_filter() {
            let config = SetFilterState {
                on_request_headers: self.saved.iter().map(|header| self.saved_value(header)).collect(),
                ..SetFilterState::default()
            };
            filters.push(kind::disabled(&name, &config));
        }
        if let Some(name) = self.removing_filter() {
            filters.push(removal(&name, &self.removed));
        }
        filters
    }

    /// Matches the headers that Envoy copies to the call.
    pub(super) fn allowed(&self) -> Option<ListStringMatcher> {
        header_names(&self.copied)
    }

    /// Adds the saved headers and the content type to the call.
    pub(super) fn request(&self) -> Option<AuthorizationRequest> {
        let restored = self.saved.iter().map(|header| HeaderValue {
            key: header.clone(),
            value: format!("%FILTER_STATE({}:PLAIN)%", self.state_key(header)),
            ..HeaderValue::default()
        });
        let mut headers_to_add: Vec<_> = restored.collect();
        if let Some(format) = &self.content_type
            && !self.saved.iter().any(|header| header == CONTENT_TYPE)
        {
            headers_to_add.push(HeaderValue {
                key: CONTENT_TYPE.to_owned(),
                value: format.clone(),
                ..HeaderValue::default()
            });
        }
        if headers_to_add.is_empty() {
            return None;
        }
        Some(AuthorizationRequest {
            headers_to_add,
            ..AuthorizationRequest::default()
        })
    }

    /// Copies the headers of the service's response to the request; `None` if none is listed.
    pub(super) fn response(&self) -> Option<AuthorizationResponse> {
        if self.removed.is_empty() && self.overwritten.is_empty() {
            return None;
        }
        Some(AuthorizationResponse {
            allowed_upstream_headers: header_names(&self.overwritten),
            allowed_upstream_headers_to_append: header_names(&self.removed),
            ..AuthorizationResponse::default()
        })
    }

    fn saving_filter(&self) -> Option<String> {
        (!self.saved.is_empty()).then(|| format!("{}.client_headers.copy/{}", self.kind, self.name))
    }

    fn removing_filter(&self) -> Option<String> {
        self.adds_any()
            .then(|| format!("{}.client_headers.remove/{}", self.kind, self.name))
    }

    fn state_key(&self, header: &str) -> String {
        format!("{}/{header}", self.name)
    }

    /// CEL joins repeated values with commas, as Envoy does for the service.
    fn saved_value(&self, header: &str) -> FilterStateValue {
        let text = Specifier::InlineString(match &self.content_type {
            Some(format) if header == CONTENT_TYPE => format.clone(),
            _ => format!("%CEL(request.headers['{header}'])%"),
        });
        let format = SubstitutionFormatString {
            format: Some(Format::TextFormatSource(DataSource {
                specifier: Some(text),
                ..DataSource::default()
            })),
            omit_empty_values: true,
            ..SubstitutionFormatString::default()
        };
        FilterStateValue {
            key: Some(filter_state_value::Key::ObjectKey(self.state_key(header))),
            factory_key: "envoy.string".to_owned(),
            value: Some(filter_state_value::Value::FormatString(format)),
            skip_if_empty: true,
            ..FilterStateValue::default()
        }
    }
}

/// Whether a request can have this lowercase header, and can be forwarded without it.
pub(super) fn is_removable(header: &str) -> bool {
    let is_token = |character: char| character.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(character);
    !header.is_empty() && header.chars().all(is_token) && !REQUIRED.contains(&header)
}

/// A filter that removes `headers` from the requests of the routes that enable it.
pub(super) fn removal(name: &str, headers: &[String]) -> HttpFilter {
    let remove = |header: &String| HeaderMutation {
        action: Some(header_mutation::Action::Remove(header.clone())),
    };
    let mutations = Mutations {
        request_mutations: headers.iter().map(remove).collect(),
        ..Mutations::default()
    };
    kind::disabled(
        name,
        &Filter {
            mutations: Some(mutations),
            ..Filter::default()
        },
    )
}
