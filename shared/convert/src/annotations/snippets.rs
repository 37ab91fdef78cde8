//! Snippets of nginx configuration. A few directives are recognized, and any unknown one may restrict access.

use gateway_api::gateway_api::control_headers;
use gateway_ir::values::regular_expression::RegularExpression;

use super::address_lists::{self, AddressRule};
use super::reader::{Annotations, Closure};
use crate::nginx::directives::{self, Directive};
use crate::nginx::reply::Reply;
use crate::nginx::url::is_plain_path;
use crate::nginx::variables;
use crate::ranges::ranges;
use crate::syntax::{is_header_name, is_one_of, look_up_by_beginning, starts_with_any};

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

/// Directives that each location already has.
const SET_IN_LOCATIONS: &str = "proxy_buffering proxy_buffer_size proxy_buffers proxy_request_buffering \
    proxy_max_temp_file_size proxy_http_version";

/// The beginnings of variables that nginx or the controller reads.
const USED_VARIABLES: &str = "$proxy_ $pass_ $best_http_host $http_ $arg $limit_ $auth $force_ $ssl_ $cors $target $preserve_ \
    $use_port $redirect_to $balancer_ $cache_key $tmp_cache_key $escaped_request_uri $req_id $block_";

/// Request headers that Envoy manages itself, beside those that delimit the body.
const MANAGED_HEADERS: &str = "connection x-forwarded-for";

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
        /// `None` if it can't be compiled here.
        compiled: Option<regex::Regex>,
    },
}

impl HeaderChanges {
    /// Adds the changes of the enclosing block. nginx applies those first, and inherits `add_header` only where there is none.
    pub(crate) fn inherit(&mut self, Self { set, add, remove }: Self) {
        self.set.splice(0..0, set);
        if self.add.is_empty() {
            self.add = add;
        }
        self.remove.extend(remove);
    }
}

impl Snippet {
    /// Adds what the enclosing block has. Its address rules apply only where there are none.
    fn inherit(&mut self, outer: Self) {
        self.response.inherit(outer.response);
        if self.addresses.is_empty() {
            self.addresses = outer.addresses;
        }
        self.reply = self.reply.take().or(outer.reply);
        self.locations.extend(outer.locations);
    }

    pub(crate) const fn may_restrict(&self) -> bool {
        self.reply.is_some() || !self.addresses.is_empty() || !self.locations.is_empty()
    }
}

impl SnippetPath {
    /// Whether it is an expression that matches `path`.
    pub(crate) fn is_regex_for(&self, path: &str) -> bool {
        matches!(self, Self::Regex { compiled: Some(regex), .. } if regex.is_match(path))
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

    // The template has an annotation before the key of the ConfigMap.
    let location_snippets = [
        ("configuration-snippet", annotations.take_own("configuration-snippet")),
        ("location-snippet", annotations.global("location-snippet")),
    ];
    let server_snippets = [
        ("server-snippet", annotations.take_own("server-snippet")),
        ("server-snippet", annotations.global("server-snippet")),
    ];
    let for_paths = combine(annotations, &location_snippets, Closure::Paths);
    let mut for_hosts = combine(annotations, &server_snippets, Closure::Hosts);
    let http_snippet = [("http-snippet", annotations.global("http-snippet"))];
    if let Some(inherited) = combine(annotations, &http_snippet, Closure::Hosts) {
        for_hosts.get_or_insert_default().inherit(inherited);
    }
    (for_paths.unwrap_or_default(), for_hosts)
}

/// Reads the texts of `sources` into one snippet for `scope`; `None` if none of them is set.
fn combine(
    annotations: &mut Annotations<'_>,
    sources: &[(&'static str, Option<&str>)],
    scope: Closure,
) -> Option<Snippet> {
    let mut combined: Option<Snippet> = None;
    for &(subject, text) in sources {
        let Some(text) = text else { continue };
        let snippet = combined.get_or_insert_default();
        let Some(directives) = directives::parse(text) else {
            annotations.close_scope(scope, subject, "it isn't valid nginx configuration");
            continue;
        };
        let mut reader = SnippetReader {
            annotations,
            subject,
            scope,
            snippet,
        };
        for directive in &directives {
            reader.read(directive);
        }
    }
    combined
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
        let name = words.first().copied().unwrap_or_default();
        let subject = self.subject;
        let is_default = matches!(words.as_slice(), ["proxy_ssl_verify" | "auth_basic", "off"]);
        // Whatever reads such a variable is reported itself.
        let sets_own_variable =
            matches!(words.as_slice(), ["set", variable, _] if !starts_with_any(variable, USED_VARIABLES));

        let is_root_location = matches!(words.as_slice(), ["location", "/"]);
        if is_root_location || (self.scope == Closure::Paths && is_one_of(name, SET_IN_LOCATIONS)) {
            let why = format!("nginx rejects `{directive}`, because ingress-nginx writes that too; remove it");
            self.annotations.close_scope(self.scope, subject, &why);
        } else if is_default || sets_own_variable || starts_with_any(name, TUNING) {
            self.annotations.notes.not_needed(subject, "");
        } else if let Some(closest) = look_up_by_beginning(HARMLESS, name) {
            self.annotations
                .notes
                .not_converted(subject, &format!("`{directive}`: {closest}"));
        } else if self.convert(directive).is_some() {
            self.annotations.notes.converted(subject);
        } else {
            let why = format!(
                "`{directive}` isn't converted, and may restrict access; write a rule or a SecurityPolicy for it"
            );
            self.annotations.close_scope(self.scope, subject, &why);
        }
    }

    /// Adds `directive` to the snippet; `None` if it isn't recognized. The methods for each directive do the same.
    fn convert(&mut self, directive: &Directive) -> Option<()> {
        let words = directive.words();
        if let Some(block) = &directive.block {
            return match words.as_slice() {
                ["location", path @ ..] if self.scope == Closure::Hosts => self.add_location(path, block),
                _ => None,
            };
        }
        match words.as_slice() {
            ["return", arguments @ ..] => self.set_reply(arguments),
            ["allow", range] => self.add_address_rule(true, range),
            ["deny", range] => self.add_address_rule(false, range),
            ["proxy_set_header" | "grpc_set_header", name, value] => self.set_request_header(name, value),
            ["add_header", name, value, "always"] => self.add_response_header(name, value),
            ["add_header", name, value] => {
                let difference = "add_header also applies to responses with an error status";
                self.annotations.notes.approximated(self.subject, difference);
                self.add_response_header(name, value)
            }
            ["more_set_headers", headers @ ..] => self.set_response_headers(headers),
            ["proxy_hide_header" | "more_clear_headers", names @ ..] => self.remove_response_headers(names),
            _ => None,
        }
    }

    fn add_location(&mut self, path: &[&str], block: &[Directive]) -> Option<()> {
        self.snippet
            .locations
            .push((snippet_path(path)?, location_reply(block)?));
        Some(())
    }

    /// Only the first `return` has an effect.
    fn set_reply(&mut self, arguments: &[&str]) -> Option<()> {
        let reply = Reply::from_return(arguments, None)?;
        if reply.adds_query() {
            self.annotations
                .notes
                .approximated(self.subject, "the redirect keeps the request's query");
        }
        self.snippet.reply.get_or_insert(reply);
        Some(())
    }

    fn add_address_rule(&mut self, allows: bool, range: &str) -> Option<()> {
        let ranges = match range {
            "all" => None,
            range => Some(ranges(std::iter::once(range))?),
        };
        if let Some(ranges) = &ranges
            && !address_lists::can_check(self.annotations, self.subject, allows, ranges)
        {
            return Some(());
        }
        self.snippet.addresses.push(AddressRule { allows, ranges });
        Some(())
    }

    fn add_response_header(&mut self, name: &str, value: &str) -> Option<()> {
        if !is_header_name(name) {
            return None;
        }
        if let Some(value) = self.format(name, value) {
            self.snippet.response.add.push((name.to_owned(), value));
        }
        Some(())
    }

    /// Each of `headers` is `Name: value`. Options such as `-s 404` aren't recognized.
    fn set_response_headers(&mut self, headers: &[&str]) -> Option<()> {
        if headers.iter().any(|header| header.starts_with('-')) {
            return None;
        }
        for header in headers {
            let (name, value) = header.split_once(':').unwrap_or((header, ""));
            let name = name.trim();
            if !is_header_name(name) {
                return None;
            }
            match self.format(name, value.trim()) {
                Some(value) => self.snippet.response.set.push((name.to_owned(), value)),
                None => self.snippet.response.remove.push(name.to_owned()),
            }
        }
        Some(())
    }

    fn remove_response_headers(&mut self, names: &[&str]) -> Option<()> {
        if names.iter().any(|name| !is_header_name(name) || name.starts_with('-')) {
            return None;
        }
        self.snippet
            .response
            .remove
            .extend(names.iter().map(|name| (*name).to_owned()));
        Some(())
    }

    fn set_request_header(&mut self, name: &str, value: &str) -> Option<()> {
        if !is_header_name(name) {
            return None;
        }
        let lowercase = name.to_ascii_lowercase();

        // Each location sets headers, and then nginx inherits none from the server.
        let is_unused = self.scope == Closure::Hosts;
        let is_unchanged = value == format!("$http_{}", lowercase.replace('-', "_"));
        let is_managed = MANAGED_HEADERS.split(' ').any(|managed| managed == lowercase);
        if is_unused || is_unchanged || is_managed || control_headers::is_framing(name) {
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

        if starts_with_any(&lowercase, "x-forwarded- x-real-ip x-scheme x-request-id") {
            let difference = "a header that ingress-nginx also sets gets only the snippet's value, and not both";
            self.annotations.notes.approximated(self.subject, difference);
        }

        let format = self.format(name, value);
        // Envoy skips an empty value. The client's own must not reach the backend then.
        if format.is_none() || value.contains("$http_") {
            self.snippet.request.remove.push(name.to_owned());
        }
        if let Some(format) = format {
            self.snippet.request.set.push((name.to_owned(), format));
        }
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
            compiled: regex::RegexBuilder::new(pattern)
                .case_insensitive(*modifier == "~*")
                .build()
                .ok(),
        }),
        _ => None,
    }
}

/// The response of a `location` block that does nothing else.
fn location_reply(block: &[Directive]) -> Option<Reply> {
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
    match returned {
        Some(arguments) => Reply::from_return(&arguments, content_type),
        None if denies => Reply::from_return(&["403"], content_type),
        None => None,
    }
}
