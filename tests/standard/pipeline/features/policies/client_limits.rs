//! Header, buffer and compression settings: what is refused, and what depends on `behavior` and Envoy's version.

use gateway_pipeline_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_pipeline_tests::translated::{TranslatedManifests, translated};

const CLIENT: &str = "ClientTrafficPolicy";
const BACKEND: &str = "BackendTrafficPolicy";
const OLD_ENVOY: &str = "{provider: {type: Kubernetes, kubernetes: {envoyDeployment: {container: {image: 'envoyproxy/envoy:distroless-v1.39.6'}}}}}";
const LIMITED: (&str, &str) = (
    BACKEND,
    "rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}}]}}",
);

fn policy(kind: &str, settings: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: {kind}
metadata: {{name: rules, namespace: infra}}
spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}], {settings}}}"
    )
}

/// The Gateway with an EnvoyProxy of this spec, one route, and a policy `rules` of each kind with its settings.
fn translate_policies(behavior: &str, proxy: &str, policies: &[(&str, &str)]) -> TranslatedManifests {
    let head = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\nprovider: {type: Kubernetes}";
    let reference = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}";
    let mut documents = vec![
        format!("{head}\nbehavior: {behavior}"),
        GATEWAY.replace("  listeners:", &format!("{reference}\n  listeners:")),
        format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyProxy\nmetadata: {{name: edge, namespace: infra}}\nspec: {proxy}"
        ),
        service("shop", "cart", &[("10.0.0.1", 8080)]),
        http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
    ];
    documents.extend(policies.iter().map(|(kind, settings)| policy(kind, settings)));
    translated(&documents.join("\n---\n"))
}

fn has(translated: &TranslatedManifests, part: &str, text: &str) -> bool {
    translated.document[part].to_string().contains(text)
}

#[test]
fn invalid_traffic_policy_values_fail_closed_and_name_their_field() {
    let early =
        |mutation: &str| format!("headers: {{earlyRequestHeaders: {{mutations: [{{remove: x-a}}, {mutation}]}}}}");
    let client = [
        (
            "headers: {maxRequestHeaderLimit: 1023}".to_owned(),
            "spec.headers.maxRequestHeaderLimit",
        ),
        (
            "headers: {maxRequestHeaderLimit: 8193Ki}".to_owned(),
            "spec.headers.maxRequestHeaderLimit",
        ),
        (early("{remove: Host}"), "mutations[1].remove"),
        (early("{remove: x-a, removeOnMatch: {value: x-b}}"), "mutations[1]"),
        (
            early("{write: {header: {name: x-a, value: '5%'}}}"),
            "mutations[1].write.header.value",
        ),
        (
            early("{removeOnMatch: {type: RegularExpression, value: '('}}"),
            "mutations[1].removeOnMatch.value",
        ),
        (
            "connection: {connectionLimit: {maxConnectionDurationJitter: 5}}".to_owned(),
            "needs maxConnectionDuration",
        ),
        (
            "proxyProtocol: {forwardProtoConfig: {httpsDestinationPorts: [443], httpDestinationPorts: [443]}}"
                .to_owned(),
            "spec.proxyProtocol.forwardProtoConfig",
        ),
    ];
    let backend = [
        (
            "compressor: [{type: Gzip, gzip: {windowBits: 16}}]",
            "spec.compressor[0].gzip.windowBits",
        ),
        (
            "dns: {dnsRefreshRate: 0s}, connection: {bufferLimit: 4Gi}",
            "spec.connection.bufferLimit",
        ),
        (
            "responseOverride: [{match: {statusCodes: [{value: 404}]}, response: {statusCode: -1}}]",
            "response.statusCode",
        ),
        (
            "requestBuffer: {limit: 1Mi, mode: BufferAndLimit}, httpUpgrade: [{type: websocket}]",
            "LimitOnly",
        ),
    ];
    let client = client
        .iter()
        .map(|(settings, field)| (CLIENT, settings.as_str(), *field));
    for (kind, settings, field) in client.chain(backend.map(|(settings, field)| (BACKEND, settings, field))) {
        let translated = translate_policies("v1.9", "{}", &[(kind, settings)]);
        let problems = translated.problems(kind, "rules");
        assert!(
            problems.starts_with("Accepted=False") && problems.contains(field),
            "{settings}: {problems}"
        );
        assert_eq!(translated.responses(), [Some(500)], "{settings}");
    }
}

#[test]
fn repeated_upgrade_is_allowed_once() {
    let settings = "httpUpgrade: [{type: websocket}, {type: WebSocket}]";
    let translated = translate_policies("v1.9", "{}", &[(BACKEND, settings)]);
    assert_eq!(translated.responses(), [None]);
    assert!(!has(&translated, "xds", "WebSocket"));
}

#[test]
fn abort_stays_beside_an_invalid_delay() {
    let settings = "faultInjection: {abort: {httpStatus: 403}, delay: {fixedDelay: 0s}}";
    let translated = translate_policies("v1.9", "{}", &[(BACKEND, settings)]);
    assert!(has(&translated, "xds", r#""httpStatus":403"#));
}

#[test]
fn zero_backoff_of_a_policy_is_one_millisecond() {
    let settings = "retry: {perRetry: {backOff: {baseInterval: 0s, maxInterval: 0s}}}";
    let translated = translate_policies("v1.9", "{}", &[(BACKEND, settings)]);
    assert_eq!(translated.problems(BACKEND, "rules"), "");
    assert!(has(&translated, "xds", r#""baseInterval":"0.001s""#));
}

#[test]
fn retry_after_header_follows_the_policy_else_the_behavior_setting() {
    for (behavior, headers, is_sent) in [
        ("v1.9", "headers: {}", false),
        ("v1.9", "headers: {disableRetryAfterHeader: false}", true),
        ("v1.10", "headers: {}", true),
        ("v1.10", "headers: {disableRetryAfterHeader: true}", false),
    ] {
        let translated = translate_policies(behavior, "{}", &[LIMITED, (CLIENT, headers)]);
        assert_eq!(
            has(&translated, "xds", "enableRetryAfterHeader"),
            is_sent,
            "{behavior} {headers}"
        );
    }
}

#[test]
fn envoy_1_39_gets_neither_retry_after_nor_the_xfcc_issuer() {
    for (headers, warns) in [
        ("headers: {}", false),
        ("headers: {disableRetryAfterHeader: false}", true),
    ] {
        let translated = translate_policies("v1.10", OLD_ENVOY, &[LIMITED, (CLIENT, headers)]);
        assert_eq!(translated.responses(), [None]);
        assert!(!has(&translated, "xds", "enableRetryAfterHeader"), "{headers}");
        assert_eq!(
            has(&translated, "status", "Retry-After needs Envoy 1.40"),
            warns,
            "{headers}"
        );
    }
    let issuer = "headers: {xForwardedClientCert: {mode: SanitizeSet, certDetailsToAdd: [DNS, Issuer]}}";
    let translated = translate_policies("v1.9", OLD_ENVOY, &[(CLIENT, issuer)]);
    let problems = translated.problems(CLIENT, "rules");
    assert!(
        problems.contains("certDetailsToAdd[1]: Issuer needs Envoy 1.40"),
        "{problems}"
    );
    assert!(!has(&translated, "xds", "\"issuer\""));
}

#[test]
fn the_route_has_the_buffer_limit_in_mode_limit_only_and_since_1_10() {
    for (behavior, buffer, has_limit, has_filter) in [
        ("v1.9", "requestBuffer: {limit: 1Mi}", false, true),
        ("v1.10", "requestBuffer: {limit: 1Mi}", true, true),
        ("v1.9", "requestBuffer: {limit: 1Mi, mode: LimitOnly}", true, false),
    ] {
        let translated = translate_policies(behavior, "{}", &[(BACKEND, buffer)]);
        let found = ["requestBodyBufferLimit", "envoy.filters.http.buffer"].map(|text| has(&translated, "xds", text));
        assert_eq!(found, [has_limit, has_filter], "{behavior} {buffer}");
    }
}

#[test]
fn the_prometheus_listener_gets_the_compressor_settings() {
    let proxy = "{telemetry: {metrics: {prometheus: {compression: {type: Zstd, zstd: {compressionLevel: 9, strategy: BTOpt}}}}}}";
    let pod = translate_policies("v1.9", proxy, &[]).pod().unwrap().to_string();
    for part in ["zstd.compressor.v3.Zstd", "compression_level: 9", "strategy: BTOPT"] {
        assert!(pod.contains(part), "{part}: {pod}");
    }
}

#[test]
fn deprecated_fields_keep_working_and_name_their_replacement() {
    let old = "enableProxyProtocol: true, headers: {preserveXRequestID: true}";
    let translated = translate_policies(
        "v1.10",
        "{}",
        &[(CLIENT, old), (BACKEND, "compression: [{type: Gzip}]")],
    );
    for (replacement, effect) in [
        ("use spec.proxyProtocol", "envoy.filters.listener.proxy_protocol"),
        ("use spec.headers.requestID", "preserveExternalRequestId"),
        ("use spec.compressor", "envoy.filters.http.compressor.gzip"),
    ] {
        assert!(
            has(&translated, "status", replacement) && has(&translated, "xds", effect),
            "{replacement}"
        );
    }
}

#[test]
fn merged_gateways_with_a_common_name_prefix_are_distinguished() {
    let class = "gatewayclass-controller, parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: all, namespace: infra}}";
    let others = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: all, namespace: infra}
spec: {mergeGateways: true}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge-2, namespace: infra}
spec: {gatewayClassName: eg, listeners: [{name: http, protocol: HTTP, port: 8080, hostname: other.example.com}]}";
    let gateway = GATEWAY.replace("gatewayclass-controller}", class);
    let translated = translated(&file(&[
        &gateway,
        others,
        &policy(CLIENT, "path: {disableMergeSlashes: true}"),
    ]));
    let problems = translated.problems(CLIENT, "rules");
    assert!(
        problems.contains("shares its port with infra/edge-2/http"),
        "{problems}"
    );
}
