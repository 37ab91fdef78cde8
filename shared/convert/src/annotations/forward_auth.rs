//! Forward authentication: `auth-url`, and the redirect to a sign-in page.

use gateway_api::kubernetes::metadata::ObjectKey;

use super::reader::Annotations;
use crate::ingress::{Ingress, Path};
use crate::input::Input;
use crate::nginx::directives;
use crate::nginx::url::Url;
use crate::nginx::variables::{self, ORIGINAL_URL};
use crate::syntax::{is_header_name, list};

/// The headers that the listeners set for the service, and the values that a snippet may give them to the same effect.
const KNOWN_HEADERS: &[(&str, &[&str])] = &[
    ("x-forwarded-method", &["$request_method"]),
    ("x-original-method", &["$request_method"]),
    ("x-forwarded-host", &["$host", "$http_host", "$best_http_host"]),
    ("x-forwarded-proto", &["$scheme", "$pass_access_scheme"]),
    ("x-forwarded-uri", &["$request_uri"]),
    (
        "x-original-url",
        &["$scheme://$http_host$request_uri", "$scheme://$host$request_uri"],
    ),
    ("x-forwarded-for", &["$remote_addr"]),
];

#[derive(Debug)]
pub(crate) struct ForwardAuth {
    pub(crate) service: ObjectKey,
    pub(crate) port: u16,
    pub(crate) uses_tls: bool,
    pub(crate) path: String,
    /// The headers of the service's response that the backend gets.
    pub(crate) response_headers: Vec<String>,
    /// Where a 401 sends the client, as an Envoy format string.
    pub(crate) sign_in: Option<String>,
}

/// Where the settings of forward authentication come from.
#[derive(Clone, Copy)]
enum Origin {
    Annotations,
    /// Its keys have the names of the annotations, with `global-` before them.
    ConfigMap,
}

impl Origin {
    /// The name that the setting of the annotation `name` has here.
    fn subject(self, name: &str) -> String {
        match self {
            Self::Annotations => name.to_owned(),
            Self::ConfigMap => format!("global-{name}"),
        }
    }

    fn take<'a>(self, annotations: &mut Annotations<'a>, name: &str) -> Option<&'a str> {
        match self {
            Self::Annotations => annotations.take_own(name),
            Self::ConfigMap => annotations.global(&self.subject(name)),
        }
    }
}

pub(super) fn read(annotations: &mut Annotations<'_>, input: &Input) -> Option<ForwardAuth> {
    let own_url = annotations.take_own("auth-url");
    let allows_global = annotations.flag("enable-global-auth", true);
    let (origin, url) = match own_url {
        Some(url) => (Origin::Annotations, url),
        None if allows_global => (Origin::ConfigMap, annotations.global("global-auth-url")?),
        None => return None,
    };

    let headers = origin.take(annotations, "auth-response-headers");
    let sign_in_url = origin.take(annotations, "auth-signin");
    let sign_in_parameter = origin.take(annotations, "auth-signin-redirect-param").unwrap_or("rd");
    read_request_settings(annotations, origin);

    let response_headers: Vec<String> = list(headers.unwrap_or_default()).map(str::to_owned).collect();
    if !response_headers.iter().all(|name| is_header_name(name)) {
        annotations.close(
            &origin.subject("auth-response-headers"),
            "it isn't a list of header names; correct it",
        );
        return None;
    }

    if let Some(url) = sign_in_url {
        note_sign_in(annotations, &origin.subject("auth-signin"), url);
    }

    let subject = origin.subject("auth-url");
    let endpoint = match endpoint(url, annotations, input) {
        Ok(endpoint) => endpoint,
        Err(why) => {
            annotations.close(&subject, &why);
            return None;
        }
    };
    note_service_differences(annotations, &subject, &endpoint.path);

    Some(ForwardAuth {
        response_headers,
        sign_in: sign_in_url.map(|url| sign_in_location(url, sign_in_parameter)),
        ..endpoint
    })
}

/// Reads the settings that change the request to the authorization service.
fn read_request_settings(annotations: &mut Annotations<'_>, origin: Origin) {
    for (name, difference) in [
        ("auth-method", "Envoy uses the method of the client's request"),
        ("auth-cache-key", "Envoy asks the service for every request"),
    ] {
        if origin.take(annotations, name).is_some() {
            annotations.notes.approximated(&origin.subject(name), difference);
        }
    }
    if annotations.take_own("auth-proxy-set-headers").is_some() {
        let why = "the service may decide by these headers; set them with headers.earlyRequestHeaders of a \
                   ClientTrafficPolicy, and list them in extAuth.headersToExtAuth";
        annotations.close("auth-proxy-set-headers", why);
    }
    if let Some(snippet) = origin.take(annotations, "auth-snippet") {
        read_snippet(annotations, &origin.subject("auth-snippet"), snippet);
    }
}

/// Notes how the redirect to the sign-in page at `url` differs.
fn note_sign_in(annotations: &mut Annotations<'_>, subject: &str, url: &str) {
    let difference = "the original URL isn't escaped, so its query can be cut at the first &";
    annotations.notes.approximated(subject, difference);
    if variables::format(url) != Some(variables::format_leniently(url)) {
        annotations.notes.not_converted(
            subject,
            "a variable or character that Envoy can't use is left out; edit the Location",
        );
    }
}

/// Notes how Envoy's exchange with the service at `path` differs.
fn note_service_differences(annotations: &mut Annotations<'_>, subject: &str, path: &str) {
    let difference = "only 200 allows a request; the service gets the client's method and Host, and only the listed headers; \
                      its Set-Cookie doesn't reach an admitted client";
    annotations.notes.approximated(subject, difference);
    if without_query(path).ends_with("/oauth2/auth") {
        let closest = "oauth2-proxy allows with 202, so signed-in users are refused; run it with --upstream=static://200 \
                       and set pathOverride to /, or use oidc of a SecurityPolicy";
        annotations.notes.not_converted(subject, closest);
    }
}

fn without_query(target: &str) -> &str {
    target.split_once('?').map_or(target, |(path, _)| path)
}

/// The Service behind `url`. Envoy sends the client's Host, so a server that selects by Host could admit everyone.
fn endpoint(url: &str, annotations: &Annotations<'_>, input: &Input) -> Result<ForwardAuth, String> {
    let Url {
        is_secure,
        host,
        port,
        rest,
    } = Url::parse(url).ok_or("it isn't a valid http:// or https:// URL; correct it")?;
    if rest.contains('$') {
        return Err("Envoy can't put variables in the path; use a fixed one".to_owned());
    }
    let path = if rest.starts_with('/') {
        rest
    } else {
        format!("/{rest}")
    };

    if let Some(service) = cluster_service(&host, annotations.ingress, input) {
        return Ok(ForwardAuth {
            service,
            port: port.unwrap_or(if is_secure { 443 } else { 80 }),
            uses_tls: is_secure,
            path,
            response_headers: Vec::new(),
            sign_in: None,
        });
    }

    let is_controller_port = matches!(port, None | Some(80 | 443));
    if is_controller_port && let Some((service, port)) = service_behind_controller(&host, &path, annotations, input) {
        return Ok(ForwardAuth {
            service,
            port,
            uses_tls: false,
            path,
            response_headers: Vec::new(),
            sign_in: None,
        });
    }

    Err(format!(
        "Envoy can't send {host} as the Host; use the service's address in the cluster \
         (NAME.NAMESPACE.svc), or add the Ingress of {host} to the input"
    ))
}

/// The Service whose DNS name in the cluster is `host`.
fn cluster_service(host: &str, ingress: &Ingress, input: &Input) -> Option<ObjectKey> {
    let labels: Vec<&str> = host.trim_end_matches('.').split('.').collect();
    match labels.as_slice() {
        [name, namespace, "svc", ..] => ingress.reference(&format!("{namespace}/{name}")),
        // Two labels can also be a public domain, so the Service has to be in the input.
        [name, namespace] => {
            let service = ObjectKey::new(namespace, name);
            input.services.contains_key(&service).then_some(service)
        }
        _ => None,
    }
}

/// The Service and port that the controller sends `path` of `host` to. If `host` is a variable for the request's host,
/// all hosts of the Ingress have to lead to the same one.
fn service_behind_controller(
    host: &str,
    path: &str,
    annotations: &Annotations<'_>,
    input: &Input,
) -> Option<(ObjectKey, u16)> {
    let has_global_auth = annotations.global("global-auth-url").is_some();
    if !["$host", "$http_host", "$best_http_host"].contains(&host) {
        return published_service(host, path, has_global_auth, input);
    }

    let (first_rule, other_rules) = annotations.ingress.rules.split_first()?;
    let service = published_service(&first_rule.host, path, has_global_auth, input)?;
    for rule in other_rules {
        if published_service(&rule.host, path, has_global_auth, input)? != service {
            return None;
        }
    }
    Some(service)
}

/// The Service that an Ingress publishes `path` of `host` with, if it passes the request on unchanged and unchecked.
fn published_service(host: &str, path: &str, has_global_auth: bool, input: &Input) -> Option<(ObjectKey, u16)> {
    let mut candidates = paths_of_host(host, input);
    let changes_routing = ["use-regex", "rewrite-target", "server-snippet", "canary"];
    if candidates.iter().any(|(ingress, _)| has_any(ingress, &changes_routing)) {
        return None;
    }

    candidates.retain(|(_, candidate)| covers(candidate, without_query(path)));
    let rank = |path: &Path| (path.is_exact, path.path.len());
    let (ingress, best) = candidates.iter().max_by_key(|(_, candidate)| rank(candidate))?;
    let is_ambiguous = candidates
        .iter()
        .any(|(_, other)| rank(other) == rank(best) && other.backend != best.backend);
    if is_ambiguous || !forwards_unchanged(ingress, has_global_auth) {
        return None;
    }
    input.resolve(&best.backend)
}

/// The paths that all Ingresses have for `host`.
fn paths_of_host<'i>(host: &str, input: &'i Input) -> Vec<(&'i Ingress, &'i Path)> {
    let mut paths = Vec::new();
    for ingress in input.ingresses.values() {
        for rule in ingress.rules.iter().filter(|rule| rule.host == host) {
            paths.extend(rule.paths.iter().map(|path| (ingress, path)));
        }
    }
    paths
}

/// Whether the path of an Ingress matches the path of a request.
fn covers(path: &Path, requested: &str) -> bool {
    if path.is_exact {
        return path.path == requested;
    }
    let below = requested.strip_prefix(path.path.trim_end_matches('/'));
    below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Whether `ingress` sends requests to its backend over plain HTTP, unchanged and without authentication.
fn forwards_unchanged(ingress: &Ingress, has_global_auth: bool) -> bool {
    let uses_global_auth = has_global_auth && ingress.annotation("enable-global-auth") != Some("false");
    let uses_plain_http = ingress
        .annotation("backend-protocol")
        .is_none_or(|protocol| protocol.eq_ignore_ascii_case("http"));
    let changes_request = [
        "auth-url",
        "auth-type",
        "configuration-snippet",
        "upstream-vhost",
        "permanent-redirect",
        "temporal-redirect",
    ];
    !uses_global_auth && uses_plain_http && !has_any(ingress, &changes_request)
}

fn has_any(ingress: &Ingress, annotations: &[&str]) -> bool {
    annotations.iter().any(|name| ingress.annotation(name).is_some())
}

/// Whether the listeners already give the header `name` this value.
fn is_known_header(name: &str, value: &str) -> bool {
    KNOWN_HEADERS
        .iter()
        .any(|(known, values)| known.eq_ignore_ascii_case(name) && values.contains(&value))
}

fn read_snippet(annotations: &mut Annotations<'_>, subject: &str, snippet: &str) {
    let Some(directives) = directives::parse(snippet) else {
        return annotations.close(subject, "it isn't valid nginx configuration");
    };
    for directive in directives {
        match directive.words().as_slice() {
            ["proxy_set_header", name, value] if is_known_header(name, value) => annotations.notes.converted(subject),
            ["auth_request_set", variable, _] => {
                annotations
                    .notes
                    .approximated(subject, &format!("{variable} is empty where it is used"));
            }
            _ => annotations.close(
                subject,
                &format!("`{directive}` may change the decision; see extAuth of a SecurityPolicy"),
            ),
        }
    }
}

/// The Location of the redirect to `url`, which gets the original URL in `parameter` unless it has that already.
fn sign_in_location(url: &str, parameter: &str) -> String {
    let location = variables::format_leniently(url);
    let separator = match url.split_once('?') {
        Some((_, query)) if has_parameter(query, parameter) => return location,
        Some(_) => '&',
        None => '?',
    };
    format!("{location}{separator}{}={ORIGINAL_URL}", variables::literal(parameter))
}

fn has_parameter(query: &str, name: &str) -> bool {
    query.split('&').any(|pair| pair.split('=').next() == Some(name))
}
