//! The Routes, filters, policies and backends that the properties draw from. `NAME` stands for the Route's name.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use gateway_pipeline_tests::certificates::{TestCa, config_map, secret};
use gateway_pipeline_tests::manifests::{file, filter_ref, route_filter, service};
use gateway_pipeline_tests::proto_descriptors::{self, GET, authorization};
use gateway_resources::{Resources, decode};

/// The `spec` of the Gateway's EnvoyProxy.
pub(super) const FLEETS: &[&str] = &["", "mergeBackends: {}"];

/// The kinds of Routes that have hostnames.
pub(super) const KINDS: &[&str] = &["HTTPRoute", "GRPCRoute", "TLSRoute"];

/// Filters of a rule. A single word is the name of an HTTPRouteFilter.
pub(super) const FILTERS: &[&str] = &[
    "{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-route, value: NAME}]}}",
    "{type: ResponseHeaderModifier, responseHeaderModifier: {remove: [x-NAME]}}",
    "{type: RequestMirror, requestMirror: {backendRef: {name: cart, port: 80}}}",
    "{type: URLRewrite, urlRewrite: {hostname: NAME.internal}}",
    "{type: CORS, cors: {allowOrigins: ['https://NAME.example.com']}}",
    "{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: cart, port: 80}, http: {path: /NAME}}}",
    "cookie",
    "credential",
    "transcoder",
    "missing",
];

/// Other fields of a rule.
pub(super) const EXTRAS: &[&str] = &[
    "",
    "sessionPersistence: {cookie: {name: NAME, path: /NAME}}, ",
    "sessionPersistence: {type: Header, header: {name: x-NAME}}, ",
];

/// Policies on the Route: a kind, and one field of its `spec`.
pub(super) const POLICIES: &[(&str, &str)] = &[
    ("BackendTrafficPolicy", "compressor: [{type: Gzip, gzip: {}}]"),
    (
        "BackendTrafficPolicy",
        "compressor: [{type: Brotli, brotli: {}}, {type: Gzip, gzip: {}, minContentLength: 1Ki}]",
    ),
    (
        "BackendTrafficPolicy",
        "faultInjection: {abort: {httpStatus: 503, percentage: 50}}",
    ),
    (
        "BackendTrafficPolicy",
        "rateLimit: {local: {rules: [{limit: {requests: 5, unit: Second}}]}}",
    ),
    ("BackendTrafficPolicy", "requestBuffer: {limit: 1Ki}"),
    (
        "BackendTrafficPolicy",
        "healthCheck: {active: {type: HTTP, http: {path: /NAME}}}",
    ),
    ("BackendTrafficPolicy", "healthCheck: {active: {type: GRPC}}"),
    (
        "BackendTrafficPolicy",
        "loadBalancer: {type: ConsistentHash, consistentHash: {type: SourceIP}}",
    ),
    ("BackendTrafficPolicy", "timeout: {tcp: {connectTimeout: 1s}}"),
    ("BackendTrafficPolicy", "useClientProtocol: true"),
    ("BackendTrafficPolicy", "http3: {}"),
    (
        "BackendTrafficPolicy",
        "responseOverride: [{match: {statusCodes: [{type: Value, value: 404}]}, response: {statusCode: 410}}]",
    ),
    ("SecurityPolicy", "cors: {allowOrigins: ['https://NAME.example.com']}"),
    ("SecurityPolicy", "basicAuth: {users: {name: users}}"),
    (
        "SecurityPolicy",
        "apiKeyAuth: {credentialRefs: [{name: credential}], extractFrom: [{headers: [x-NAME]}]}",
    ),
    (
        "SecurityPolicy",
        "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [10.0.0.0/8]}}]}",
    ),
    (
        "SecurityPolicy",
        "extAuth: {grpc: {backendRefs: [{name: cart, port: 80}]}}",
    ),
    (
        "SecurityPolicy",
        "jwt: {providers: [{name: idp, issuer: 'https://NAME.example.com', remoteJWKS: {uri: 'https://keys.example.com/NAME'}, \
         claimToHeaders: [{claim: sub, header: x-NAME}]}]}",
    ),
    (
        "EnvoyExtensionPolicy",
        "extProc: [{backendRefs: [{name: cart, port: 80}]}]",
    ),
    (
        "EnvoyExtensionPolicy",
        "lua: [{type: Inline, inline: 'function envoy_on_request(NAME) end'}]",
    ),
];

/// Backends, most of them at the same address. `tagged` is the Service `cart` with a filter on the backendRef.
pub(super) const BACKENDS: &[&str] = &[
    "cart", "twin", "all", "six", "vault", "tagged", "h2c", "ws", "blue", "green", "unnamed", "alpn", "dns",
];

const SERVICES: [&str; 6] = ["cart", "twin", "all", "six", "vault", "tagged"];

/// One Route with one rule.
#[derive(Clone, Debug)]
pub(super) struct Route {
    pub(super) kind: &'static str,
    pub(super) filters: Vec<&'static str>,
    pub(super) extra: &'static str,
    pub(super) policies: Vec<(&'static str, &'static str)>,
    /// Names from [`BACKENDS`], with their weights.
    pub(super) backends: Vec<(&'static str, u32)>,
}

impl Route {
    /// The Route `name` for the host `name.example.com`, and its policies.
    pub(super) fn manifests(&self, name: &str) -> String {
        let kind = self.kind;
        let is_http = matches!(kind, "HTTPRoute" | "GRPCRoute");
        let backends: Vec<_> = self
            .backends
            .iter()
            .map(|(name, weight)| backend_ref(name, *weight, is_http))
            .collect();
        let mut rule = format!("backendRefs: [{}]", backends.join(", "));
        if is_http {
            rule = format!("{}filters: [{}], {rule}", self.extra, self.usable_filters().join(", "));
        }
        let hostnames = if kind == "TCPRoute" {
            ""
        } else {
            "hostnames: [NAME.example.com], "
        };
        let mut text = format!(
            "\n---\napiVersion: gateway.networking.k8s.io/v1\nkind: {kind}\nmetadata: {{name: NAME, namespace: shop}}\n\
             spec: {{parentRefs: [{{name: edge}}], {hostnames}rules: [{{{rule}}}]}}\n"
        );
        // One policy of each kind, with each field once.
        let mut policies: BTreeMap<&str, BTreeMap<&str, &str>> = BTreeMap::new();
        for (policy, field) in &self.policies {
            let (key, _) = field.split_once(':').expect("a field has a name");
            policies.entry(policy).or_default().insert(key, field);
        }
        for (policy, fields) in policies {
            let fields = fields.into_values().collect::<Vec<_>>().join(", ");
            let target = format!("{{group: gateway.networking.k8s.io, kind: {kind}, name: NAME}}");
            text += &object(policy, "NAME", &format!("targetRefs: [{target}], {fields}"));
        }
        text.replace("NAME", name)
    }

    /// The filters that the Route's kind has.
    fn usable_filters(&self) -> Vec<String> {
        let mut filters = Vec::new();
        for filter in &self.filters {
            let is_http_only = ["URLRewrite", "CORS", "ExternalAuth"]
                .iter()
                .any(|kind| filter.contains(kind));
            if !filter.starts_with('{') {
                filters.push(filter_ref(filter));
            } else if self.kind == "HTTPRoute" || !is_http_only {
                filters.push((*filter).to_owned());
            }
        }
        filters
    }
}

fn backend_ref(name: &str, weight: u32, is_http: bool) -> String {
    let tag = "filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-tag, value: a}]}}]";
    match name {
        "tagged" if is_http => format!("{{name: cart, port: 80, weight: {weight}, {tag}}}"),
        "tagged" => format!("{{name: cart, port: 80, weight: {weight}}}"),
        _ if SERVICES.contains(&name) => format!("{{name: {name}, port: 80, weight: {weight}}}"),
        _ => format!("{{group: gateway.envoyproxy.io, kind: Backend, name: {name}, weight: {weight}}}"),
    }
}

/// An object of `gateway.envoyproxy.io`.
fn object(kind: &str, name: &str, spec: &str) -> String {
    format!(
        "\n---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec: {{{spec}}}\n"
    )
}

/// These `routes` with all that they refer to. `fleet` is one of [`FLEETS`].
pub(super) fn resources(fleet: &str, routes: &str) -> Resources {
    static SHARED: LazyLock<Resources> = LazyLock::new(|| with_objects(Resources::default(), &shared_objects()));
    with_objects(SHARED.clone(), &(object("EnvoyProxy", "edge", fleet) + routes))
}

fn with_objects(mut resources: Resources, manifests: &str) -> Resources {
    let decoded = decode::manifests("test.yaml", manifests);
    assert_eq!(decoded.errors, []);
    for found in decoded.objects {
        resources.insert(found.object);
    }
    resources
}

fn shared_objects() -> String {
    let one = TestCa::new();
    let other = TestCa::new();
    let descriptors = authorization(&[(GET, "/v1/check/{note}")], &[]);
    let six = service("shop", "six", &[("'fd00::1'", 8080)]).replace("IPv4", "IPv6");
    let mut text = file(&[
        GATEWAY,
        &secret("shop", "web", &one.certificate("*.example.com")),
        &config_map("shop", "one", &one),
        &config_map("shop", "other", &other),
        &proto_descriptors::config_map("api", "binaryData", "api.pb", &descriptors),
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &service("shop", "twin", &[("10.0.0.1", 8080)]),
        &service("shop", "all", &[("10.0.0.1", 8080), ("10.0.0.2", 8080)]),
        &service("shop", "vault", &[("10.0.0.1", 8080)]),
        &six.replace("clusterIP: 10.96.0.10", "clusterIP: 'fd00::10'\n  ipFamilies: [IPv6]"),
        &route_filter("cookie", "matches: [{cookies: [{name: beta, value: 'on'}]}]"),
        &route_filter(
            "credential",
            "credentialInjection: {credential: {valueRef: {name: credential}}}",
        ),
        &route_filter(
            "transcoder",
            "grpcJSONTranscoder: {protoDescriptor: {valueRef: {group: '', kind: ConfigMap, name: api}}}",
        ),
        &object(
            "Backend",
            "dns",
            "endpoints: [{fqdn: {hostname: cart.example.org, port: 8080}}]",
        )
        .replace("\n---", ""),
    ]);
    let ca = "caCertificateRefs: [{group: '', kind: ConfigMap, name: one}]";
    for (name, settings) in [
        ("h2c", "appProtocols: [gateway.envoyproxy.io/h2c]".to_owned()),
        ("ws", "appProtocols: [gateway.envoyproxy.io/ws]".to_owned()),
        (
            "blue",
            "tls: {sni: blue.example.com, insecureSkipVerify: true}".to_owned(),
        ),
        ("green", format!("tls: {{sni: green.example.com, {ca}}}")),
        ("unnamed", format!("tls: {{{ca}}}")),
        (
            "alpn",
            format!("tls: {{sni: alpn.example.com, alpnProtocols: [h2], {ca}}}"),
        ),
    ] {
        text += &object(
            "Backend",
            name,
            &format!("endpoints: [{{ip: {{address: 10.0.0.1, port: 8080}}}}], {settings}"),
        );
    }
    text
}

/// The BackendTLSPolicy has the name of a Backend with another CA.
const GATEWAY: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: eg
  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}
  listeners:
  - {name: http, protocol: HTTP, port: 8080}
  - {name: https, protocol: HTTPS, port: 8443, tls: {certificateRefs: [{name: web}]}}
  - {name: tls, protocol: TLS, port: 9443, tls: {mode: Passthrough}}
  - {name: tcp, protocol: TCP, port: 5000}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: green, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: vault}]
  validation: {hostname: vault.internal, caCertificateRefs: [{group: '', kind: ConfigMap, name: other}]}
---
apiVersion: v1
kind: Secret
metadata: {name: credential, namespace: shop}
stringData: {credential: Bearer abc}
---
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: shop}
stringData: {.htpasswd: 'ann:{SHA}0DPiKuNIrrVmD8IUCuw1hQxNqZc='}
";
