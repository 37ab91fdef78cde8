//! The controller's ConfigMap: defaults for annotations, and settings for all connections.

use std::collections::BTreeMap;

use crate::ranges::ranges;
use crate::summary::{Notes, Summary};
use crate::syntax::{boolean, list, look_up_by_beginning, starts_with_any};

pub(crate) const BODY_SIZE: &str = "proxy-body-size";

/// Keys that are the default of the annotation of the same name.
const DEFAULTS: &str = "allowlist-source-range custom-http-errors denylist-source-range enable-modsecurity \
    force-ssl-redirect limit-rate modsecurity-snippet preserve-trailing-slash ssl-redirect \
    whitelist-source-range";

/// Keys that are read for each Ingress, because they can restrict access.
const RESTRICTIONS: &str = "block-cidrs block-referers block-user-agents http-snippet location-snippet server-snippet \
    plugins global-auth-url global-auth-signin global-auth-signin-redirect-param global-auth-response-headers \
    global-auth-method global-auth-snippet global-auth-cache-key global-auth-cache-duration";

/// The beginnings of keys that only concern nginx's processes, buffers and admission checks.
const NOT_NEEDED: &str = "allow-snippet-annotations allow-cross-namespace-resources annotation strict-validate-path-type \
    worker- max-worker- enable-multi-accept reuse-port map-hash server-name-hash variables-hash proxy-headers-hash lua- \
    client-body-buffer-size client-header-buffer-size proxy-buffer proxy-busy-buffers-size proxy-request-buffering \
    proxy-max-temp-file-size upstream-keepalive- keep-alive-requests server-tokens ssl-session- ssl-buffer-size \
    error-log- enable-serial-reloads main-snippet compute-full-forwarded-for limit-conn-zone-variable";

/// The closest option for keys with these beginnings.
const CLOSEST: &[(&str, &str)] = &[
    (
        "log-format access-log disable-access-log skip-access-log",
        "set telemetry.accessLog in an EnvoyProxy",
    ),
    (
        "use-gzip gzip- enable-brotli brotli-",
        "set compressor in the Gateway's BackendTrafficPolicy",
    ),
    (
        "enable-opentelemetry otel- otlp- opentelemetry-",
        "set telemetry.tracing in an EnvoyProxy",
    ),
    (
        "add-headers hide-headers",
        "set headers.lateResponseHeaders in the ClientTrafficPolicies",
    ),
    (
        "proxy-set-headers",
        "set headers.earlyRequestHeaders in the ClientTrafficPolicies",
    ),
    ("ssl-", "set tls in the ClientTrafficPolicies"),
    ("use-geoip", "use clientIPGeoLocations of a SecurityPolicy"),
    (
        "proxy-next-upstream retry-non-idempotent",
        "set retry in the Gateway's BackendTrafficPolicy",
    ),
];

/// Where the client's address comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClientAddress {
    Connection,
    ProxyProtocol,
    /// X-Forwarded-For, if the peer is in one of these ranges.
    ForwardedFor(Vec<String>),
    /// A source that Envoy can't use in the same way.
    Unconverted,
}

#[derive(Clone, Debug)]
pub(crate) struct Controller {
    /// The keys of [`DEFAULTS`] and [`RESTRICTIONS`].
    pub(crate) for_ingresses: BTreeMap<String, String>,
    pub(crate) client_address: ClientAddress,
    /// Whether the X-Forwarded-* headers of a request are kept and trusted.
    pub(crate) trusts_forwarded_headers: bool,
    /// The value of Strict-Transport-Security.
    pub(crate) hsts: Option<String>,
    pub(crate) allows_underscores: bool,
    pub(crate) redirect_status: u16,
    pub(crate) connect_seconds: u32,
    pub(crate) read_seconds: u32,
    pub(crate) send_seconds: u32,
    pub(crate) keep_alive_seconds: u32,
}

/// The keys that haven't been read yet.
struct Keys<'a> {
    unread: BTreeMap<String, String>,
    notes: &'a mut Notes,
}

impl Keys<'_> {
    /// The parsed value of `key`; `None` if it is absent or invalid.
    fn take<T>(&mut self, key: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        let value = parse(&self.unread.remove(key)?);
        match value {
            Some(_) => self.notes.converted(key),
            None => self.notes.not_needed(key, "ingress-nginx ignores this value"),
        }
        value
    }

    fn number(&mut self, key: &str, default: u32) -> u32 {
        self.take(key, |text| text.parse().ok()).unwrap_or(default)
    }

    fn flag(&mut self, key: &str, default: bool) -> bool {
        self.take(key, boolean).unwrap_or(default)
    }

    fn string(&mut self, key: &str) -> Option<String> {
        self.take(key, |text| Some(text.to_owned()))
    }

    /// Notes the keys that don't become a field of [`Controller`].
    fn note_remaining(mut self) {
        if !self.flag("use-http2", true) {
            self.notes
                .not_converted("use-http2", "set tls.alpnProtocols in the ClientTrafficPolicies");
        }
        let limit = self.unread.remove(BODY_SIZE);
        note_body_limit(limit.as_deref().unwrap_or("1m"), self.notes);

        for key in self.unread.keys() {
            if starts_with_any(key, NOT_NEEDED) {
                self.notes.not_needed(key, "it only concerns nginx itself");
            } else {
                let closest = look_up_by_beginning(CLOSEST, key).unwrap_or("no matching setting is known");
                self.notes.not_converted(key, closest);
            }
        }
    }
}

impl Controller {
    pub(crate) fn read(data: Option<BTreeMap<String, String>>, summary: &mut Summary) -> Self {
        let notes = &mut summary.controller;
        if data.is_none() {
            let text =
                "none was found, so the defaults are assumed; add it to the input, or name it: --controller-config";
            notes.approximated("ConfigMap", text);
        }

        let mut unread = data.unwrap_or_default();
        unread.retain(|_, value| !value.trim().is_empty());
        let for_ingresses: BTreeMap<_, _> = unread.extract_if(.., |key, _| is_for_ingresses(key)).collect();
        for key in for_ingresses.keys() {
            notes.not_needed(key, "it is applied to each Ingress, and noted there");
        }

        let mut keys = Keys { unread, notes };
        let trusts_forwarded_headers = keys.flag("use-forwarded-headers", false);
        let redirect_status = |text: &str| text.parse().ok().filter(|status| [301, 302, 307, 308].contains(status));
        let controller = Self {
            for_ingresses,
            client_address: client_address(&mut keys, trusts_forwarded_headers),
            trusts_forwarded_headers,
            hsts: hsts(&mut keys),
            allows_underscores: keys.flag("enable-underscores-in-headers", false),
            redirect_status: keys.take("http-redirect-code", redirect_status).unwrap_or(308),
            connect_seconds: keys.number("proxy-connect-timeout", 5),
            read_seconds: keys.number("proxy-read-timeout", 60),
            send_seconds: keys.number("proxy-send-timeout", 60),
            keep_alive_seconds: keys.number("keep-alive", 75),
        };
        keys.note_remaining();
        controller
    }
}

/// Whether `key` is read for each Ingress.
fn is_for_ingresses(key: &str) -> bool {
    DEFAULTS
        .split(' ')
        .chain(RESTRICTIONS.split(' '))
        .any(|name| name == key)
}

/// Envoy can enforce a limit on request bodies only by keeping each in memory, so none is set.
pub(crate) fn note_body_limit(limit: &str, notes: &mut Notes) {
    if limit.trim_end_matches(char::is_alphabetic) == "0" {
        return notes.converted(BODY_SIZE);
    }
    let difference = format!(
        "bodies over {limit} are accepted; requestBuffer of a BackendTrafficPolicy sets a limit, but holds each body in \
         memory and breaks WebSockets"
    );
    notes.approximated(BODY_SIZE, &difference);
}

/// The value of Strict-Transport-Security; `None` if the header is turned off.
fn hsts(keys: &mut Keys<'_>) -> Option<String> {
    let mut value = format!("max-age={}", keys.number("hsts-max-age", 31_536_000));
    if keys.flag("hsts-include-subdomains", true) {
        value.push_str("; includeSubDomains");
    }
    if keys.flag("hsts-preload", false) {
        value.push_str("; preload");
    }
    keys.flag("hsts", true).then_some(value)
}

fn client_address(keys: &mut Keys<'_>, trusts_forwarded_headers: bool) -> ClientAddress {
    let uses_header = keys.flag("enable-real-ip", false) || trusts_forwarded_headers;
    let header = keys.string("forwarded-for-header");
    let trusted = keys.string("proxy-real-ip-cidr");

    if keys.flag("use-proxy-protocol", false) {
        let balancer = "the load balancer of the new Gateway has to send the PROXY protocol too";
        keys.notes.approximated("use-proxy-protocol", balancer);
        if trusted.is_some() {
            keys.notes.approximated(
                "proxy-real-ip-cidr",
                "Envoy trusts the PROXY protocol header of every peer",
            );
        }
        return ClientAddress::ProxyProtocol;
    }
    if !uses_header {
        return ClientAddress::Connection;
    }

    if header.is_some_and(|name| !name.eq_ignore_ascii_case("x-forwarded-for")) {
        let closest = "clientIPDetection.customHeader of a ClientTrafficPolicy trusts the header from every peer";
        keys.notes.not_converted("forwarded-for-header", closest);
        return ClientAddress::Unconverted;
    }
    let Some(trusted) = ranges(list(trusted.as_deref().unwrap_or("0.0.0.0/0"))) else {
        keys.notes.not_converted(
            "proxy-real-ip-cidr",
            "it isn't a list of addresses and ranges; correct it",
        );
        return ClientAddress::Unconverted;
    };

    let subject = if trusts_forwarded_headers {
        "use-forwarded-headers"
    } else {
        "enable-real-ip"
    };
    keys.notes.approximated(
        subject,
        "X-Real-IP has the peer's address; the client's is in X-Forwarded-For",
    );
    ClientAddress::ForwardedFor(trusted.iter().map(ToString::to_string).collect())
}
