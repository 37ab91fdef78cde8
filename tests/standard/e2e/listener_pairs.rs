//! Listener settings that meet: a Gateway's and a tenant's, HTTP/3 and TLS, late headers and replaced responses.

use std::net::UdpSocket;
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use gateway_tests::certificates::{CertAndKey, TestCa, config_map, secret};
use gateway_tests::client::{get, loopback};
use gateway_tests::grpc::GrpcServices;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::wait;
use gateway_tests::{envoy, ports};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rcgen::{CertificateParams, KeyPair, SignatureAlgorithm};
use ring::rand::{SecureRandom as _, SystemRandom};
use tokio::net::TcpStream;

use crate::client_traffic_policy::{HTTP, HTTPS, URL, require_200, start_with_client_policies};
use crate::{GatewayFixture, policy};

const CA: &str = "caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]";
const ALL: &str = "allowedRoutes: {namespaces: {from: All}}";
const TO_CART: &str = "  rules: [{backendRefs: [{name: cart, port: 80}]}]";

/// The ClientTrafficPolicy `namespace/clients`.
fn client_policy(namespace: &str, target: &str, spec: &str) -> String {
    format!(
        "{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: ClientTrafficPolicy, metadata: {{name: clients, namespace: {namespace}}}, \
         spec: {{targetRefs: [{{group: gateway.networking.k8s.io, {target}}}], {spec}}}}}"
    )
}

/// The Gateway with more `listeners`, and with `more` in its spec.
fn gateway(more: &str, listeners: &[String]) -> String {
    let listeners: Vec<String> = listeners
        .iter()
        .map(|listener| format!("  - {{{listener}, {ALL}}}\n"))
        .collect();
    let spec = format!(
        "  {more}\n  allowedListeners: {{namespaces: {{from: All}}}}\n  listeners:\n{}",
        listeners.concat()
    );
    GATEWAY
        .replace("port: 8080", "port: PORT")
        .replace("  listeners:\n", &spec)
}

fn self_signed(algorithm: &'static SignatureAlgorithm) -> CertAndKey {
    let key = KeyPair::generate_for(algorithm).expect("a key");
    let params = CertificateParams::new(vec!["other.example.com".to_owned()]).expect("a name");
    CertAndKey {
        certificate: params.self_signed(&key).expect("a certificate").pem(),
        key: key.serialize_pem(),
    }
}

#[tokio::test]
async fn frontend_validation_of_a_gateway_holds_against_a_tenant_policy() {
    let frontend = format!("tls: {{frontend: {{default: {{validation: {{{CA}}}}}}}}}");
    assert_validation_holds(&frontend, None).await;
}

#[tokio::test]
async fn client_validation_of_a_gateway_policy_holds_against_a_tenant_policy() {
    let policy = client_policy(
        "infra",
        "kind: Gateway, name: edge",
        &format!("tls: {{clientValidation: {{{CA}}}}}"),
    );
    assert_validation_holds("", Some(policy)).await;
}

/// Asserts that no policy of a tenant weakens the validation that `more` in the Gateway's spec, or its policy, requires.
async fn assert_validation_holds(more: &str, gateway_policy: Option<String>) {
    let owner = TestCa::new();
    let tenant = TestCa::new();
    let port = ports::HTTPS;
    let mut documents = vec![
        format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, metadata: {{name: own, namespace: shop}}, \
                 spec: {{parentRef: {{name: edge, namespace: infra}}, listeners: [{{name: own, port: {port}, {HTTPS}}}]}}}}"
        ),
        http_route("own", TO_CART).replace("name: edge, namespace: infra", "kind: ListenerSet, name: own"),
        config_map("infra", "ca", &owner),
        config_map("shop", "ca", &tenant),
        secret("shop", "shop", &owner.certificate("shop.example.com")),
    ];
    documents.extend(gateway_policy);
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    let fixture = GatewayFixture::with_gateway(&gateway(more, &[]), &documents).await;
    let trusted = owner.client_with_certificate(&owner.certificate("ann.example.com"));
    let foreign = owner.client_with_certificate(&tenant.certificate("bob.example.com"));
    let overridden = "{type: Warning, reason: OverriddenByGateway}";
    for (mark, tls, status, conditions) in [
        ("a", "{}".to_owned(), 200, "{type: Accepted, status: 'True'}".to_owned()),
        (
            "b",
            format!("{{clientValidation: {{mode: VerifyIfGiven, {CA}}}}}"),
            200,
            format!("{{type: Accepted}}, {overridden}"),
        ),
        (
            "c",
            "{clientValidation: {mode: Request}}".to_owned(),
            200,
            format!("{{type: Accepted}}, {overridden}"),
        ),
        (
            "d",
            format!("{{clientValidation: {{{CA}}}}}"),
            500,
            "{status: 'False', reason: OverriddenByGateway}".to_owned(),
        ),
    ] {
        let spec = format!("tls: {tls}, headers: {{lateResponseHeaders: {{set: [{{name: x-mark, value: {mark}}}]}}}}");
        fixture.agent.write(
            "tenant.yaml",
            &[&client_policy("shop", "kind: ListenerSet, name: own", &spec)],
        );
        wait::until(&tls, async || match get(URL).over_tls(port, trusted.clone()).await {
            Ok(response) if response.status == status && response.header("x-mark") == Some(mark) => Ok(()),
            other => Err(other),
        })
        .await;
        for client in [owner.client_config(), foreign.clone()] {
            let response = get(URL).over_tls(port, client).await;
            assert!(response.is_err(), "{tls}: {response:?}");
        }
        let expected = format!("ancestors: [{{conditions: [{conditions}]}}]");
        fixture
            .agent
            .expect_status("ClientTrafficPolicy", "shop/clients", &expected)
            .await;
    }
}

#[tokio::test]
async fn grpc_web_works_on_the_second_listener_of_a_port() {
    let calls = GrpcServices::start().await;
    let route = "{apiVersion: gateway.networking.k8s.io/v1, kind: GRPCRoute, metadata: {name: calls, namespace: shop}, \
                 spec: {parentRefs: [{name: edge, namespace: infra, sectionName: grpc}], rules: [{backendRefs: [{name: calls, port: 80}]}]}}";
    let listeners =
        ["www", "grpc"].map(|name| format!("name: {name}, protocol: HTTP, port: PORT, hostname: {name}.example.com"));
    let backend = service("shop", "calls", &[("127.0.0.1", calls.port)]);
    let fixture = GatewayFixture::with_gateway(&gateway("", &listeners), &[route, &backend]).await;
    let request = get("grpc.example.com/a.B/C")
        .method("POST")
        .header("content-type", "application/grpc-web+proto");
    let response = fixture
        .wait_for_response(&request, |response| response.header("grpc-status") == Some("12"))
        .await;
    assert_eq!(
        response.header("content-type"),
        Some("application/grpc-web+proto"),
        "{response:?}"
    );
}

/// TCP serves, nothing is rejected, and HTTP/3 is advertised exactly where a QUIC listener exists.
async fn http3_with_each_tls_setting_loads_or_stays_off_with_a_warning(program: &Path) {
    let authority = TestCa::new();
    let validation = |mode: &str| format!("tls: {{clientValidation: {{mode: {mode}, {CA}}}}}");
    let frontend = format!("validation: {{{CA}}}");
    // The listener's second certificate, the policy's settings, and whether HTTP/3 is on with the oldest and the default Envoy.
    let cases: [_; 10] = [
        ("", "tls: {fingerprints: [JA3, JA4]}".to_owned(), [true, true]),
        (
            "",
            "proxyProtocol: {optional: true}, tcpKeepalive: {probes: 3}".to_owned(),
            [true, true],
        ),
        (
            "",
            "connection: {connectionLimit: {value: 50}}, timeout: {tcp: {tlsHandshakeTimeout: 9s}}".to_owned(),
            [true, true],
        ),
        (
            "",
            "tls: {maxVersion: '1.2', session: {resumption: {stateless: {}, stateful: {}}}}".to_owned(),
            [true, true],
        ),
        ("", validation("RequireAndVerify"), [false, true]),
        ("", validation("VerifyIfGiven"), [false, true]),
        ("", validation("RequireAny"), [false, true]),
        (", {name: p384}", "path: {}".to_owned(), [false, true]),
        // Its port has the Gateway's validation.
        ("", "path: {}".to_owned(), [false, true]),
        // Its port has a UDP listener.
        ("", "path: {}".to_owned(), [false, false]),
    ];
    let ports = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9].map(ports::listener);
    let [.., validated, shared] = ports;
    let mut listeners = vec![format!("name: udp, protocol: UDP, port: {shared}")];
    let mut documents = vec![
        http_route("all", TO_CART),
        config_map("infra", "ca", &authority),
        secret("infra", "shop", &authority.certificate("shop.example.com")),
        secret("infra", "p384", &self_signed(&rcgen::PKCS_ECDSA_P384_SHA384)),
    ];
    for (port, (second, spec, _)) in ports.iter().zip(&cases) {
        listeners.push(format!(
            "name: l{port}, port: {port}, {}",
            HTTPS.replace("shop}", &format!("shop}}{second}"))
        ));
        let target = format!("kind: Gateway, name: edge, sectionName: l{port}");
        let policy = client_policy("infra", &target, &format!("http3: {{}}, {spec}"));
        documents.push(policy.replace("name: clients", &format!("name: l{port}")));
    }
    let more = format!("tls: {{frontend: {{default: {{}}, perPort: [{{port: {validated}, tls: {{{frontend}}}}}]}}}}");
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    let mut fixture = GatewayFixture::with_gateway(&gateway(&more, &listeners), &documents).await;
    fixture.restart_envoy(program);
    let client = authority.client_with_certificate(&authority.certificate("ann.example.com"));
    for (port, (_, spec, [on_oldest, on_default])) in ports.into_iter().zip(&cases) {
        let is_on = if program == envoy::oldest() {
            *on_oldest
        } else {
            *on_default
        };
        let response = wait::until(spec, async || {
            require_200(get(URL).over_tls(port, client.clone()).await)
        })
        .await;
        assert_eq!(response.header("alt-svc").is_some(), is_on, "{spec}");
        assert_eq!(
            UdpSocket::bind(loopback(port)).is_err(),
            is_on || port == shared,
            "{spec}"
        );
        let name = format!("l{port}");
        let status = fixture
            .agent
            .status("ClientTrafficPolicy", &format!("infra/{name}"))
            .to_string();
        let explained = fixture
            .agent
            .explain("ClientTrafficPolicy", "infra", &name)
            .await
            .to_string();
        for text in [status, explained] {
            assert_eq!(text.contains("HTTP/3 is disabled"), !is_on, "{spec}: {text}");
        }
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
    assert!(!fixture.envoy.log().contains("rejected"), "{}", fixture.envoy.log());
}

test_on_both_envoys!(http3_with_each_tls_setting_loads_or_stays_off_with_a_warning);

async fn late_headers_apply_once_to_replaced_and_other_responses(program: &Path) {
    let late = "headers: {lateResponseHeaders: {set: [{name: x-set, value: late}, {name: x-read, value: 'late%RESP(x-read)%'}], \
                addIfAbsent: [{name: x-absent, value: late}, {name: content-type, value: late}], \
                add: [{name: x-add, value: late}], remove: [x-own], removeOnMatch: [{type: Prefix, value: x-route}]}}";
    let route = |name: &str| {
        let filter = "{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: x-route, value: a}, {name: x-set, value: a}]}}";
        let rule = format!("{{filters: [{filter}], backendRefs: [{{name: cart, port: 80}}]}}");
        http_route(
            name,
            &format!(
                "  rules: [{{matches: [{{path: {{value: /{name}}}}}], {}]",
                rule.trim_start_matches('{')
            ),
        )
    };
    let replace = |status: u16| {
        format!(
            "  responseOverride: [{{match: {{statusCodes: [{{type: Value, value: {status}}}]}}, response: {{statusCode: 503, \
             body: {{type: Inline, inline: soon}}, header: {{set: [{{name: x-own, value: a}}]}}}}}}]"
        )
    };
    let abort = "  faultInjection: {abort: {httpStatus: 418, percentage: 100}}";
    // The backend never answers as a processor, so Envoy replaces its response with a 504.
    let process = "  extProc: [{backendRefs: [{name: cart, port: 80}], processingMode: {response: {}}}]";
    let documents = [
        route("processed"),
        policy("EnvoyExtensionPolicy", "processed", process),
        route("replaced"),
        policy("BackendTrafficPolicy", "replaced", &replace(200)),
        route("local"),
        policy("BackendTrafficPolicy", "local", abort),
        route("both"),
        policy("BackendTrafficPolicy", "both", &format!("{abort}\n{}", replace(418))),
    ];
    let (mut fixture, [port]) =
        start_with_client_policies(HTTP, [late], &documents.each_ref().map(String::as_str)).await;
    fixture.restart_envoy(program);
    for (path, status) in [
        ("", 200),
        ("replaced", 503),
        ("local", 418),
        ("both", 503),
        ("processed", 504),
    ] {
        let is_expected = |response: &gateway_tests::client::TestResponse| {
            response.status == status && (status != 503 || response.body == "soon")
        };
        let response = get(&format!("{URL}{path}"))
            .send_until(port, is_expected, || fixture.envoy.log())
            .await;
        let values = |name: &str| response.values(name);
        for name in ["x-set", "x-read", "x-absent"] {
            assert_eq!(values(name), ["late"], "/{path} {name}");
        }
        let added: &[&str] = if path == "processed" { &[] } else { &["late"] };
        assert_eq!(values("x-add"), added, "/{path}");
        if path == "local" {
            assert_eq!(values("content-type"), ["text/plain"]);
        }
        // An extension may read the rule's header, so the route keeps it, and Envoy adds it to the replacement.
        let left: &[&str] = if path == "processed" { &["a"] } else { &[] };
        assert_eq!([values("x-own"), values("x-route")].concat(), left, "/{path}");
    }
}

test_on_both_envoys!(late_headers_apply_once_to_replaced_and_other_responses);

async fn one_large_header_passes_over_http2_up_to_the_limit(program: &Path) {
    let mut random = vec![0; 90_000];
    SystemRandom::new().fill(&mut random).expect("random bytes");
    let value = BASE64_STANDARD.encode(random);
    let specs = [
        "headers: {maxRequestHeaderLimit: 256Ki}\nhealthCheck: {path: /ok}",
        "headers: {maxRequestHeaderLimit: 1Mi}\nhealthCheck: {path: /ok}",
    ];
    let (mut fixture, ports) = start_with_client_policies(HTTP, specs, &[]).await;
    fixture.restart_envoy(program);
    for port in ports {
        get(&format!("{URL}ok"))
            .send_until(port, |response| response.status == 200, || fixture.envoy.log())
            .await;
        let stream = TokioIo::new(TcpStream::connect(loopback(port)).await.expect("a connection"));
        let (mut sender, connection) = hyper::client::conn::http2::handshake(TokioExecutor::new(), stream)
            .await
            .expect("a handshake");
        tokio::spawn(connection);
        let request = hyper::Request::get(format!("http://{URL}ok"))
            .header("x-large", &value)
            .body(String::new())
            .expect("a request");
        assert_eq!(sender.send_request(request).await.expect("a response").status(), 200);
    }
}

test_on_both_envoys!(one_large_header_passes_over_http2_up_to_the_limit);
