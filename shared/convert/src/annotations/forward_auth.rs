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

pub(super) fn read(annotations: &mut Annotations<'_>, input: &Input) -> Option<ForwardAuth> {
    let own = annotations.take_own("auth-url");
    let is_global = annotations.flag("enable-global-auth", true) && own.is_none();
    let url = own.or_else(|| annotations.global("global-auth-url").filter(|_| is_global))?;
    let subject = |name: &str| {
        if is_global {
            format!("global-{name}")
        } else {
            name.to_owned()
        }
    };
    let mut take = |name: &str| {
        if is_global {
            annotations.global(&subject(name))
        } else {
            annotations.take_own(name)
        }
    };
    let [method, headers, sign_in, parameter, snippet, cache] = [
        "method",
        "response-headers",
        "signin",
        "signin-redirect-param",
        "snippet",
        "cache-key",
    ]
    .map(|name| take(&format!("auth-{name}")));
    if method.is_some() {
        annotations
            .notes
            .approximated(&subject("auth-method"), "Envoy uses the method of the client's request");
    }
    if cache.is_some() {
        annotations
            .notes
            .approximated(&subject("auth-cache-key"), "Envoy asks the service for every request");
    }
    if annotations.take_own("auth-proxy-set-headers").is_some() {
        let why = "the service may decide by these headers; set them with headers.earlyRequestHeaders of a \
                   ClientTrafficPolicy, and list them in extAuth.headersToExtAuth";
        annotations.close("auth-proxy-set-headers", why);
    }
    if let Some(snippet) = snippet {
        read_snippet(annotations, &subject("auth-snippet"), snippet);
    }
    let response_headers: Vec<String> = list(headers.unwrap_or_default()).map(str::to_owned).collect();
    if !response_headers.iter().all(|name| is_header_name(name)) {
        annotations.close(
            &subject("auth-response-headers"),
            "it isn't a list of header names; correct it",
        );
        return None;
    }
    let sign_in = sign_in.map(|url| {
        let difference = "the original URL isn't escaped, so its query can be cut at the first &";
        annotations.notes.approximated(&subject("auth-signin"), difference);
        if variables::format(url) != Some(variables::format_leniently(url)) {
            annotations.notes.not_converted(
                &subject("auth-signin"),
                "a variable or character that Envoy can't use is left out; edit the Location",
            );
        }
        sign_in_location(url, parameter.unwrap_or("rd"))
    });
    let name = subject("auth-url");
    let endpoint = endpoint(url, annotations, input)
        .inspect_err(|why| annotations.close(&name, why))
        .ok()?;
    let difference = "only 200 allows a request; the service gets the client's method and Host, and only the listed headers; \
                      its Set-Cookie doesn't reach an admitted client";
    annotations.notes.approximated(&name, difference);
    if endpoint
        .path
        .split('?')
        .next()
        .is_some_and(|path| path.ends_with("/oauth2/auth"))
    {
        let closest = "oauth2-proxy allows with 202, so signed-in users are refused; run it with --upstream=static://200 \
                       and set pathOverride to /, or use oidc of a SecurityPolicy";
        annotations.notes.not_converted(&name, closest);
    }
    Some(ForwardAuth {
        response_headers,
        sign_in,
        ..endpoint
    })
}

/// The Service behind `url`. Envoy sends the client's Host, so a server that selects by Host could admit everyone.
fn endpoint(url: &str, annotations: &Annotations<'_>, input: &Input) -> Result<ForwardAuth, String> {
    let ingress = annotations.ingress;
    let has_global_auth = annotations.global("global-auth-url").is_some();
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
    let in_cluster = match host.trim_end_matches('.').split('.').collect::<Vec<_>>().as_slice() {
        [name, namespace, "svc", ..] => ingress.reference(&format!("{namespace}/{name}")),
        [name, namespace] => Some(ObjectKey::new(namespace, name)).filter(|key| input.services.contains_key(key)),
        _ => None,
    };
    let (service, port, uses_tls) = match in_cluster {
        Some(service) => (service, port.unwrap_or(if is_secure { 443 } else { 80 }), is_secure),
        None => {
            let is_own = ["$host", "$http_host", "$best_http_host"].contains(&host.as_str());
            let hosts = if is_own {
                ingress.rules.iter().map(|rule| &rule.host).collect()
            } else {
                vec![&host]
            };
            let mut services = hosts.into_iter().map(|host| {
                published_service(host, &path, has_global_auth, input).filter(|_| matches!(port, None | Some(80 | 443)))
            });
            let first = services
                .next()
                .flatten()
                .filter(|first| services.all(|it| it.as_ref() == Some(first)));
            let (service, port) = first.ok_or_else(|| {
                format!(
                    "Envoy can't send {host} as the Host; use the service's address in the cluster \
                     (NAME.NAMESPACE.svc), or add the Ingress of {host} to the input"
                )
            })?;
            (service, port, false)
        }
    };
    Ok(ForwardAuth {
        service,
        port,
        uses_tls,
        path,
        response_headers: Vec::new(),
        sign_in: None,
    })
}

/// The Service that an Ingress publishes `path` of `host` with, if it passes the request on unchanged and unchecked.
fn published_service(host: &str, path: &str, has_global_auth: bool, input: &Input) -> Option<(ObjectKey, u16)> {
    let path = path.split('?').next()?;
    let matches = |it: &Path| {
        let below = path.strip_prefix(it.path.trim_end_matches('/'));
        if it.is_exact {
            it.path == path
        } else {
            below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        }
    };
    let of_host = input.ingresses.values().flat_map(|ingress| {
        let rules = ingress.rules.iter().filter(|rule| rule.host == host);
        rules.flat_map(|rule| &rule.paths).map(move |path| (ingress, path))
    });
    let all: Vec<_> = of_host.collect();
    let has_any = |ingress: &Ingress, names: &str| names.split(' ').any(|name| ingress.annotation(name).is_some());
    if all
        .iter()
        .any(|(it, _)| has_any(it, "use-regex rewrite-target server-snippet canary"))
    {
        return None;
    }
    let rank = |path: &Path| (path.is_exact, path.path.len());
    let matching = || all.iter().filter(|(_, it)| matches(it));
    let (ingress, best) = matching().max_by_key(|(_, it)| rank(it))?;
    let is_ambiguous = matching().any(|(_, it)| rank(it) == rank(best) && it.backend != best.backend);
    if is_ambiguous || (has_global_auth && ingress.annotation("enable-global-auth") != Some("false")) {
        return None;
    }
    let changes = "auth-url auth-type configuration-snippet upstream-vhost permanent-redirect temporal-redirect";
    let is_plain = ingress
        .annotation("backend-protocol")
        .is_none_or(|it| it.eq_ignore_ascii_case("http"));
    input
        .resolve(&best.backend)
        .filter(|_| is_plain && !has_any(ingress, changes))
}

fn read_snippet(annotations: &mut Annotations<'_>, subject: &str, snippet: &str) {
    let Some(directives) = directives::parse(snippet) else {
        return annotations.close(subject, "it isn't valid nginx configuration");
    };
    for directive in directives {
        let is_known = |name: &str, value: &str| {
            KNOWN_HEADERS
                .iter()
                .any(|(known, values)| known.eq_ignore_ascii_case(name) && values.contains(&value))
        };
        match directive.words().as_slice() {
            ["proxy_set_header", name, value] if is_known(name, value) => annotations.notes.converted(subject),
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
    let query = url.split_once('?').map(|(_, query)| query);
    if query.is_some_and(|query| query.split('&').any(|it| it.split('=').next() == Some(parameter))) {
        return location;
    }
    format!(
        "{location}{}{}={ORIGINAL_URL}",
        if query.is_some() { '&' } else { '?' },
        variables::literal(parameter)
    )
}
