//! Snippets of nginx configuration. A few directives are recognized, and any unknown one may restrict access.

use gateway_ir::values::regular_expression::RegularExpression;

use super::address_lists::AddressRule;
use super::reader::{Annotations, Closure};
use crate::controller::ClientAddress;
use crate::nginx::directives::{self, Directive};
use crate::nginx::reply::Reply;
use crate::nginx::url::is_plain_path;
use crate::nginx::variables;
use crate::ranges::ranges;
use crate::syntax::is_header_name;

/// The beginnings of directives that only tune nginx.
const TUNING: &str = "proxy_buffer proxy_busy_buffers_size proxy_request_buffering proxy_max_temp_file_size \
    proxy_http_version client_body_buffer_size client_header_buffer_size large_client_header_buffers server_tokens \
    access_log error_log log_not_found ssl_stapling ssl_session_ keepalive_ tcp_no chunked_transfer_encoding \
    default_type limit_req_status limit_conn_status http2_ sendfile";

/// The beginnings of directives that can't restrict access, and the closest option.
const HARMLESS: &[(&str, &str)] = &[
    ("gzip brotli", "set compressor in a BackendTrafficPolicy"),
    (
        "proxy_cache proxy_no_cache proxy_ignore_headers expires",
        "Envoy has no cache",
    ),
    (
        "proxy_read_timeout proxy_send_timeout proxy_connect_timeout send_timeout grpc_read_timeout grpc_send_timeout \
         client_body_timeout",
        "set timeout in a BackendTrafficPolicy",
    ),
    ("client_max_body_size", "set requestBuffer in a BackendTrafficPolicy"),
    ("proxy_ssl_name proxy_ssl_server_name", "set tls.sni of the Backend"),
    (
        "proxy_redirect proxy_cookie_ sub_filter charset",
        "edit the response with Lua in an EnvoyExtensionPolicy",
    ),
    ("log_format", "set telemetry.accessLog in an EnvoyProxy"),
];

/// Request headers that Envoy manages itself.
const MANAGED_HEADERS: &str = "upgrade connection x-forwarded-for";

/// Changes to headers. Values are Envoy format strings.
#[derive(Clone, Debug, Default)]
pub(crate) struct HeaderChanges {
    pub(crate) set: Vec<(String, String)>,
    pub(crate) add: Vec<(String, String)>,
    pub(crate) remove: Vec<String>,
}

/// The recognized part of a snippet.
#[derive(Debug, Default)]
pub(crate) struct Snippet {
    pub(crate) request: HeaderChanges,
    pub(crate) response: HeaderChanges,
    pub(crate) addresses: Vec<AddressRule>,
    /// The response to all requests.
    pub(crate) reply: Option<Reply>,
    /// `location` blocks that only respond.
    pub(crate) locations: Vec<(SnippetPath, Reply)>,
}

#[derive(Debug)]
pub(crate) enum SnippetPath {
    Exact(String),
    /// The beginning of the path, regardless of segments.
    Beginning(String),
    /// It matches a part of the path.
    Regex {
        pattern: String,
        ignores_case: bool,
    },
}

impl Snippet {
    pub(crate) const fn may_restrict(&self) -> bool {
        self.reply.is_some() || !self.addresses.is_empty() || !self.locations.is_empty()
    }
}

impl SnippetPath {
    /// Whether it is an expression that matches `path`.
    pub(crate) fn is_regex_for(&self, path: &str) -> bool {
        let Self::Regex { pattern, ignores_case } = self else {
            return false;
        };
        regex::RegexBuilder::new(pattern)
            .case_insensitive(*ignores_case)
            .build()
            .is_ok_and(|it| it.is_match(path))
    }
}

/// The configuration snippet and the server snippet.
pub(super) fn read(annotations: &mut Annotations<'_>) -> (Snippet, Option<Snippet>) {
    for name in ["block-referers", "block-user-agents", "plugins"] {
        if annotations.global(name).is_some() {
            annotations.close(
                name,
                "this key of the ConfigMap restricts access; use authorization of a SecurityPolicy",
            );
        }
    }
    let mut of_paths = Snippet::default();
    let mut of_hosts = None;
    let sources = [
        (
            "location-snippet",
            annotations.global("location-snippet"),
            Closure::Paths,
        ),
        (
            "configuration-snippet",
            annotations.take_own("configuration-snippet"),
            Closure::Paths,
        ),
        ("http-snippet", annotations.global("http-snippet"), Closure::Hosts),
        ("server-snippet", annotations.global("server-snippet"), Closure::Hosts),
        ("server-snippet", annotations.take_own("server-snippet"), Closure::Hosts),
    ];
    for (subject, text, scope) in sources {
        let Some(text) = text else { continue };
        let snippet = if scope == Closure::Paths {
            &mut of_paths
        } else {
            of_hosts.get_or_insert_default()
        };
        let mut reader = SnippetReader {
            annotations,
            subject,
            scope,
            snippet,
        };
        match directives::parse(text) {
            Some(directives) => directives.iter().for_each(|directive| reader.read(directive)),
            None => reader
                .annotations
                .close_scope(scope, subject, "it isn't valid nginx configuration"),
        }
    }
    (of_paths, of_hosts)
}

struct SnippetReader<'r, 'a> {
    annotations: &'r mut Annotations<'a>,
    subject: &'static str,
    /// What the snippet applies to.
    scope: Closure,
    snippet: &'r mut Snippet,
}

impl SnippetReader<'_, '_> {
    fn read(&mut self, directive: &Directive) {
        let words = directive.words();
        let begins = |beginnings: &str| {
            beginnings
                .split(' ')
                .any(|it| words.first().is_some_and(|name| name.starts_with(it)))
        };
        let notes = &mut self.annotations.notes;
        let subject = self.subject;
        let closest = HARMLESS.iter().find(|(beginnings, _)| begins(beginnings));
        match (words.as_slice(), closest) {
            (["proxy_ssl_verify" | "auth_basic", "off"], _) => notes.not_needed(subject, ""),
            _ if begins(TUNING) => notes.not_needed(subject, ""),
            (_, Some((_, closest))) => notes.not_converted(subject, &format!("`{directive}`: {closest}")),
            _ if self.convert(directive).is_some() => self.annotations.notes.converted(subject),
            _ => {
                let why = format!(
                    "`{directive}` isn't converted, and may restrict access; write a rule or a SecurityPolicy for it"
                );
                self.annotations.close_scope(self.scope, subject, &why);
            }
        }
    }

    /// Adds `directive` to the snippet; `None` if it isn't recognized.
    fn convert(&mut self, directive: &Directive) -> Option<()> {
        match (directive.words().as_slice(), &directive.block) {
            (["location", path @ ..], Some(block)) if self.scope == Closure::Hosts => {
                self.snippet.locations.push((snippet_path(path)?, reply_of(block)?));
            }
            (_, Some(_)) => return None,
            (["return", arguments @ ..], None) => {
                let reply = Reply::of_return(arguments, None)?;
                if reply.adds_query() {
                    self.annotations
                        .notes
                        .approximated(self.subject, "the redirect keeps the request's query");
                }
                self.snippet.reply.get_or_insert(reply);
            }
            ([action @ ("allow" | "deny"), range], None) => {
                let knows_client = self.annotations.controller.client_address != ClientAddress::Unconverted;
                let ranges = if *range == "all" {
                    None
                } else {
                    Some(ranges([*range].into_iter()).filter(|_| knows_client)?)
                };
                self.snippet.addresses.push(AddressRule {
                    allows: *action == "allow",
                    ranges,
                });
            }
            (["proxy_set_header" | "grpc_set_header", name, value], None) => self.set_request_header(name, value)?,
            (["add_header", name, value] | ["add_header", name, value, "always"], None) if is_header_name(name) => {
                let value = self.format(name, value);
                self.snippet
                    .response
                    .add
                    .extend(value.map(|value| ((*name).to_owned(), value)));
            }
            (["more_set_headers", headers @ ..], None) if headers.iter().all(|it| !it.starts_with('-')) => {
                for header in headers {
                    let (name, value) = header.split_once(':').unwrap_or((header, ""));
                    let name = Some(name.trim()).filter(|name| is_header_name(name))?;
                    match self.format(name, value.trim()) {
                        Some(value) => self.snippet.response.set.push((name.to_owned(), value)),
                        None => self.snippet.response.remove.push(name.to_owned()),
                    }
                }
            }
            (["proxy_hide_header" | "more_clear_headers", names @ ..], None) => {
                let valid = names
                    .iter()
                    .map(|name| (is_header_name(name) && !name.starts_with('-')).then(|| (*name).to_owned()));
                self.snippet.response.remove.extend(valid.collect::<Option<Vec<_>>>()?);
            }
            _ => return None,
        }
        Some(())
    }

    fn set_request_header(&mut self, name: &str, value: &str) -> Option<()> {
        let lowercase = Some(name.to_ascii_lowercase()).filter(|name| is_header_name(name))?;
        // Each location sets headers, and then nginx inherits none from the server.
        let is_unused = self.scope == Closure::Hosts;
        let is_unchanged = value == format!("$http_{}", lowercase.replace('-', "_"));
        if is_unused || is_unchanged || MANAGED_HEADERS.split(' ').any(|it| it == lowercase) {
            return Some(());
        }
        if lowercase == "host" {
            if value != "$host" {
                self.annotations
                    .notes
                    .not_converted(self.subject, "set the Host with hostname of a URLRewrite filter");
            }
            return Some(());
        }
        let format = self.format(name, value);
        // Envoy skips an empty value. The client's own must not reach the backend then.
        if format.is_none() || value.contains("$http_") {
            self.snippet.request.remove.push(name.to_owned());
        }
        self.snippet
            .request
            .set
            .extend(format.map(|format| (name.to_owned(), format)));
        Some(())
    }

    /// The value of the header `name` as a format string; `None` if it is empty or has an unknown variable.
    fn format(&mut self, name: &str, value: &str) -> Option<String> {
        let format = variables::format(value);
        if format.is_none() {
            let closest = format!(
                "the header {name} isn't ASCII or has a variable that Envoy lacks; set it with a header filter"
            );
            self.annotations.notes.not_converted(self.subject, &closest);
        }
        format.filter(|format| !format.is_empty())
    }
}

fn snippet_path(words: &[&str]) -> Option<SnippetPath> {
    match words {
        ["=", path] if is_plain_path(path) => Some(SnippetPath::Exact((*path).to_owned())),
        [path] if is_plain_path(path) => Some(SnippetPath::Beginning((*path).to_owned())),
        [modifier @ ("~" | "~*"), pattern] if RegularExpression::new(*pattern).is_ok() => Some(SnippetPath::Regex {
            pattern: (*pattern).to_owned(),
            ignores_case: *modifier == "~*",
        }),
        _ => None,
    }
}

/// The response of a `location` block that does nothing else.
fn reply_of(block: &[Directive]) -> Option<Reply> {
    let mut returned = None;
    let mut content_type = None;
    let mut denies = false;
    for directive in block {
        match directive.words().as_slice() {
            ["return", arguments @ ..] => returned = returned.or(Some(arguments.to_vec())),
            ["default_type", value] | ["add_header", "Content-Type", value] => content_type = Some(*value),
            ["deny", "all"] => denies = true,
            ["auth_basic" | "access_log" | "log_not_found", "off"] => {}
            _ => return None,
        }
    }
    // `return` runs before the access checks.
    Reply::of_return(&returned.or_else(|| denies.then(|| vec!["403"]))?, content_type)
}
