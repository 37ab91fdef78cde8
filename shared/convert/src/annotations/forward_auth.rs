//! Forward authentication: `auth-url`, and the redirect to a sign-in page.
//!
//! `extAuth` of a SecurityPolicy asks with the client's method and Host, and accepts only 200. So the settings here are
//! those of a script that asks as nginx does, `manifests/forward_auth.lua`. Their texts may have nginx variables.

use std::collections::BTreeMap;
use std::net::IpAddr;

use gateway_api::gateway_api::control_headers;
use gateway_api::kubernetes::metadata::ObjectKey;

use super::reader::Annotations;
use crate::ingress::Backend;
use crate::input::Input;
use crate::input::services::ResolvedPort;
use crate::nginx::directives;
use crate::nginx::url::{Url, is_hostname};
use crate::nginx::variables;
use crate::syntax::{boolean, contains_any, is_header_name, is_one_of, list};

/// The variables that the script knows, besides those for request headers.
const VARIABLES: &str = "host http_host best_http_host scheme pass_access_scheme request_uri escaped_request_uri \
    request_method remote_addr req_id ssl_client_verify ssl_client_s_dn ssl_client_i_dn ssl_client_escaped_cert";

const METHODS: &str = "GET HEAD POST PUT PATCH DELETE OPTIONS TRACE";

/// The response headers that would select another route, with other protections.
const ROUTING_HEADERS: &str = "host x-forwarded-proto";

/// The path that the service gets if the URL has none. nginx has the location's path in it, here `/`.
const INTERNAL_PATH: &str = "/_external-auth-Lw-Prefix";

#[derive(Debug)]
pub(crate) struct ForwardAuth {
    pub(crate) server: AuthServer,
    /// The URL, with the path that the service gets.
    pub(crate) url: Url,
    pub(crate) method: Option<String>,
    /// The further headers of the request to the service, by their names in lower case. An empty one is removed.
    pub(crate) request_headers: BTreeMap<String, String>,
    /// The headers of the service's response that the backend gets, in lower case.
    pub(crate) response_headers: Vec<String>,
    /// Where a 401 sends the client.
    pub(crate) sign_in: Option<String>,
    /// Whether the service's cookies also reach the client with an error.
    pub(crate) always_sets_cookie: bool,
}

/// Where the requests to the service go.
#[derive(Debug)]
pub(crate) enum AuthServer {
    Service(ResolvedPort),
    /// A DNS name or an IP address.
    Address(String),
    /// The host of the client's request.
    RequestHost,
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

pub(super) fn read(annotations: &mut Annotations<'_>, input: &Input, is_lua_enabled: bool) -> Option<ForwardAuth> {
    let own_url = annotations.take_own("auth-url");
    let allows_global = annotations.flag("enable-global-auth", true);
    let (origin, url) = match own_url {
        Some(url) => (Origin::Annotations, url),
        None if allows_global => (Origin::ConfigMap, annotations.global("global-auth-url")?),
        None => return None,
    };
    let subject = origin.subject("auth-url");

    let method = origin.take(annotations, "auth-method");
    let request_headers = request_headers(annotations, origin, method.is_some(), input);
    let response_headers = response_headers(annotations, origin);
    let sign_in = sign_in_url(annotations, origin);
    let always_sets_cookie = origin.take(annotations, "auth-always-set-cookie").and_then(boolean) == Some(true);
    if origin.take(annotations, "auth-cache-key").is_some() {
        let difference = "Envoy asks the service for every request";
        annotations
            .notes
            .approximated(&origin.subject("auth-cache-key"), difference);
    }
    if method.is_some_and(|method| !is_one_of(method, METHODS)) {
        annotations.close(
            &origin.subject("auth-method"),
            "Envoy can't ask with this method; use GET",
        );
        return None;
    }

    if !annotations.controller.uses_http2 && annotations.number("auth-keepalive").is_some_and(|count| count > 0) {
        let why = "without use-http2, ingress-nginx then accepts only 200 from the service; remove the annotation";
        annotations.close("auth-keepalive", why);
    }
    if own_url.is_none()
        && annotations
            .controller
            .for_ingresses
            .get(&subject)
            .is_some_and(|written| written != url)
    {
        annotations.close(
            &subject,
            "ingress-nginx ignores a URL with a space or a line break around it; remove that",
        );
    }

    let (server, mut url) = match server_and_url(url, annotations, input) {
        Ok(found) => found,
        Err(why) => {
            annotations.close(&subject, &why);
            return None;
        }
    };
    if url.rest.is_empty() {
        INTERNAL_PATH.clone_into(&mut url.rest);
        let difference =
            format!("the URL has no path, so the service gets {INTERNAL_PATH}, whatever the Ingress's path");
        annotations.notes.approximated(&subject, &difference);
    }
    note_script(annotations, &subject, is_lua_enabled);

    Some(ForwardAuth {
        server,
        url,
        method: method.map(str::to_owned),
        request_headers,
        response_headers,
        sign_in,
        always_sets_cookie,
    })
}

fn note_script(annotations: &mut Annotations<'_>, subject: &str, is_lua_enabled: bool) {
    if is_lua_enabled {
        return annotations.notes.converted(subject);
    }
    let why = "it becomes a Lua script, because extAuth of a SecurityPolicy differs from nginx in the method, the Host, the \
               allowing statuses (any 2xx, such as 202), Set-Cookie and the escaping of the sign-in URL; the routes return \
               500 until the control plane has extensionApis.enableLua and enableExtensionBackends; turn them on, and pass \
               that configuration with --config";
    annotations.notes.closed(subject, why);
}

/// The headers that the settings add to those that the script always sends.
fn request_headers(
    annotations: &mut Annotations<'_>,
    origin: Origin,
    has_method: bool,
    input: &Input,
) -> BTreeMap<String, String> {
    let mut headers = BTreeMap::new();
    let mut set = |name: &str, value: &str| headers.insert(name.to_ascii_lowercase(), value.to_owned());
    if annotations.controller.client_address.forwards_all_addresses {
        set("x-forwarded-for", "$http_x_forwarded_for");
    }
    if has_method {
        set("x-original-uri", "$request_uri");
        set("x-scheme", "$pass_access_scheme");
    }

    let mut written = Vec::new();
    if let Some(url) = origin.take(annotations, "auth-request-redirect") {
        written.push((
            "auth-request-redirect",
            "x-auth-request-redirect".to_owned(),
            url.to_owned(),
        ));
    }
    if matches!(origin, Origin::Annotations) {
        for (name, value) in annotations
            .config_map("auth-proxy-set-headers", input)
            .unwrap_or_default()
        {
            written.push(("auth-proxy-set-headers", name, value));
        }
    }
    if let Some(snippet) = origin.take(annotations, "auth-snippet") {
        for (name, value) in snippet_headers(annotations, &origin.subject("auth-snippet"), snippet) {
            written.push(("auth-snippet", name, value));
        }
    }

    for (setting, name, value) in written {
        let is_text = value.chars().all(|c| c == ' ' || c.is_ascii_graphic());
        if is_header_name(&name) && is_text && has_known_variables(&value) {
            set(&name, &value);
            if contains_any(
                &value.to_ascii_lowercase(),
                "http_x_forwarded_ http_x_real_ip http_x_scheme",
            ) {
                let difference = "a variable for an X-Forwarded-* header has the proxy's value, and not the client's";
                annotations.notes.approximated(&origin.subject(setting), difference);
            }
        } else {
            let why =
                format!("the service may decide by the header {name}, whose value Envoy can't make; use a fixed one");
            annotations.close(&origin.subject(setting), &why);
        }
    }
    headers
}

/// The headers that `auth-snippet` sets. Any other directive closes the Ingress.
fn snippet_headers(annotations: &mut Annotations<'_>, subject: &str, snippet: &str) -> Vec<(String, String)> {
    let mut headers = Vec::new();
    let Some(directives) = directives::parse(snippet) else {
        annotations.close(subject, "it isn't valid nginx configuration");
        return headers;
    };
    for directive in directives {
        match directive.words().as_slice() {
            ["proxy_set_header", name, value] => headers.push(((*name).to_owned(), (*value).to_owned())),
            ["auth_request_set", variable, _] => {
                annotations
                    .notes
                    .approximated(subject, &format!("{variable} is empty where it is used"));
            }
            _ => annotations.close(
                subject,
                &format!("`{directive}` may change the decision; add it to the Lua script"),
            ),
        }
    }
    headers
}

fn response_headers(annotations: &mut Annotations<'_>, origin: Origin) -> Vec<String> {
    let text = origin.take(annotations, "auth-response-headers").unwrap_or_default();
    let names: Vec<String> = list(text).map(str::to_ascii_lowercase).collect();
    if names
        .iter()
        .any(|name| !is_header_name(name) || is_one_of(name, ROUTING_HEADERS) || control_headers::is_framing(name))
    {
        let why = "it isn't a list of header names, or has Host, X-Forwarded-Proto or a header that delimits the body; correct it";
        annotations.close(&origin.subject("auth-response-headers"), why);
    }
    names
}

/// The URL of the sign-in page, which gets the original URL in a parameter unless it has that already.
fn sign_in_url(annotations: &mut Annotations<'_>, origin: Origin) -> Option<String> {
    let parameter = origin.take(annotations, "auth-signin-redirect-param").unwrap_or("rd");
    let url = origin.take(annotations, "auth-signin")?;
    let subject = origin.subject("auth-signin");
    if !url.chars().chain(parameter.chars()).all(|c| c.is_ascii_graphic()) {
        annotations.close(&subject, "it isn't a valid URL; correct it");
        return None;
    }
    if !has_known_variables(url) {
        annotations.notes.not_converted(
            &subject,
            "it has a variable that the Lua script leaves empty; edit signIn",
        );
    }

    let separator = match url.split_once('?') {
        Some((_, query)) if has_parameter(query, parameter) => return Some(url.to_owned()),
        Some((_, query)) if !query.is_empty() => '&',
        _ => '?',
    };
    Some(format!(
        "{url}{separator}{parameter}=$pass_access_scheme://$http_host$escaped_request_uri"
    ))
}

fn has_parameter(query: &str, name: &str) -> bool {
    let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    pairs.any(|(key, value)| key == name && !value.is_empty())
}

fn has_known_variables(text: &str) -> bool {
    variables::names(text).all(|name| is_one_of(name, VARIABLES) || name.starts_with("http_"))
}

/// The server of the URL `text`, and its parts.
fn server_and_url(text: &str, annotations: &Annotations<'_>, input: &Input) -> Result<(AuthServer, Url), String> {
    let mut url = Url::parse(text).ok_or("it isn't a valid http:// or https:// URL; correct it")?;
    if !has_known_variables(&url.rest) {
        return Err("its path has a variable that Envoy lacks; use a fixed one".to_owned());
    }
    if url.rest.starts_with(['?', '#']) {
        url.rest.insert(0, '/');
    }

    let host = url.host.trim_end_matches('.');
    let server = if is_one_of(host, "$host $http_host $best_http_host") {
        let ingress = annotations.ingress;
        let has_open_host = ingress
            .rules
            .iter()
            .any(|rule| rule.host.is_empty() || rule.host.starts_with('*'));
        if has_open_host
            || ingress.rules.is_empty()
            || ingress
                .annotation("server-alias")
                .is_some_and(|names| names.contains('*'))
        {
            return Err("the client would choose the server, because a host isn't fixed; name the server".to_owned());
        }
        AuthServer::RequestHost
    } else if is_short_service_name(host, input) {
        return Err(format!(
            "nginx doesn't resolve the short name {host}, and responds with 500; use NAME.NAMESPACE.svc.cluster.local"
        ));
    } else if let Some(endpoint) = cluster_endpoint(host, url.port_or_default(), annotations, input) {
        AuthServer::Service(endpoint)
    } else if is_remote_address(host) {
        AuthServer::Address(host.to_owned())
    } else {
        return Err(format!(
            "Envoy can't call {host}; use a Service (NAME.NAMESPACE.svc.cluster.local) or a DNS name"
        ));
    };
    Ok((server, url))
}

/// Whether `host` needs the search domains of a pod. Two labels can also be a public domain.
fn is_short_service_name(host: &str, input: &Input) -> bool {
    match host.split('.').collect::<Vec<_>>().as_slice() {
        [_, _, "svc"] => true,
        [name, namespace] => input.services.contains_key(&ObjectKey::new(namespace, name)),
        _ => false,
    }
}

/// Whether a Backend can have `host`. It can't be the proxy's own pod.
fn is_remote_address(host: &str) -> bool {
    match host.parse::<IpAddr>() {
        Ok(address) => !address.is_loopback() && !address.is_unspecified(),
        Err(_) => is_hostname(host) && host.contains('.') && !host.starts_with('*'),
    }
}

/// The Service whose DNS name in the cluster is `host`, if a client of that name reaches its pods on `port`.
fn cluster_endpoint(host: &str, port: u16, annotations: &Annotations<'_>, input: &Input) -> Option<ResolvedPort> {
    let labels: Vec<&str> = host.split('.').collect();
    let [name, namespace, "svc", ..] = labels.as_slice() else {
        return None;
    };
    let service = annotations.ingress.reference(&format!("{namespace}/{name}"))?;
    let endpoint = input.resolve(&Backend::Service(service, port.to_string())).ok()?;
    (endpoint.dns_port == port).then_some(endpoint)
}
