//! Settings that another setting or a default keeps from taking effect: they get a usable value, or a warning.

use gateway_pipeline_tests::checkout::{
    TO_CART, checkout, envoy_cluster, envoy_route, gateway_policy, route_policy, translate,
};
use gateway_tests::certificates::{self, TestCa};
use gateway_tests::manifests::{GATEWAY, file, filter_ref, http_route, route_filter, service};
use gateway_tests::proto_descriptors::{GET, authorization, config_map};

use crate::features::offline::plugin_output;

const TRAFFIC: &str = "BackendTrafficPolicy";

/// What the plugin prints, with single spaces.
fn report(arguments: &[&str], documents: &[&str]) -> String {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let (_, output) = plugin_output(arguments, &file(&[&cart, &file(documents)]));
    output.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// What `analyze` prints for a rule with the members `rule`, and `policies`.
fn analyze(rule: &str, policies: &[String]) -> String {
    let route = checkout(&format!("{TO_CART}, {rule}"));
    let policies = policies.iter().map(String::as_str);
    report(
        &["analyze"],
        &[GATEWAY, &route].into_iter().chain(policies).collect::<Vec<_>>(),
    )
}

fn of_route(spec: &str) -> String {
    route_policy(TRAFFIC, spec)
}

fn of_clients(spec: &str) -> String {
    gateway_policy("ClientTrafficPolicy", spec)
}

fn ext_auth(more: &str, of_service: &str) -> String {
    route_policy(
        "SecurityPolicy",
        &format!("extAuth: {{http: {{{TO_CART}, {of_service}}}, {more}}}"),
    )
}

#[test]
fn rule_retry_without_a_request_timeout_gets_time_for_every_try() {
    for (rule, timeout) in [
        ("retry: {attempts: 1}, timeouts: {backendRequest: 20s}", Some("41s")),
        ("retry: {attempts: 0}, timeouts: {backendRequest: 20s}", Some("20s")),
        (
            "retry: {attempts: 2, backoff: 1s}, timeouts: {backendRequest: 10s}",
            Some("34s"),
        ),
        ("retry: {attempts: 1}, timeouts: {backendRequest: 0s}", Some("0s")),
        (
            "retry: {attempts: 1}, timeouts: {backendRequest: 20s, request: 30s}",
            Some("30s"),
        ),
        ("retry: {attempts: 1}, timeouts: {backendRequest: 2s}", None),
        ("retry: {attempts: 1}", None),
    ] {
        let output = translate(&[GATEWAY, &checkout(&format!("{TO_CART}, {rule}"))]);
        assert_eq!(envoy_route(&output)["route"]["timeout"].as_str(), timeout, "{rule}");
        assert!(analyze(rule, &[]).contains("no findings"), "{rule}");
    }
}

#[test]
fn stream_duration_is_only_on_the_cluster_if_the_request_timeout_is_shorter() {
    for (timeout, is_on_route) in [("2s", false), ("10m", true), ("0s", true)] {
        let policy = of_route(&format!(
            "timeout: {{http: {{maxStreamDuration: 5m, requestTimeout: {timeout}}}}}"
        ));
        let output = translate(&[GATEWAY, &checkout(TO_CART), &policy]);
        assert_eq!(
            envoy_route(&output)["route"].get("maxStreamDuration").is_some(),
            is_on_route,
            "{timeout}"
        );
        let is_on_cluster = envoy_cluster(&output)
            .to_string()
            .contains(r#""maxStreamDuration":"300s""#);
        assert_eq!(is_on_cluster, !is_on_route, "{timeout}");
    }
}

#[test]
fn a_setting_that_cannot_take_effect_is_a_warning_at_its_field() {
    let delay = || of_route("faultInjection: {delay: {fixedDelay: 10s}}");
    let buffer = |limit: &str| of_route(&format!("requestBuffer: {{limit: {limit}}}"));
    let cases = [
        (
            "",
            vec![of_route("retry: {perRetry: {timeout: 20s}}")],
            "spec.retry.perRetry.timeout",
            "15s (the default)",
        ),
        (
            "retry: {attempts: 1}, timeouts: {backendRequest: 20s}",
            vec![gateway_policy(TRAFFIC, "timeout: {http: {requestTimeout: 10s}}")],
            "spec.rules[0].timeouts.backendRequest",
            "10s (spec.timeout.http.requestTimeout of BackendTrafficPolicy infra/gateway)",
        ),
        (
            "retry: {backoff: 5s}, timeouts: {request: 5s}",
            vec![],
            "spec.rules[0].retry.backoff",
            "first retry",
        ),
        (
            "",
            vec![of_route("retry: {perRetry: {backOff: {baseInterval: 1m}}}")],
            "baseInterval",
            "first retry",
        ),
        (
            "",
            vec![of_route("timeout: {tcp: {connectTimeout: 30s}}")],
            "connectTimeout",
            "15s (the default)",
        ),
        (
            "",
            vec![of_route("retry: {numRetries: 1, numAttemptsPerPriority: 2}")],
            "PerPriority",
            "next priority",
        ),
        (
            "",
            vec![of_route(
                "retry: {retryOn: {triggers: [gateway-error], httpStatusCodes: [429, 503]}}",
            )],
            "spec.retry.retryOn.triggers",
            "doesn't retry status 429:",
        ),
        (
            "timeouts: {request: 1m}",
            vec![of_route("timeout: {http: {maxStreamDuration: 10s}}")],
            "spec.rules[0].timeouts.request",
            "maximum stream duration of 10s",
        ),
        (
            "retry: {}, timeouts: {backendRequest: 1m}",
            vec![of_clients(
                "connection: {connectionLimit: {value: 9, maxStreamDuration: 10s}}",
            )],
            "spec.rules[0].timeouts.backendRequest",
            "maximum stream duration of 10s",
        ),
        (
            "timeouts: {request: 1m}",
            vec![of_clients("timeout: {http: {streamIdleTimeout: 10s}}")],
            "spec.rules[0].timeouts.request",
            "stream idle timeout of 10s",
        ),
        (
            "",
            vec![of_clients(
                "timeout: {http: {requestReceivedTimeout: 5s, requestHeadersReceivedTimeout: 9s}}",
            )],
            "spec.timeout.http.requestHeadersReceivedTimeout",
            "request receive timeout of 5s",
        ),
        (
            "",
            vec![delay(), of_clients("timeout: {http: {streamIdleTimeout: 5s}}")],
            "fixedDelay",
            "never reach",
        ),
        (
            "",
            vec![delay(), of_clients("timeout: {http: {requestReceivedTimeout: 5s}}")],
            "fixedDelay",
            "never reach",
        ),
        (
            "",
            vec![
                delay(),
                of_clients("connection: {connectionLimit: {value: 9, maxStreamDuration: 5s}}"),
            ],
            "fixedDelay",
            "never reach",
        ),
        (
            "timeouts: {request: 2s}",
            vec![delay()],
            "fixedDelay",
            "starts after the delay",
        ),
        (
            "",
            vec![ext_auth(
                "",
                "backendSettings: {timeout: {http: {requestTimeout: 30s}}}",
            )],
            "spec.extAuth.http.backendSettings.timeout.http.requestTimeout",
            "10s (the default)",
        ),
        (
            "",
            vec![buffer("1Mi"), ext_auth("bodyToExtAuth: {maxRequestBytes: 1000}", "")],
            "requestBuffer.limit",
            "413",
        ),
        (FORWARD_BODY, vec![buffer("1Mi")], "requestBuffer.limit", "413"),
        (
            "",
            vec![
                buffer("64Ki"),
                ext_auth("bodyToExtAuth: {maxRequestBytes: 1000000}", ""),
            ],
            "requestBuffer.limit",
            "whatever its size",
        ),
    ];
    let wrong = cases.iter().filter_map(|(rule, policies, field, cause)| {
        let report = analyze(rule, policies);
        let is_right = ["warning EGX-2230", field, cause, "1 finding:"]
            .iter()
            .all(|part| report.contains(part));
        (!is_right).then(|| format!("{field}, {cause}: {report}"))
    });
    assert_eq!(wrong.collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn settings_that_work_together_have_no_finding() {
    let idle = || of_clients("timeout: {http: {streamIdleTimeout: 10s}}");
    let cases = [
        // A Route shortens what the Gateway allows.
        (
            "timeouts: {request: 2s}",
            vec![gateway_policy(TRAFFIC, "retry: {perRetry: {timeout: 10s}}")],
        ),
        (
            "timeouts: {request: 2s}",
            vec![gateway_policy(TRAFFIC, "timeout: {tcp: {connectTimeout: 5s}}")],
        ),
        // Streams.
        (
            "timeouts: {request: 1h}",
            vec![of_route("timeout: {http: {streamIdleTimeout: 30s}}")],
        ),
        (
            "timeouts: {request: 0s}",
            vec![idle(), of_route("timeout: {http: {maxStreamDuration: 1h}}")],
        ),
        (
            "timeouts: {request: 1m}",
            vec![idle(), of_route("timeout: {http: {streamIdleTimeout: 0s}}")],
        ),
        ("", vec![idle()]),
        ("", vec![of_route("timeout: {http: {maxStreamDuration: 5s}}")]),
        // Retries until the deadline, and a rule's retry in place of the policy's.
        (
            "retry: {attempts: 50, backoff: 1s}, timeouts: {request: 5s, backendRequest: 5s}",
            vec![],
        ),
        ("retry: {attempts: 0, backoff: 1m}", vec![]),
        (
            "retry: {attempts: 1}",
            vec![of_route("retry: {perRetry: {timeout: 20s}}")],
        ),
        ("timeouts: {request: 10s, backendRequest: 2s}", vec![]),
        (
            "timeouts: {request: 10s, backendRequest: 2s}",
            vec![of_route("retry: {numRetries: 3}")],
        ),
        (
            "timeouts: {request: 10s}",
            vec![of_route("retry: {numRetries: 2, numAttemptsPerPriority: 2}")],
        ),
        (
            "",
            vec![of_route("retry: {retryOn: {triggers: [5xx], httpStatusCodes: [500]}}")],
        ),
        ("", vec![of_route("retry: {retryOn: {httpStatusCodes: [429]}}")]),
        ("", vec![of_route("faultInjection: {delay: {fixedDelay: 20s}}")]),
        // The filter raises the buffer limit by itself.
        ("", vec![ext_auth("bodyToExtAuth: {maxRequestBytes: 1000000}", "")]),
        (
            "",
            vec![
                of_route("requestBuffer: {limit: 1Mi}"),
                ext_auth("bodyToExtAuth: {maxRequestBytes: 1048576}", ""),
            ],
        ),
    ];
    let reports = cases
        .iter()
        .map(|(rule, policies)| format!("{rule} {policies:?}: {}", analyze(rule, policies)));
    assert_eq!(
        reports
            .filter(|report| !report.contains("no findings"))
            .collect::<Vec<_>>(),
        [""; 0]
    );
}

#[test]
fn explain_shows_an_unreachable_setting_for_the_policy_and_its_route() {
    let documents = [
        GATEWAY,
        &checkout(TO_CART),
        &of_route("retry: {perRetry: {timeout: 20s}}"),
    ];
    for subject in ["backendtrafficpolicy/route", "httproute/checkout"] {
        let report = report(&["explain", subject, "-n", "shop"], &documents);
        assert!(report.contains("EGX-2230"), "{report}");
    }
}

#[test]
fn absolute_timeout_of_a_session_that_cannot_expire_is_a_warning() {
    for (session, expires) in [
        ("cookie: {name: s}", false),
        ("type: Header, header: {name: x-session}", false),
        ("cookie: {name: s, lifetimeType: Permanent}", true),
    ] {
        let report = analyze(&format!("sessionPersistence: {{absoluteTimeout: 2s, {session}}}"), &[]);
        assert!(
            report.contains(if expires {
                "no findings"
            } else {
                "absoluteTimeout has no effect"
            }),
            "{report}"
        );
    }
}

#[test]
fn override_redirect_is_a_warning_only_if_no_route_of_the_port_matches() {
    let listener = |name: &str, rest: &str| {
        format!("  - {{name: {name}, protocol: HTTP, {rest}, allowedRoutes: {{namespaces: {{from: All}}}}}}\n")
    };
    let more = listener("same", "port: 8080, hostname: same.example.org") + &listener("other", "port: 8081");
    let gateway = GATEWAY.replace("  listeners:\n", &format!("  listeners:\n{more}"));
    let route = |name: &str, listener: &str, host: &str, path: &str| {
        let rules =
            format!("  hostnames: ['{host}']\n  rules: [{{matches: [{{path: {{value: {path}}}}}], {TO_CART}}}]");
        http_route(name, &rules).replace("name: edge,", &format!("name: edge, sectionName: {listener},"))
    };
    let routes = [
        route("checkout", "http", "shop.example.com", "/shop"),
        route("errors", "http", "*.errors.example.com", "/pages"),
        route("same", "same", "same.example.org", "/"),
        route("other", "other", "other.example.org", "/"),
    ];
    let path = |path: &str| format!("path: {{type: ReplaceFullPath, replaceFullPath: '{path}'}}");
    for (redirect, expected) in [
        (
            "scheme: https, hostname: status.example.org".to_owned(),
            "no route there matches status.example.org",
        ),
        (
            "hostname: other.example.org, port: 8081".to_owned(),
            "no route there matches other.example.org",
        ),
        (path("/404"), "no route there matches /404"),
        (
            format!("hostname: a.errors.example.com, {}", path("/404")),
            "matches a.errors.example.com/404",
        ),
        (path("/shop/404#top"), "must not have a fragment"),
        (path("/shop?error=404"), "no findings"),
        ("hostname: same.example.org".to_owned(), "no findings"),
        (
            format!("hostname: a.b.errors.example.com, {}", path("/pages/404")),
            "no findings",
        ),
    ] {
        let policy = of_route(&format!(
            "responseOverride: [{{match: {{statusCodes: [{{value: 404}}]}}, redirect: {{{redirect}}}}}]"
        ));
        let documents = [&*gateway, &file(&routes.each_ref().map(String::as_str)), &policy];
        let analyzed = report(&["analyze"], &documents);
        assert!(analyzed.contains(expected), "{redirect}: {analyzed}");
        let explained = report(&["explain", "backendtrafficpolicy/route", "-n", "shop"], &documents);
        assert_eq!(
            explained.contains("EGX-2214"),
            analyzed.contains("EGX-2214"),
            "{redirect}: {explained}"
        );
    }
}

/// The Gateway, and a rule with a transcoder and `more` filters.
fn transcoded(more: &str) -> String {
    let source = "protoDescriptor: {valueRef: {group: '', kind: ConfigMap, name: api}}";
    file(&[
        GATEWAY,
        &config_map(
            "api",
            "binaryData",
            "proto-descriptor",
            &authorization(&[(GET, "/a")], &[]),
        ),
        &route_filter("json", &format!("grpcJSONTranscoder: {{{source}}}")),
        &checkout(&format!("{TO_CART}, filters: [{}, {more}]", filter_ref("json"))),
    ])
}

#[test]
fn transcoder_with_any_path_rewrite_returns_500_and_a_host_rewrite_works() {
    let regex = "urlRewrite: {path: {type: ReplaceRegexMatch, replaceRegexMatch: {pattern: ^/api, substitution: ''}}}";
    for (filter, status) in [
        (
            "{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /a}}}",
            Some(500),
        ),
        (&filter_ref("regex"), Some(500)),
        ("{type: URLRewrite, urlRewrite: {hostname: cart.example.com}}", None),
    ] {
        let output = translate(&[&transcoded(filter), &route_filter("regex", regex)]);
        assert_eq!(output.responses(), [status], "{filter}");
        let problems = output.problems("HTTPRoute", "checkout");
        assert_eq!(
            problems.contains("would rewrite the gRPC path"),
            status.is_some(),
            "{filter}: {problems}"
        );
    }
}

#[test]
fn transcoder_buffers_a_whole_grpc_message_unless_a_policy_sets_a_limit() {
    for (policy, limit) in [
        (of_route("timeout: {}"), Some("4194304")),
        (
            of_route("requestBuffer: {limit: 1Mi, mode: LimitOnly}"),
            Some("1048576"),
        ),
        (of_clients("connection: {bufferLimit: 64Ki}"), None),
    ] {
        let output = translate(&[&transcoded(""), &policy]);
        assert_eq!(
            envoy_route(&output)["requestBodyBufferLimit"].as_str(),
            limit,
            "{policy}"
        );
    }
}

#[test]
fn grpc_route_and_transcoder_use_http2_despite_use_client_protocol() {
    let policy = gateway_policy(TRAFFIC, "useClientProtocol: true");
    let plain = translate(&[GATEWAY, &checkout(TO_CART), &policy]);
    assert!(
        envoy_cluster(&plain)
            .to_string()
            .contains("useDownstreamProtocolConfig")
    );
    for routes in [
        transcoded(""),
        file(&[GATEWAY, &checkout(TO_CART).replace("HTTPRoute", "GRPCRoute")]),
    ] {
        let clusters = serde_json::json!(translate(&[&routes, &policy]).xds("clusters")).to_string();
        assert!(
            clusters.contains(r#""explicitHttpConfig":{"http2ProtocolOptions""#),
            "{clusters}"
        );
        assert!(!clusters.contains("useDownstreamProtocolConfig"), "{clusters}");
    }
}

const H2C: &str = "kubernetes.io/h2c";
const WEBSOCKET: &str = "kubernetes.io/ws";
const BUFFER: &str = "requestBuffer: {limit: 1Mi}";
const LIMIT_ONLY: &str = "requestBuffer: {limit: 1Mi, mode: LimitOnly}";
const SPDY_UPGRADE: &str = "httpUpgrade: [{type: spdy/3.1}]";
const BODY_TO_AUTH: &str = "bodyToExtAuth: {maxRequestBytes: 1000}";
const FORWARD_BODY: &str = "filters: [{type: ExternalAuth, externalAuth: \
    {protocol: HTTP, http: {allowedResponseHeaders: [x-user]}, backendRef: {name: cart, port: 80}, \
    forwardBody: {maxSize: 1000}}}]";

/// A Route with a BackendTrafficPolicy whose settings may break a protocol.
#[derive(Debug)]
struct ProtocolCase {
    traffic_spec: &'static str,
    app_protocol: &'static str,
    rule_members: &'static str,
    other_policy: String,
}

fn route_with(traffic_spec: &'static str) -> ProtocolCase {
    ProtocolCase {
        traffic_spec,
        app_protocol: "http",
        rule_members: "",
        other_policy: String::new(),
    }
}

impl ProtocolCase {
    fn backend(self, app_protocol: &'static str) -> Self {
        Self { app_protocol, ..self }
    }

    fn rule(self, rule_members: &'static str) -> Self {
        Self { rule_members, ..self }
    }

    fn beside(mut self, other_policy: &str) -> Self {
        self.other_policy = other_policy.to_owned();
        self
    }

    fn output(&self, arguments: &[&str]) -> String {
        let port = format!("appProtocol: {}, port: 80", self.app_protocol);
        let backend = service("shop", "app", &[("10.0.0.2", 8080)]).replacen("port: 80", &port, 1);
        let route = checkout(&format!("{}, {}", TO_CART.replace("cart", "app"), self.rule_members));
        let policy = of_route(self.traffic_spec);
        report(arguments, &[GATEWAY, &backend, &route, &policy, &self.other_policy])
    }

    fn policy_has_warning(&self) -> bool {
        let explained = self.output(&["explain", "backendtrafficpolicy/route", "-n", "shop"]);
        explained.contains("EGX-2230")
    }

    #[track_caller]
    fn warns(&self, text: &str) {
        let analyzed = self.output(&["analyze"]);
        assert!(analyzed.contains(text), "{self:?}: {analyzed}");
        assert!(self.policy_has_warning(), "{self:?}");
    }

    #[track_caller]
    fn has_no_findings(&self) {
        let analyzed = self.output(&["analyze"]);
        assert!(analyzed.contains("no findings"), "{self:?}: {analyzed}");
        assert!(!self.policy_has_warning(), "{self:?}");
    }
}

#[test]
fn use_client_protocol_is_a_warning_only_with_grpc_web_and_an_h2c_backend() {
    let route = || route_with("useClientProtocol: true");
    let grpc_web = of_clients("grpc: {enableWeb: true}");
    route()
        .backend(H2C)
        .beside(&grpc_web)
        .warns("gRPC-Web requests of HTTP/1 clients");
    route().backend(H2C).has_no_findings();
    route().beside(&grpc_web).has_no_findings();
}

#[test]
fn setting_that_breaks_websockets_is_a_warning_only_for_a_websocket_backend() {
    let route = |spec| route_with(spec).backend(WEBSOCKET);
    route(BUFFER).warns("handshakes get 403: Envoy buffers");
    route(SPDY_UPGRADE).warns("doesn't list websocket");
    route(LIMIT_ONLY).has_no_findings();
    let body_auth = ext_auth(BODY_TO_AUTH, "");
    route("httpUpgrade: [{type: websocket}]")
        .beside(&body_auth)
        .has_no_findings();
    route_with(BUFFER).has_no_findings();
}

#[test]
fn request_buffer_is_a_warning_only_with_trailers_and_an_http1_backend() {
    let trailers = of_clients("http1: {enableTrailers: true}");
    let route = |spec| route_with(spec).beside(&trailers);
    route(BUFFER).warns("request trailers don't reach");
    route(LIMIT_ONLY).has_no_findings();
    route(BUFFER).backend(H2C).has_no_findings();
}

#[test]
fn spdy_upgrade_is_a_warning_only_if_the_authorizer_gets_the_body() {
    let route = || route_with(SPDY_UPGRADE);
    route()
        .beside(&ext_auth(BODY_TO_AUTH, ""))
        .warns("with `extAuth.bodyToExtAuth`");
    route().rule(FORWARD_BODY).warns("with `forwardBody`");
    route().beside(&ext_auth("", "")).has_no_findings();
}

#[test]
fn connect_upgrade_is_a_warning_only_with_an_http_authorizer() {
    let route = || route_with("httpUpgrade: [{type: CONNECT}]");
    let warning = "CONNECT requests can't be authorized";
    let grpc_auth = route_policy("SecurityPolicy", &format!("extAuth: {{grpc: {{{TO_CART}}}}}"));
    route().beside(&ext_auth("", "")).warns(warning);
    route().rule(FORWARD_BODY).warns(warning);
    route().beside(&grpc_auth).has_no_findings();
}

#[test]
fn override_redirect_is_a_warning_if_its_route_refuses_the_redirected_request() {
    let redirect = of_route(
        "responseOverride: [{match: {statusCodes: [{value: 404}]}, \
         redirect: {path: {type: ReplaceFullPath, replaceFullPath: /errors}}}]",
    );
    let keys = "{apiVersion: v1, kind: Secret, metadata: {name: keys, namespace: shop}, stringData: {ann: secret}}";
    let auth = |sanitize: bool| {
        let source = "credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}]";
        route_policy(
            "SecurityPolicy",
            &format!("apiKeyAuth: {{{source}, sanitize: {sanitize}}}"),
        )
    };
    let errors = http_route(
        "errors",
        &format!("  rules: [{{matches: [{{path: {{value: /errors}}}}], {TO_CART}}}]"),
    );
    for (rule, more, expected) in [
        ("matches: [{method: POST}]", vec![], "match only other methods"),
        ("matches: [{method: POST}, {method: GET}]", vec![], "no findings"),
        ("matches: [{method: POST}]", vec![errors.clone()], "no findings"),
        ("", vec![auth(true)], "has removed the API key"),
        ("", vec![auth(false)], "no findings"),
        ("", vec![auth(true), errors], "no findings"),
    ] {
        let report = analyze(rule, &[vec![redirect.clone(), keys.to_owned()], more].concat());
        assert!(report.contains(expected), "{rule}, {expected}: {report}");
    }
}

#[test]
fn a_filter_that_a_direct_response_hides_is_a_warning() {
    let gone = route_filter("gone", "directResponse: {statusCode: 410}");
    let direct = filter_ref("gone");
    let redirect = "{type: RequestRedirect, requestRedirect: {hostname: new.example.org}}";
    let cors = "{type: CORS, cors: {allowOrigins: ['https://a.example.org']}}";
    for (first, second, expected) in [
        (redirect, direct.as_str(), "the redirect has no effect"),
        (&direct, redirect, "the redirect has no effect"),
        (&direct, cors, "the CORS filter has no effect"),
        (cors, &direct, "no findings"),
    ] {
        let report = report(
            &["analyze"],
            &[GATEWAY, &gone, &checkout(&format!("filters: [{first}, {second}]"))],
        );
        assert!(report.contains(expected), "{first}, {second}: {report}");
    }
}

#[test]
fn a_policy_that_weakens_or_replaces_the_client_validation_of_its_gateway_is_a_warning() {
    let own = TestCa::new();
    let other = TestCa::new();
    let ca = |name: &str| format!("caCertificateRefs: [{{group: '', kind: ConfigMap, name: {name}}}]");
    let spec = format!(
        "  tls: {{frontend: {{default: {{validation: {{{}}}}}}}}}\n  listeners:\n  \
         - {{name: www, port: 8443, protocol: HTTPS, tls: {{certificateRefs: [{{name: tls}}]}}}}",
        ca("own")
    );
    let objects = file(&[
        &GATEWAY.replace("  listeners:", &spec),
        &certificates::config_map("infra", "own", &own),
        &certificates::config_map("infra", "other", &other),
        &certificates::secret("infra", "tls", &own.certificate("www.example.com")),
    ]);
    for (name, more, expected) in [
        (
            "own",
            "mode: VerifyIfGiven",
            Some("accepts clients without a certificate"),
        ),
        (
            "own",
            "mode: RequireAny",
            Some("accepts certificates that the Gateway rejects"),
        ),
        (
            "own",
            "allowExpiredCertificate: true",
            Some("accepts certificates that the Gateway rejects"),
        ),
        ("other", "", Some("trusts other CA certificates")),
        ("own", "", None),
        ("own", "subjectAltNames: {dnsNames: [{value: ann}]}", None),
    ] {
        let policy = of_clients(&format!("tls: {{clientValidation: {{{}, {more}}}}}", ca(name)));
        let report = report(&["analyze"], &[&objects, &policy]);
        assert_eq!(
            report.contains("EGX-2270"),
            expected.is_some(),
            "{name}, {more}: {report}"
        );
        assert!(
            expected.is_none_or(|text| report.contains(text)),
            "{name}, {more}: {report}"
        );
    }
}

#[test]
fn override_redirect_to_a_route_with_the_same_oidc_login_is_a_warning() {
    let redirect = of_route(
        "responseOverride: [{match: {statusCodes: [{value: 404}]}, \
         redirect: {path: {type: ReplaceFullPath, replaceFullPath: /errors}}}]",
    );
    let secret =
        "{apiVersion: v1, kind: Secret, metadata: {name: login, namespace: shop}, stringData: {client-secret: s}}";
    let login = route_policy(
        "SecurityPolicy",
        "oidc: {clientID: shop, clientSecret: {name: login}, provider: {issuer: 'https://id.example.org', \
         authorizationEndpoint: 'https://id.example.org/auth', tokenEndpoint: 'https://id.example.org/token'}}",
    );
    let errors = http_route(
        "errors",
        &format!("  rules: [{{matches: [{{path: {{value: /errors}}}}], {TO_CART}}}]"),
    );
    let mut documents = vec![redirect, secret.to_owned(), login];
    let report = analyze("", &documents);
    assert!(report.contains("has removed the session cookies"), "{report}");
    documents.push(errors);
    assert!(!analyze("", &documents).contains("EGX-2214"));
}

#[test]
fn a_rate_limit_for_only_a_redirect_is_a_warning() {
    let route = checkout("filters: [{type: RequestRedirect, requestRedirect: {hostname: new.example.org}}]");
    for scope in ["local", "global"] {
        let limit = format!("rateLimit: {{{scope}: {{rules: [{{limit: {{requests: 1, unit: Hour}}}}]}}}}");
        for (policy, is_reported) in [(of_route(&limit), true), (gateway_policy(TRAFFIC, &limit), false)] {
            let report = report(&["analyze"], &[WITH_REDIS, GATEWAY, &route, &policy]);
            assert_eq!(
                report.contains("the rate limit has no effect"),
                is_reported,
                "{scope}: {report}"
            );
        }
    }
}

#[test]
fn local_shadow_limit_without_selectors_is_a_warning_only_beside_an_enforced_rule() {
    let local = |rules: &str| format!("rateLimit: {{local: {{rules: [{rules}]}}}}");
    let limit = "limit: {requests: 1, unit: Hour}";
    let shadow = format!("{{{limit}, shadowMode: true}}");
    let enforced = format!("{{clientSelectors: [{{methods: [{{value: PUT}}]}}], {limit}}}");
    let fixed =
        format!("{{clientSelectors: [{{methods: [{{value: PUT, invert: true}}]}}], {limit}, shadowMode: true}}");

    let mixed = analyze("", &[of_route(&local(&format!("{enforced}, {shadow}")))]);
    assert!(
        mixed.contains("EGX-2230") && mixed.contains("local.rules[1].shadowMode"),
        "{mixed}"
    );
    let merged = [
        gateway_policy(TRAFFIC, &local(&shadow)),
        of_route(&format!("mergeType: StrategicMerge, {}", local(&enforced))),
    ];
    let merged = analyze("", &merged);
    assert!(
        merged.contains("infra/gateway") && merged.contains("local.rules[0].shadowMode"),
        "{merged}"
    );
    for rules in [format!("{enforced}, {fixed}"), shadow] {
        let analyzed = analyze("", &[of_route(&local(&rules))]);
        assert!(analyzed.contains("no findings"), "{rules}: {analyzed}");
    }
}

const WITH_REDIS: &str = "{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: EnvoyGateway, provider: {type: Kubernetes}, \
                          rateLimit: {backend: {type: Redis, redis: {url: 'redis.infra:6379'}}}}";

#[test]
fn global_shadow_limit_sends_no_limit_from_metadata_and_is_a_warning() {
    let route = checkout(TO_CART);
    for is_shadow in [true, false] {
        let limit = "limit: {requests: 1, unit: Hour, fromMetadata: {namespace: plan, key: limit}}";
        let policy = of_route(&format!(
            "rateLimit: {{global: {{rules: [{{{limit}, shadowMode: {is_shadow}}}]}}}}"
        ));
        let sent = envoy_route(&translate(&[GATEWAY, &route, &policy])).to_string();
        assert_eq!(sent.contains("dynamicMetadata"), !is_shadow, "{sent}");
        let analyzed = report(&["analyze"], &[WITH_REDIS, GATEWAY, &route, &policy]);
        assert_eq!(
            analyzed.contains("rules[0].limit.fromMetadata"),
            is_shadow,
            "{analyzed}"
        );
    }
}

#[test]
fn global_shadow_limit_is_a_warning_if_the_service_fails_closed() {
    let route = checkout(TO_CART);
    let policy = of_route("rateLimit: {global: {rules: [{limit: {requests: 1, unit: Hour}, shadowMode: true}]}}");
    for fail_closed in [true, false] {
        let config = WITH_REDIS.replace("rateLimit: {", &format!("rateLimit: {{failClosed: {fail_closed}, "));
        let analyzed = report(&["analyze"], &[&config, GATEWAY, &route, &policy]);
        assert_eq!(analyzed.contains("`rateLimit.failClosed`"), fail_closed, "{analyzed}");
    }
}

#[test]
fn trace_says_that_a_limit_in_shadow_mode_refuses_nothing() {
    let route = checkout(TO_CART);
    for scope in ["local", "global"] {
        for is_shadow in [true, false] {
            let rule = format!("{{limit: {{requests: 1, unit: Hour}}, shadowMode: {is_shadow}}}");
            let policy = of_route(&format!("rateLimit: {{{scope}: {{rules: [{rule}]}}}}"));
            let arguments = ["trace", "http://shop.example.com:8080/"];
            let traced = report(&arguments, &[WITH_REDIS, GATEWAY, &route, &policy]);
            assert_eq!(traced.contains("refuses none"), is_shadow, "{scope}: {traced}");
            assert_eq!(traced.contains("returns 429"), !is_shadow, "{scope}: {traced}");
        }
    }
}

#[test]
fn redirect_that_replaces_the_challenge_of_basic_auth_is_a_warning() {
    let users = "{apiVersion: v1, kind: Secret, metadata: {name: users, namespace: shop}, \
                 stringData: {.htpasswd: 'ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ='}}";
    let redirect = "match: {statusCodes: [{type: Range, range: {start: 400, end: 599}}]}, \
                    redirect: {path: {type: ReplaceFullPath, replaceFullPath: /sorry}}";
    let page = "{match: {statusCodes: [{value: 401}]}, response: {body: {inline: sorry}}}";
    for (entries, is_reported) in [
        (format!("{{{redirect}}}"), true),
        (format!("{{{redirect}, source: Backend}}"), false),
        (format!("{page}, {{{redirect}}}"), false),
    ] {
        let objects = [
            users.to_owned(),
            route_policy("SecurityPolicy", "basicAuth: {users: {name: users}}"),
            of_route(&format!("responseOverride: [{entries}]")),
        ];
        let analyzed = analyze("", &objects);
        assert_eq!(
            analyzed.contains("never ask for the password"),
            is_reported,
            "{entries}: {analyzed}"
        );
    }
}

#[test]
fn http3_with_an_inherited_proxy_protocol_uses_tcp_and_is_a_warning() {
    let policies = [
        gateway_policy(TRAFFIC, "proxyProtocol: {version: V2}"),
        of_route("mergeType: JSONMerge, http3: {}"),
    ];
    assert_eq!(
        translate(&[GATEWAY, &checkout(TO_CART), &policies.join("\n---\n")]).responses(),
        [None]
    );
    let report = analyze("", &policies);
    assert!(
        report.contains("EGX-2269") && report.contains("can't be used with `proxyProtocol`"),
        "{report}"
    );
}

#[test]
fn http3_with_a_limit_of_requests_per_connection_uses_tcp_only_in_mode_always() {
    for (mode, limit, is_off) in [("Always", 200, true), ("Always", 0, false), ("Auto", 200, false)] {
        let settings = format!("http3: {{mode: {mode}}}, circuitBreaker: {{maxRequestsPerConnection: {limit}}}");
        let report = analyze("", &[of_route(&settings)]);
        let is_reported = report.contains("HTTP/3 is off and requests use TCP");
        assert_eq!(is_reported, is_off, "{settings}: {report}");
    }
}

#[test]
fn a_credential_that_a_later_filter_replaces_is_a_warning() {
    let secret =
        "{apiVersion: v1, kind: Secret, metadata: {name: token, namespace: shop}, stringData: {credential: s}}";
    let filter = |name: &str| {
        route_filter(
            name,
            &format!("credentialInjection: {{header: {name}, credential: {{valueRef: {{name: token}}}}}}"),
        )
    };
    let objects = [secret.to_owned(), filter("one"), filter("two")];
    let both = analyze(
        &format!("filters: [{}, {}]", filter_ref("one"), filter_ref("two")),
        &objects,
    );
    assert!(both.contains("only its last credential, that of filters[1]"), "{both}");
    assert!(!analyze(&format!("filters: [{}]", filter_ref("one")), &objects).contains("EGX-2230"));
}

#[test]
fn session_that_only_older_crds_accept_is_refused_by_analyze_but_served() {
    for (session, fix) in [
        ("type: Cookie", "add `cookie: {}`"),
        ("type: Header", "set header.name"),
        ("sessionName: s, cookie: {}", "replace sessionName"),
    ] {
        let route = checkout(&format!("{TO_CART}, sessionPersistence: {{{session}}}"));
        let analysis = report(&["analyze"], &[GATEWAY, &route]);
        assert!(analysis.contains("EGX-9107") && analysis.contains(fix), "{analysis}");
        let xds = report(&["translate", "--to", "xds"], &[GATEWAY, &route]);
        assert!(xds.contains("stateful_session"), "{xds}");
    }
}
