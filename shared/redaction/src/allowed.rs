//! The allow-list of a support bundle: which strings of an object, a bootstrap or a patch stay in clear. A string in a
//! field that isn't listed here is redacted, so a new field is safe until it is added.
//!
//! Field names are in lower case and without underscores, which covers Envoy's spelling too.

use std::sync::LazyLock;

use regex::Regex;

/// Endings of fields that hold a name, an enum value or an address.
const KEPT_FIELD_SUFFIXES: &str = "action address addresses cidrs class family hashes header headers ip kind limit methods mode \
                       modes name names namespace namespaces origins policy protocol protocols scope size type \
                       version";

/// Other fields that are kept.
const KEPT_FIELDS: &str = "@type add after apigroup audiences authority averagevalue before behavior body certdetailstoadd ciphers \
                      city claim cluster container cookiedomain cookies country disabled divisor domains drop \
                      ecdhcurves effect enabled encoder fieldpath filter fingerprints from group headerstobackend \
                      headerstoextauth host hostkeys id image imagerepository isp jsonpath loadbalancersourceranges \
                      luavalidation matchlabelkeys maxsurge maxunavailable medium method \
                      metricnamesforcomputingutilization minavailable mincontentlength mountpath mountpropagation oid \
                      oninvalidmessage op operator params paths port post pre procmount provider proxyprofile region remove \
                      request requestid resource responsetrailers retryablestatuscodes rootid samesite scheme scopes \
                      service sha256 signaturealgorithms sni source statprefix statuscodes subpath tolerance \
                      topologykey tracing triggers unit usedefaultgateways valueprefix wellknowncacertificates \
                      whenunsatisfiable x-dnsdomain zone";

/// The fields under which `value` is kept.
const PARENTS_OF_KEPT_VALUE: &str = "addresses dnsnames emailaddresses hostname ignoredupgradetypes ipaddresses limit matches methods \
                        othernames path removeonmatch sourcecidr statuscodes sysctls target tolerations uris";

/// The fields under which `key` is a name and no credential.
const PARENTS_OF_KEPT_KEY: &str = "configmapkeyref filekeyref frommetadata header headers items matchexpressions matchfields \
                      metadata path secretkeyref tolerations valueref";

/// Lists of headers, whose values are kept for [`KEPT_HEADERS`].
const HEADER_LISTS: &str = "add addifabsent header headers httpheaders set";

/// The headers whose values are kept.
const KEPT_HEADERS: &str = ":authority :method :scheme accept accept-encoding accept-language access-control-allow-credentials \
                       access-control-allow-headers access-control-allow-methods access-control-allow-origin \
                       access-control-expose-headers access-control-max-age cache-control connection content-encoding \
                       content-language content-type host origin pragma referrer-policy strict-transport-security upgrade \
                       vary x-api-version x-canary x-content-type-options x-env x-environment x-forwarded-host \
                       x-forwarded-port x-forwarded-prefix x-forwarded-proto x-frame-options x-version x-xss-protection";

/// Maps whose keys the author chooses, and whose values are kept.
const KEPT_MAPS: &str = "labels level limits matchlabels nodeselector requests";

/// Maps whose keys the author chooses, and whose values are all redacted.
const REDACTED_MAPS: &str = "annotations attributes config configuration filtercontext json jsonformat options \
                             resourceattributes tags userannotations volumeattributes";

/// The annotations that translation or the plugin reads, and whose values are kept.
pub(crate) const ANNOTATIONS: [&str; 7] = [
    "kubectl-gateway.io/proxy-profile",
    "service.kubernetes.io/topology-mode",
    "explain.kubectl-gateway.io/suppress",
    "kubectl-gateway.io/max-route-size",
    "kubectl-gateway.io/max-route-regex-size",
    "kubectl-gateway.io/max-namespace-size",
    "kubectl-gateway.io/max-namespace-regex-size",
];

/// The fields of `metadata` that are kept as they are.
pub(crate) const METADATA: &str = "creationTimestamp deletionGracePeriodSeconds deletionTimestamp finalizers generateName \
                                   generation labels name namespace ownerReferences resourceVersion uid";

/// The public members of a JSON web key.
pub(crate) const JWK_MEMBERS: &str = "alg crv e key_ops kid kty n use x x5c x5t x5t#S256 y";

/// The fields of a JSON access log entry that are kept: those of the default format, and `path`.
pub(crate) const LOG_FIELDS: &str = ":authority bytes_received bytes_sent connection_termination_details \
                                     downstream_local_address downstream_remote_address duration method path protocol \
                                     requested_server_name response_code response_code_details response_flags route_name \
                                     start_time upstream_cluster upstream_host upstream_local_address \
                                     upstream_transport_failure_reason user-agent x-envoy-origin-path \
                                     x-envoy-upstream-service-time x-forwarded-for x-request-id";

/// What becomes of a string. A redacted one is replaced by text that is as valid in its field as it was.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Treatment {
    Kept,
    /// Kept without credentials and query.
    Url,
    Redacted,
    /// The value of a header, query parameter or cookie.
    HeaderValue,
    /// The same, as a regular expression.
    Regex,
    /// The same, with command operators.
    Format,
    /// A command line argument, which is kept if it is a bare flag.
    Argument,
    Base64,
    Bootstrap,
    Cel,
    KeySet,
    Lua,
    ResponseBody,
}

/// The treatment of a string in `field`, of the mapping in the field `parent`. `name` is that mapping's `name`.
pub(crate) fn treatment(parent: &str, field: &str, name: &str) -> Treatment {
    match (parent, field) {
        ("bootstrap", "value") => Treatment::Bootstrap,
        ("lua", "inline") => Treatment::Lua,
        ("localjwks", "inline") => Treatment::KeySet,
        ("body", "inline") => Treatment::ResponseBody,
        (_, "cel" | "matches") => Treatment::Cel,
        (_, "binary" | "inlinebytes") => Treatment::Base64,
        (_, "args" | "extraargs") => Treatment::Argument,
        (_, "value" | "values") if is_in(HEADER_LISTS, parent) && is_kept_header(name) => Treatment::Kept,
        (_, "value" | "values") if is_in(HEADER_LISTS, parent) || matches!(parent, "queryparams" | "cookies") => {
            Treatment::HeaderValue
        }
        (_, "value") if is_in(PARENTS_OF_KEPT_VALUE, parent) => Treatment::Kept,
        (_, "key") if is_in(PARENTS_OF_KEPT_KEY, parent) => Treatment::Kept,
        ("matchexpressions" | "matchfields", "values")
        | ("match", "prefix" | "pathseparatedprefix")
        | ("pathregex" | "replaceregexmatch", "pattern")
        | ("hostname", "literal")
        | ("grpcjsontranscoder", "services")
        | ("strictvalidation", "allowedpaths" | "allowedenvvars")
        | ("opentelemetry", "prefix")
        | ("gzip", "compressionstrategy")
        | ("zstd", "strategy")
        | ("cookienames", _)
        | (_, "alloworiginregexes" | "claimpath")
        | ("responsetrailers", "prefix")
        | ("request" | "response", "attributes") => Treatment::Kept,
        (_, "path" | "pathoverride" | "logoutpath" | "replacefullpath" | "replaceprefixmatch" | "substitution")
        | (_, "issuer" | "redirecturl" | "uri" | "url")
        | ("oidc", "resources") => Treatment::Url,
        _ if field.ends_with("endpoint") => Treatment::Url,
        _ if is_in(KEPT_FIELDS, field) || KEPT_FIELD_SUFFIXES.split(' ').any(|ending| field.ends_with(ending)) => {
            Treatment::Kept
        }
        _ => Treatment::Redacted,
    }
}

/// The one treatment of everything in the mapping in `field`, if its keys aren't field names.
pub(crate) fn map_treatment(parent: &str, field: &str) -> Option<Treatment> {
    if is_in(REDACTED_MAPS, field) || (parent, field) == ("opentelemetry", "resources") {
        return Some(Treatment::Redacted);
    }
    is_in(KEPT_MAPS, field).then_some(Treatment::Kept)
}

/// Whether the values of the header `name` are kept.
pub(crate) fn is_kept_header(name: &str) -> bool {
    is_in(KEPT_HEADERS, &name.to_ascii_lowercase())
}

/// Whether `text` can't be a credential in any field: a switch, a small number, a duration, or only punctuation and
/// Envoy's command operators.
pub(crate) fn is_harmless(text: &str) -> bool {
    static HARMLESS: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let switch = "(?i:true|false|yes|no|on|off|always|never)|v?[0-9]{1,2}";
        let duration = r"(?:[0-9]{1,6}(?:\.[0-9]{1,9})?(?:h|m|s|ms|us|ns)){1,4}";
        let operators = r#"(?:%[A-Z_]+(?:\([\w:?.-]*\))?(?::[0-9]+)?%|[ \n"\[\],;:*.+-])*"#;
        Regex::new(&format!(r"(?-u)\A(?:{switch}|{duration}|{operators})\z")).ok()
    });
    HARMLESS.as_ref().is_some_and(|harmless| harmless.is_match(text))
}

/// Whether `word` is one of the words of `list`.
pub(crate) fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

/// A field name as the lists have it.
pub(crate) fn normalize_field(field: &str) -> String {
    field
        .chars()
        .filter(|sign| *sign != '_')
        .map(|sign| sign.to_ascii_lowercase())
        .collect()
}
