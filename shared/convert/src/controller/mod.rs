//! The settings of a controller: defaults for annotations, and settings for all connections.

pub(crate) mod admission;
pub(crate) mod client_address;
pub(crate) mod headers;
pub(crate) mod keys;
mod reader;

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;

use self::admission::AnnotationAdmission;
use self::client_address::ClientAddress;
use self::headers::{GlobalHeaders, HeaderMaps};
use self::keys::ACME_CHALLENGE;
use self::reader::ConfigKeys;
use crate::input::workloads::{ControllerFlags, ControllerVersion};
use crate::nginx::url::is_plain_path;
use crate::summary::Notes;
use crate::syntax::{is_one_of, look_up_by_beginning};

pub(crate) const BODY_SIZE: &str = "proxy-body-size";

/// Keys that are the default of the annotation of the same name.
const DEFAULTS: &str = "custom-http-errors denylist-source-range enable-modsecurity force-ssl-redirect limit-rate \
    load-balance modsecurity-snippet preserve-trailing-slash relative-redirects service-upstream ssl-redirect \
    use-port-in-redirects whitelist-source-range";

/// Keys that are read for each Ingress, because they can restrict access. So are those that begin with `global-auth-`.
const RESTRICTIONS: &str =
    "block-cidrs block-referers block-user-agents http-snippet location-snippet server-snippet plugins";

/// The beginnings of keys whose absence changes little, and the difference.
const APPROXIMATED: &[(&str, &str)] = &[
    (
        "large-client-header-buffers",
        "Envoy accepts 60 KiB of headers; see headers.maxRequestHeaderLimit of a ClientTrafficPolicy",
    ),
    (
        "client-header-timeout client-body-timeout",
        "only the idle timeout of the request applies",
    ),
    (
        "limit-req-status-code limit-conn-status-code",
        "Envoy's rate limit responds with 429",
    ),
    (
        "allow-backend-server-header",
        "clients always get the backend's Server header",
    ),
    ("proxy-stream-", "it only concerns tcp-services and udp-services"),
];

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
    ("ssl-", "set tls in the ClientTrafficPolicies"),
    ("use-geoip", "use clientIPGeoLocations of a SecurityPolicy"),
    (
        "proxy-next-upstream retry-non-idempotent",
        "set retry in the Gateway's BackendTrafficPolicy",
    ),
];

/// The settings of a controller as the input has them. Each is `None` if it is unknown.
#[derive(Clone, Debug, Default)]
pub(crate) struct ControllerSettings {
    /// The data of its ConfigMap.
    pub(crate) data: Option<BTreeMap<String, String>>,
    pub(crate) header_maps: HeaderMaps,
    pub(crate) flags: Option<ControllerFlags>,
    pub(crate) version: Option<ControllerVersion>,
    /// Whether the input shows that it is ingress-nginx, and not only the name of its class or the user.
    pub(crate) is_confirmed: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct NginxController {
    /// The keys that are read for each Ingress.
    pub(crate) for_ingresses: BTreeMap<String, String>,
    pub(crate) is_confirmed: bool,
    pub(crate) admission: AnnotationAdmission,
    pub(crate) client_address: ClientAddress,
    pub(crate) default_certificate: Option<ObjectKey>,
    pub(crate) has_known_flags: bool,
    pub(crate) passes_tls_through: bool,
    /// The beginnings of the paths that are exempt from authentication.
    pub(crate) paths_without_auth: Vec<String>,
    /// The beginnings of the paths that are exempt from the redirect to HTTPS.
    pub(crate) paths_without_tls_redirect: Vec<String>,
    /// The path on which it responds to the health checks of load balancers, for unknown hosts.
    pub(crate) health_path: String,
    pub(crate) refuses_external_names: bool,
    pub(crate) headers: GlobalHeaders,
    pub(crate) uses_http2: bool,
    pub(crate) allows_underscores: bool,
    pub(crate) redirect_status: u16,
    pub(crate) connect_seconds: u32,
    pub(crate) read_seconds: u32,
    pub(crate) send_seconds: u32,
    pub(crate) keep_alive_seconds: u32,
}

impl NginxController {
    pub(crate) fn read(settings: &ControllerSettings, notes: &mut Notes) -> Self {
        let ControllerSettings {
            data,
            header_maps,
            flags,
            version,
            is_confirmed,
        } = settings;
        let is_on = |name| flags.as_ref().and_then(|flags| flags.is_on(name));
        let mut keys = ConfigKeys {
            unread: data.clone().unwrap_or_default(),
            notes,
        };
        for (key, value) in &mut keys.unread {
            if value.is_empty() && keys::is_boolean(key) {
                "false".clone_into(value);
            }
        }

        let redirect_status = |text: &str| text.parse().ok().filter(|status| [301, 302, 307, 308].contains(status));
        let health_path = flags.as_ref().and_then(|flags| flags.text("health-check-path"));
        let controller = Self {
            for_ingresses: keys_for_ingresses(&mut keys),
            is_confirmed: *is_confirmed,
            admission: AnnotationAdmission::read(
                &mut keys,
                data.is_some(),
                *version,
                is_on("enable-annotation-validation"),
            ),
            client_address: ClientAddress::read(&mut keys),
            default_certificate: flags.as_ref().and_then(|flags| flags.object("default-ssl-certificate")),
            has_known_flags: flags.is_some(),
            passes_tls_through: is_on("enable-ssl-passthrough") == Some(true),
            paths_without_auth: keys.list("no-auth-locations", ACME_CHALLENGE),
            paths_without_tls_redirect: keys.list("no-tls-redirect-locations", ACME_CHALLENGE),
            health_path: health_path
                .filter(|path| is_plain_path(path))
                .unwrap_or("/healthz")
                .to_owned(),
            refuses_external_names: is_on("disable-svc-external-name") == Some(true),
            headers: GlobalHeaders::read(&mut keys, header_maps),
            uses_http2: keys.flag("use-http2", true),
            allows_underscores: keys.flag("enable-underscores-in-headers", false),
            redirect_status: keys.take("http-redirect-code", redirect_status).unwrap_or(308),
            connect_seconds: keys.number("proxy-connect-timeout", 5),
            read_seconds: keys.number("proxy-read-timeout", 60),
            send_seconds: keys.number("proxy-send-timeout", 60),
            keep_alive_seconds: keys.number("keep-alive", 75),
        };
        note_remaining(keys);
        if controller.passes_tls_through {
            let difference =
                "on port 443, address lists and backends get the client's address, where nginx may see 127.0.0.1";
            notes.approximated("--enable-ssl-passthrough", difference);
        }
        for (key, value) in data.iter().flatten() {
            if notes.has(key) {
                continue;
            }
            if keys::is_default(key, value) && !value.is_empty() {
                notes.not_needed(key, "this is the default");
            } else {
                notes.converted(key);
            }
        }
        controller
    }
}

/// Takes the keys that are read for each Ingress, unless they have their default value.
fn keys_for_ingresses(keys: &mut ConfigKeys<'_>) -> BTreeMap<String, String> {
    let is_for_ingresses =
        |key: &str| is_one_of(key, DEFAULTS) || is_one_of(key, RESTRICTIONS) || key.starts_with("global-auth-");
    let mut taken = BTreeMap::new();
    for (key, value) in keys.unread.extract_if(.., |key, _| is_for_ingresses(key)) {
        if keys::is_default(&key, &value) || value.trim().is_empty() {
            keys.notes.not_needed(&key, "this is the default");
        } else {
            keys.notes
                .not_needed(&key, "it is applied to each Ingress, and noted there");
            taken.insert(key, value);
        }
    }
    taken
}

/// Notes the keys that don't become a field of [`NginxController`].
fn note_remaining(ConfigKeys { mut unread, notes }: ConfigKeys<'_>) {
    let limit = unread.remove(BODY_SIZE);
    note_body_limit(limit.as_deref().unwrap_or("1m"), notes);

    for (key, value) in &unread {
        if key == "allowlist-source-range" {
            let why = "ingress-nginx doesn't know this key, so it restricts nothing; name it whitelist-source-range";
            notes.not_converted(key, why);
        } else if !keys::is_known_key(key) {
            notes.not_needed(key, "ingress-nginx doesn't know it");
        } else if keys::is_tuning(key) {
            notes.not_needed(key, "it only concerns nginx itself");
        } else if keys::is_default(key, value) {
            notes.not_needed(key, "this is the default");
        } else if let Some(difference) = look_up_by_beginning(APPROXIMATED, key) {
            notes.approximated(key, difference);
        } else {
            let closest = look_up_by_beginning(CLOSEST, key).unwrap_or("no matching setting is known");
            notes.not_converted(key, closest);
        }
    }
}

/// Envoy can enforce a limit on request bodies only by keeping each in memory, so none is set.
pub(crate) fn note_body_limit(limit: &str, notes: &mut Notes) {
    if limit.trim_end_matches(char::is_alphabetic) == "0" {
        return notes.converted(BODY_SIZE);
    }
    let difference = "larger bodies are accepted; requestBuffer of a BackendTrafficPolicy sets a limit, but holds each \
                      body in memory and breaks WebSockets";
    notes.approximated(BODY_SIZE, difference);
}
