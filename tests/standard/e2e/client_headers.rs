//! ClientTrafficPolicy: header mutations and limits, what backends learn about clients, and connection lifetimes.

use std::time::{Duration, Instant};

use gateway_api::config::Config;
use gateway_pipeline as pipeline;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_resources::decode;
use gateway_tests::certificates::TestCa;
use gateway_tests::client::{get, raw};
use gateway_tests::manifests::{GATEWAY, file, http_route};
use gateway_tests::policies::referenced_objects;
use gateway_tests::wait;
use gateway_trace::request::Request;
use gateway_trace::trace;
use tokio::task::JoinSet;

use crate::client_traffic_policy::{HTTP, HTTPS, URL, require_200, start_with_client_policies};
use crate::{GatewayFixture, route_with_policy};

const MUTATIONS: &str = "
headers:
  earlyRequestHeaders:
    mutations:
    - write: {header: {name: x-list, value: a}, action: Overwrite}
    - write: {header: {name: x-list, value: b}}
    - write: {header: {name: x-list, value: c}, action: Append}
    - write: {header: {name: x-list, value: never}, action: AddIfAbsent}
    - write: {header: {name: x-new, value: '%REQ(x-old)%'}, action: Set}
    - remove: X-Old
    - write: {header: {name: x-old, value: never}, action: SetIfExists}
    - write: {header: {name: x-there, value: replaced}, action: OverwriteIfExists}
    - write: {header: {name: x-kept, value: '%REQ(x-none)%'}, action: Set}
    - write: {header: {name: x-emptied, value: '%REQ(x-none)%'}, action: Set, keepEmptyValue: true}
    - removeOnMatch: {type: Prefix, value: X-Drop-}
    - removeOnMatch: {type: RegularExpression, value: 'X-Id-[0-9]'}
    add: [{name: x-list, value: d}]
  lateResponseHeaders:
    mutations:
    - remove: content-type
    - write: {header: {name: content-type, value: text/plain}, action: AddIfAbsent}";

/// Each header as the client sends it, and as the backend sees it after [`MUTATIONS`].
const MUTATED: [(&str, Option<&str>, Option<&str>); 9] = [
    ("x-list", Some("client"), Some("a,b,c,d")),
    ("x-old", Some("moved"), None),
    ("x-new", None, Some("moved")),
    ("x-there", Some("client"), Some("replaced")),
    ("x-kept", Some("client"), Some("client")),
    ("x-emptied", Some("client"), Some("")),
    ("x-drop-me", Some("client"), None),
    ("x-id-1", Some("client"), None),
    ("x-id-a", Some("client"), Some("client")),
];

const ONE_AN_HOUR: &str = "  rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}}]}}";

/// A ClientTrafficPolicy for the Gateway `infra/edge`.
pub(crate) fn client_policy(spec: &str) -> String {
    format!(
        "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {{name: clients, namespace: infra}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}]
  {}
",
        spec.trim().replace('\n', "\n  ")
    )
}

#[tokio::test]
async fn http_listeners_apply_header_mutations_limits_and_connection_settings() {
    let specs = [
        MUTATIONS,
        "headers: {maxRequestHeaderLimit: 96Ki}",
        "headers: {maxRequestHeaderLimit: 1025}",
        "proxyProtocol: {optional: true, forwardProtoConfig: {httpsDestinationPorts: [443], httpDestinationPorts: [80]}}",
        "connection: {connectionLimit: {maxConnectionDuration: 1s, maxConnectionDurationJitter: 100}}",
    ];
    let (fixture, ports) = start_with_client_policies(HTTP, specs, &[]).await;
    for port in ports.into_iter().chain([fixture.port]) {
        get(URL)
            .send_until(port, |response| response.status == 200, || fixture.envoy.log())
            .await;
    }
    let [mutating, large, small, proxied, jittered] = ports;

    let sent = MUTATED.iter().filter_map(|(name, sent, _)| Some((name, (*sent)?)));
    let response = sent
        .fold(get(URL), |ask, (name, value)| ask.header(name, value))
        .send(mutating)
        .await
        .unwrap();
    for (name, _, seen) in MUTATED {
        assert_eq!(response.seen_header(name).as_deref(), seen, "{name}: {response:?}");
    }
    assert_eq!(response.header("content-type"), Some("text/plain"));

    for (port, bytes, status) in [
        (fixture.port, 70_000, 431),
        (large, 70_000, 200),
        (small, 1500, 200),
        (small, 2500, 431),
    ] {
        // Envoy may reset the connection while the client is still sending.
        let ask = get(URL).header("cookie", &"x".repeat(bytes));
        ask.send_until(
            port,
            |response| response.status == status,
            || format!("{bytes} bytes don't get {status}"),
        )
        .await;
    }

    for (destination, protocol) in [(443, "https"), (80, "http"), (81, "http")] {
        let request = format!(
            "PROXY TCP4 203.0.113.7 127.0.0.1 40000 {destination}\r\n\
             GET / HTTP/1.1\r\nHost: shop.example.com\r\nConnection: close\r\n\r\n"
        );
        let response = raw(proxied, &request).await.unwrap();
        assert!(
            response.contains(&format!(r#""x-forwarded-proto":["{protocol}"]"#)),
            "{destination}: {response}"
        );
    }

    let mut connections = JoinSet::new();
    for _ in 0..16 {
        connections.spawn(async move {
            let opened = Instant::now();
            raw(jittered, "").await.map(|_| opened.elapsed())
        });
    }
    let lifetimes: Vec<Duration> = connections.join_all().await.into_iter().map(Result::unwrap).collect();
    assert!(
        lifetimes.iter().all(|lifetime| *lifetime >= Duration::from_millis(950)),
        "{lifetimes:?}"
    );
    assert!(
        lifetimes
            .iter()
            .any(|lifetime| *lifetime >= Duration::from_millis(1300)),
        "{lifetimes:?}"
    );
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn https_listeners_apply_xfcc_issuer_alt_svc_port_cipher_and_san_settings() {
    let authority = TestCa::new();
    let specs = [
        "tls: {clientValidation: {caCertificateRefs: [{name: authority}]}}
headers: {xForwardedClientCert: {mode: SanitizeSet, certDetailsToAdd: [Issuer]}}",
        "http3: {advertisedPort: 443}",
        "tls: {maxVersion: '1.2', ciphers: ['[ECDHE-ECDSA-AES128-GCM-SHA256|ECDHE-ECDSA-CHACHA20-POLY1305]']}",
        "tls: {clientValidation: {mode: VerifyIfGiven, caCertificateRefs: [{name: authority}], \
         subjectAltNames: {dnsNames: [{value: ann.example.com}]}}}",
    ];
    let (fixture, [issuer, quic, grouped, named]) =
        start_with_client_policies(HTTPS, specs, &[&referenced_objects(&authority, &[])]).await;
    let ann = authority.client_with_certificate(&authority.certificate("ann.example.com"));
    let response =
        async |port| wait::until("TLS", async || require_200(get(URL).over_tls(port, ann.clone()).await)).await;

    let details = response(issuer)
        .await
        .seen_header("x-forwarded-client-cert")
        .unwrap_or_default();
    assert!(
        details.contains("Issuer=") && details.contains("the authority of a test"),
        "{details}"
    );
    assert_eq!(response(quic).await.header("alt-svc"), Some("h3=\":443\"; ma=86400"));
    assert_eq!(response(grouped).await.backend(), "cart");
    assert_eq!(response(named).await.backend(), "cart");
    let anonymous = get(URL).over_tls(named, authority.client_config()).await;
    assert!(
        anonymous.is_err(),
        "EGX-2262 says that the certificate isn't optional: {anonymous:?}"
    );
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn rate_limited_response_has_retry_after_unless_disabled() {
    let limited = route_with_policy("BackendTrafficPolicy", "limited", ONE_AN_HOUR);
    let gateway = GATEWAY.replace("port: 8080", "port: PORT");
    let fixture = GatewayFixture::configured("behavior: v1.10\n", &gateway, &[&limited]).await;
    let request = get("limited.example.com/");
    let response = fixture
        .wait_for_response(&request, |response| response.status == 429)
        .await;
    let seconds = response
        .header("retry-after")
        .and_then(|value| value.parse::<u32>().ok());
    assert!(
        seconds.is_some_and(|seconds| (1..=3600).contains(&seconds)),
        "{response:?}"
    );

    fixture.agent.write(
        "clients.yaml",
        &[&client_policy("headers: {disableRetryAfterHeader: true}")],
    );
    fixture
        .wait_for_response(&request, |response| {
            response.status == 429 && response.header("retry-after").is_none()
        })
        .await;
}

/// The status that `trace` predicts under a policy with `spec`: 302 if the header `name` then has `value`.
fn traced_status(spec: &str, headers: &[String], name: &str, value: &str) -> Option<u32> {
    let rule = format!(
        "  rules:
  - matches: [{{headers: [{{name: {name}, value: '{value}'}}]}}]
    filters: [{{type: RequestRedirect, requestRedirect: {{hostname: other.example.com}}}}]"
    );
    let decoded = decode::applied(
        "trace",
        &file(&[GATEWAY, &client_policy(spec), &http_route("matched", &rule)]),
    );
    assert!(decoded.errors.is_empty(), "{:#?}", decoded.errors);
    let resources = decoded.objects.into_iter().map(|found| found.object).collect();
    let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
    let request = Request::parse("GET", "http://shop.example.com:8080/", headers, None).expect("a request");
    trace(
        &ExplainContext::new(&outcome, &Sources::default(), None),
        &request,
        None,
    )
    .expect("one Gateway")
    .answer
    .status
}

#[test]
fn trace_applies_early_header_mutations_and_the_header_size_limit() {
    let sent: Vec<String> = MUTATED
        .iter()
        .filter_map(|(name, sent, _)| Some(format!("{name}: {}", (*sent)?)))
        .collect();
    for (name, value, status) in [
        ("x-list", "client", 404),
        ("x-new", "moved", 302),
        ("x-old", "moved", 404),
        ("x-old", "never", 404),
        ("x-there", "replaced", 302),
        ("x-kept", "client", 302),
        ("x-emptied", "client", 404),
        ("x-drop-me", "client", 404),
        ("x-id-1", "client", 404),
        ("x-id-a", "client", 302),
    ] {
        assert_eq!(
            traced_status(MUTATIONS, &sent, name, value),
            Some(status),
            "{name}: {value}"
        );
    }

    // Envoy sets its own headers after the mutations.
    let forged =
        "headers: {earlyRequestHeaders: {mutations: [{write: {header: {name: x-forwarded-proto, value: https}}}]}}";
    assert_eq!(traced_status(forged, &[], "x-forwarded-proto", "https"), Some(404));
    let by_port = "proxyProtocol: {optional: true, forwardProtoConfig: {httpsDestinationPorts: [8080]}}";
    assert_eq!(traced_status(by_port, &[], "x-forwarded-proto", "https"), Some(302));
    let cookie = [format!("cookie: {}", "x".repeat(2500))];
    assert_eq!(
        traced_status("headers: {maxRequestHeaderLimit: 2Ki}", &cookie, "x-a", "a"),
        Some(431)
    );
    assert_eq!(
        traced_status("headers: {maxRequestHeaderLimit: 3Ki}", &cookie, "x-a", "a"),
        Some(404)
    );
}
