//! `lateResponseHeaders` on a response that a filter replaces. Envoy sends the replacement past all HTTP filters, so the
//! filter that applies late headers never sees it.
//!
//! The connection manager's local reply config applies to it. That config also applies to local replies that do pass the
//! filters, so it has only the headers that are the same when written twice. A response override writes the others itself.

use std::collections::BTreeMap;

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use regex::Regex;

use super::header_mutation::late_response_mutations;
use super::source::HcmSource;
use crate::message::pb::accesslog::access_log_filter::FilterSpecifier;
use crate::message::pb::accesslog::{AccessLogFilter, ComparisonFilter, StatusCodeFilter, comparison_filter};
use crate::message::pb::core::header_value_option::HeaderAppendAction as Write;
use crate::message::pb::core::{HeaderValueOption, RuntimeUInt32};
use crate::message::pb::hcm::{LocalReplyConfig, ResponseMapper};
use crate::message::pb::matcher::string_matcher::MatchPattern;
use crate::message::pb::mutation_rules::header_mutation::Action;
use crate::problem::BuildError;

/// The local reply config, if the listener has late headers and a route whose responses a filter can replace.
pub(super) fn local_reply_config(source: &HcmSource<'_>) -> Result<Option<LocalReplyConfig>, BuildError> {
    if !source
        .listeners
        .iter()
        .flat_map(|chained| &chained.routes)
        .any(|route| may_replace_responses(route))
    {
        return Ok(None);
    }
    let headers_to_add = LateHeaders::of(source.listener)?.writes(true);
    let any_status = ComparisonFilter {
        op: comparison_filter::Op::Ge.into(),
        value: Some(RuntimeUInt32 {
            default_value: 0,
            runtime_key: "late_response_headers.min_status".to_owned(),
        }),
    };
    let filter = FilterSpecifier::StatusCodeFilter(StatusCodeFilter {
        comparison: Some(any_status),
    });
    let filter = Some(AccessLogFilter {
        filter_specifier: Some(filter),
    });
    Ok((!headers_to_add.is_empty()).then(|| LocalReplyConfig {
        mappers: vec![ResponseMapper {
            filter,
            headers_to_add,
            ..ResponseMapper::default()
        }],
        ..LocalReplyConfig::default()
    }))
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
    pub(crate) fn of(listener: &HttpListener) -> Result<Self, BuildError> {
        Ok(Self(
            late_response_mutations(listener)?
                .into_iter()
                .filter_map(|it| it.action)
                .collect(),
        ))
    }

    /// Drops those of `headers` that a late mutation removes.
    pub(crate) fn drop_removed(&self, headers: &mut Vec<HeaderValueOption>) {
        headers.retain(|header| !self.0.iter().any(|action| removes(action, &name_of(header))));
    }

    /// The writes that are missing from the local reply config.
    pub(crate) fn appended(&self) -> Vec<HeaderValueOption> {
        self.writes(false)
    }

    /// The writes that remain after all mutations, for the headers that are, or are not, the same when written twice.
    fn writes(&self, repeatable: bool) -> Vec<HeaderValueOption> {
        let mut by_name: BTreeMap<String, NetWrites> = BTreeMap::new();
        for action in &self.0 {
            if let Action::Append(write) = action {
                by_name.entry(name_of(write)).or_default();
            }
        }
        for (name, net) in &mut by_name {
            for action in &self.0 {
                match action {
                    Action::Append(write) if name_of(write) == *name => net.write(write),
                    _ if removes(action, name) => {
                        *net = NetWrites {
                            is_present: Some(false),
                            writes: Vec::new(),
                        }
                    }
                    _ => {}
                }
            }
        }
        by_name
            .into_values()
            .filter(|net| net.is_repeatable() == repeatable)
            .flat_map(|net| net.writes)
            .collect()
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
    fn write(&mut self, write: &HeaderValueOption) {
        match (write.append_action(), self.is_present) {
            (Write::AddIfAbsent, Some(true)) | (Write::OverwriteIfExists, Some(false)) => return,
            (Write::OverwriteIfExists, None) => {
                self.writes = vec![write.clone()];
                return;
            }
            (Write::AppendIfExistsOrAdd, None | Some(true)) | (Write::AddIfAbsent, None) => {
                self.writes.push(write.clone())
            }
            _ => {
                self.writes = vec![HeaderValueOption {
                    append_action: Write::OverwriteIfExistsOrAdd.into(),
                    ..write.clone()
                }];
            }
        }
        self.is_present = Some(true);
    }

    fn is_repeatable(&self) -> bool {
        match self.writes.as_slice() {
            [only] => only.append_action() != Write::AppendIfExistsOrAdd,
            several => several
                .first()
                .is_some_and(|first| first.append_action() == Write::OverwriteIfExistsOrAdd),
        }
    }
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
    let pattern = match action {
        Action::Remove(removed) => return removed.eq_ignore_ascii_case(name),
        Action::RemoveOnMatch(removal) => removal.key_matcher.as_ref().and_then(|it| it.match_pattern.as_ref()),
        Action::Append(_) => None,
    };
    match pattern {
        Some(MatchPattern::Exact(text)) => name == text,
        Some(MatchPattern::Prefix(text)) => name.starts_with(text),
        Some(MatchPattern::Suffix(text)) => name.ends_with(text),
        Some(MatchPattern::SafeRegex(it)) => {
            Regex::new(&format!("^(?:{})$", it.regex)).is_ok_and(|it| it.is_match(name))
        }
        _ => false,
    }
}
