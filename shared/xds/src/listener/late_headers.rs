//! `lateResponseHeaders` on a response that a filter replaces. Envoy sends the replacement past all HTTP filters, so the
//! filter that applies late headers never sees it.
//!
//! The connection manager's local reply config writes them instead. Envoy's other local replies do pass the filters, and
//! must not get the headers twice. So a filter beside the router marks each response, and the config needs that mark.
//!
//! A response override keeps some headers, which may have their late values already. So the config has only the headers
//! whose values don't pile up when written twice, and the override writes the others itself.

use std::collections::BTreeMap;

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use regex::Regex;

use super::header_mutation::late_response_mutations;
use super::source::HcmSource;
use crate::http_filters::kind;
use crate::message::pb::accesslog::access_log_filter::FilterSpecifier;
use crate::message::pb::accesslog::{AccessLogFilter, MetadataFilter};
use crate::message::pb::core::HeaderValueOption;
use crate::message::pb::core::header_value_option::HeaderAppendAction as Write;
use crate::message::pb::extensions::filters::http::header_to_metadata::v3::Config as HeaderToMetadata;
use crate::message::pb::extensions::filters::http::header_to_metadata::v3::config::{KeyValuePair, Rule as CopyRule};
use crate::message::pb::hcm::{HttpFilter, LocalReplyConfig, ResponseMapper};
use crate::message::pb::matcher::metadata_matcher::{PathSegment, path_segment};
use crate::message::pb::matcher::string_matcher::MatchPattern;
use crate::message::pb::matcher::{MetadataMatcher, StringMatcher, ValueMatcher, value_matcher};
use crate::message::pb::mutation_rules::header_mutation::Action;
use crate::message::pb::route::Route;
use crate::message::values::boolean;
use crate::problem::BuildError;

/// The name of the filter that marks responses.
const MARKER: &str = "envoy.filters.http.late_headers";
/// The mark is the first response's status, in this namespace and key of the dynamic metadata.
const NAMESPACE: &str = "late_response_headers";
const KEY: &str = "first_status";

/// Adds the marker, if a route needs it, to `filters`, which are in their final order and end with the router.
pub(crate) fn add_filter(source: &HcmSource<'_>, filters: &mut Vec<HttpFilter>) {
    let mut listeners = source.listeners.iter();
    if !listeners.any(|chained| chained.routes.iter().any(|route| needs_mark(route, chained.listener))) {
        return;
    }
    let config = HeaderToMetadata {
        response_rules: vec![CopyRule {
            header: ":status".to_owned(),
            on_header_present: Some(KeyValuePair {
                metadata_namespace: NAMESPACE.to_owned(),
                key: KEY.to_owned(),
                ..KeyValuePair::default()
            }),
            ..CopyRule::default()
        }],
        ..HeaderToMetadata::default()
    };
    filters.insert(filters.len().saturating_sub(1), kind::disabled(MARKER, &config));
}

/// Turns the marker on for `route`, if it needs it.
pub(crate) fn configure_route(route: &mut Route, source: &HttpRoute, listener: &HttpListener) {
    if needs_mark(source, listener) {
        kind::enable(route, MARKER.to_owned());
    }
}

fn needs_mark(route: &HttpRoute, listener: &HttpListener) -> bool {
    may_replace_responses(route) && LateHeaders::from_listener(listener).is_ok_and(|late| !late.repeatable().is_empty())
}

/// The local reply config, if the listener has late headers and a route whose responses a filter can replace.
pub(super) fn local_reply_config(source: &HcmSource<'_>) -> Result<Option<LocalReplyConfig>, BuildError> {
    if !source.routes().any(may_replace_responses) {
        return Ok(None);
    }
    standing_local_reply_config(source.listener)
}

/// The local reply config of `listener`, whatever its routes are.
pub(crate) fn standing_local_reply_config(listener: &HttpListener) -> Result<Option<LocalReplyConfig>, BuildError> {
    let headers_to_add = LateHeaders::from_listener(listener)?.repeatable();
    if headers_to_add.is_empty() {
        return Ok(None);
    }
    Ok(Some(LocalReplyConfig {
        mappers: vec![ResponseMapper {
            filter: Some(has_mark()),
            headers_to_add,
            ..ResponseMapper::default()
        }],
        ..LocalReplyConfig::default()
    }))
}

/// A filter that matches a local reply if an earlier response has passed the marker.
fn has_mark() -> AccessLogFilter {
    let matcher = MetadataMatcher {
        filter: NAMESPACE.to_owned(),
        path: vec![PathSegment {
            segment: Some(path_segment::Segment::Key(KEY.to_owned())),
        }],
        value: Some(ValueMatcher {
            match_pattern: Some(value_matcher::MatchPattern::PresentMatch(true)),
        }),
        invert: false,
    };
    AccessLogFilter {
        filter_specifier: Some(FilterSpecifier::MetadataFilter(MetadataFilter {
            matcher: Some(matcher),
            match_if_key_not_found: Some(boolean(false)),
        })),
    }
}

fn may_replace_responses(route: &HttpRoute) -> bool {
    route.envoy_extensions.is_some()
        || route.grpc_json_transcoder.is_some()
        || route
            .traffic
            .as_ref()
            .is_some_and(|traffic| traffic.response_override.is_some())
}

/// The late response headers of a listener.
#[derive(Default)]
pub(crate) struct LateHeaders(Vec<Action>);

impl LateHeaders {
    pub(crate) fn from_listener(listener: &HttpListener) -> Result<Self, BuildError> {
        let mutations = late_response_mutations(listener)?;
        Ok(Self(
            mutations.into_iter().filter_map(|mutation| mutation.action).collect(),
        ))
    }

    /// Drops those of `headers` that a late mutation removes.
    pub(crate) fn drop_removed(&self, headers: &mut Vec<HeaderValueOption>) {
        headers.retain(|header| !self.0.iter().any(|action| removes(action, &name_of(header))));
    }

    /// The writes that are missing from the local reply config, for a response that also gets the headers `own`.
    pub(crate) fn appended(&self, own: &[HeaderValueOption]) -> Vec<HeaderValueOption> {
        let headers = self.net_writes().filter(|net| !net.is_repeatable());
        let mut appended = Vec::new();
        for write in headers.flat_map(|net| net.writes) {
            // Envoy would test the condition before it writes `own`.
            match (write.append_action(), has_name_of(own, &write)) {
                (Write::AddIfAbsent, true) => {}
                (Write::OverwriteIfExists, true) => appended.push(HeaderValueOption {
                    append_action: Write::OverwriteIfExistsOrAdd.into(),
                    ..write
                }),
                _ => appended.push(write),
            }
        }
        appended
    }

    /// The writes of the headers whose values don't pile up when written twice.
    fn repeatable(&self) -> Vec<HeaderValueOption> {
        let headers = self.net_writes().filter(NetWrites::is_repeatable);
        headers.flat_map(|net| net.writes).collect()
    }

    /// The writes that remain after all mutations, for each header in the order of the names.
    fn net_writes(&self) -> impl Iterator<Item = NetWrites> {
        let mut by_name: BTreeMap<String, NetWrites> = BTreeMap::new();
        for action in &self.0 {
            if let Action::Append(write) = action {
                by_name.entry(name_of(write)).or_default();
            }
        }

        for (name, net) in &mut by_name {
            for action in &self.0 {
                if let Action::Append(write) = action
                    && name_of(write) == *name
                {
                    net.write(write);
                } else if removes(action, name) {
                    net.remove();
                }
            }
        }
        by_name.into_values()
    }
}

/// What a sequence of mutations does to one header.
#[derive(Default)]
struct NetWrites {
    /// `None` while it depends on the response.
    is_present: Option<bool>,
    writes: Vec<HeaderValueOption>,
}

impl NetWrites {
    fn remove(&mut self) {
        self.is_present = Some(false);
        self.writes.clear();
    }

    fn write(&mut self, write: &HeaderValueOption) {
        match (write.append_action(), self.is_present) {
            // The write has no effect.
            (Write::AddIfAbsent, Some(true)) | (Write::OverwriteIfExists, Some(false)) => {}
            // Whether the header is present still depends on the response.
            (Write::OverwriteIfExists, None) => self.writes = vec![write.clone()],
            // The earlier values stay.
            (Write::AppendIfExistsOrAdd, None | Some(true)) | (Write::AddIfAbsent, None) => {
                self.writes.push(write.clone());
                self.is_present = Some(true);
            }
            // The header ends up with exactly this value.
            _ => {
                self.writes = vec![HeaderValueOption {
                    append_action: Write::OverwriteIfExistsOrAdd.into(),
                    ..write.clone()
                }];
                self.is_present = Some(true);
            }
        }
    }

    /// Whether applying the writes twice gives the header as many values as applying them once.
    fn is_repeatable(&self) -> bool {
        match self.writes.as_slice() {
            [] => false,
            [only] => only.append_action() != Write::AppendIfExistsOrAdd,
            [first, ..] => first.append_action() == Write::OverwriteIfExistsOrAdd,
        }
    }
}

/// Whether one of `headers` has the name of `other`.
pub(crate) fn has_name_of(headers: &[HeaderValueOption], other: &HeaderValueOption) -> bool {
    headers.iter().any(|header| name_of(header) == name_of(other))
}

fn name_of(write: &HeaderValueOption) -> String {
    write
        .header
        .as_ref()
        .map(|header| header.key.to_ascii_lowercase())
        .unwrap_or_default()
}

/// Whether `action` removes the header with the lower-case `name`.
fn removes(action: &Action, name: &str) -> bool {
    match action {
        Action::Remove(removed) => removed.eq_ignore_ascii_case(name),
        Action::RemoveOnMatch(removal) => removal
            .key_matcher
            .as_ref()
            .is_some_and(|matcher| matches_name(matcher, name)),
        Action::Append(_) => false,
    }
}

fn matches_name(matcher: &StringMatcher, name: &str) -> bool {
    match &matcher.match_pattern {
        Some(MatchPattern::Exact(text)) => name == text,
        Some(MatchPattern::Prefix(text)) => name.starts_with(text),
        Some(MatchPattern::Suffix(text)) => name.ends_with(text),
        Some(MatchPattern::SafeRegex(pattern)) => {
            Regex::new(&format!("^(?:{})$", pattern.regex)).is_ok_and(|regex| regex.is_match(name))
        }
        _ => false,
    }
}
