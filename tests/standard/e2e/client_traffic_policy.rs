//! ClientTrafficPolicy: Envoy accepts every field, and clients see its effect.

use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use gateway_tests::browser::{self, Browser};
use gateway_tests::certificates::{CertAndKey, TestCa, config_map, secret};
use gateway_tests::client::{Connection, TestResponse, get, loopback, raw};
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::policies::{CLIENT_TRAFFIC_SPECS, referenced_objects};
use gateway_tests::{ports, wait};
use gateway_xds::table::ResourceType;
use rcgen::{KeyPair, PublicKeyData as _};
use ring::digest::{SHA256, digest};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::rustls::version::{TLS12, TLS13};

use crate::GatewayFixture;

pub(crate) const HTTP: &str = "protocol: HTTP, hostname: shop.example.com";
pub(crate) const HTTPS: &str = "protocol: HTTPS, hostname: shop.example.com, tls: {certificateRefs: [{name: shop}]}";
pub(crate) const URL: &str = "shop.example.com/";

/// A client that only a proxy in front of us knows.
const CLIENT: &str = "203.0.113.7";

/// For each of these specs a listener with a port of its own and a policy of the same name, `l0`, `l1` and so on, beside the plain one
/// without a policy. The backend `cart` gets all requests, with the detected client address in `x-client`.
pub(crate) async fn start_with_client_policies<const N: usize>(
    listener: &str,
    specs: [&str; N],
    documents: &[&str],
) -> (GatewayFixture, [u16; N]) {
    let ports = std::array::from_fn(|index| ports::listener(u16::try_from(index).expect("a few listeners")));
    let mut listeners = String::from("  listeners:\n");
    let mut policies = Vec::new();
    for (index, (port, spec)) in ports.iter().zip(specs).enumerate() {
        let routes = "allowedRoutes: {namespaces: {from: All}}";
        listeners.push_str(&format!("  - {{name: l{index}, port: {port}, {listener}, {routes}}}\n"));
        policies.push(format!(
            "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {{name: l{index}, namespace: infra}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: l{index}}}]
  {}
",
            spec.trim().replace('\n', "\n  ")
        ));
    }
    let gateway = GATEWAY
        .replace("port: 8080", "port: PORT")
        .replace("  listeners:\n", &listeners);
    let route = http_route(
        "all",
        "  rules:
  - filters:
    - type: RequestHeaderModifier
      requestHeaderModifier:
        set:
        - {name: x-client, value: '%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%'}
        - {name: x-protocol, value: '%PROTOCOL%'}
    backendRefs: [{name: cart, port: 80}]",
    );
    let all = policies
        .iter()
        .map(String::as_str)
        .chain([route.as_str()])
        .chain(documents.iter().copied());
    let fixture = GatewayFixture::with_gateway(&gateway, &all.collect::<Vec<_>>()).await;
    (fixture, ports)
}

/// The answer, if it is a good one.
pub(crate) fn require_200(response: anyhow::Result<TestResponse>) -> Result<TestResponse, String> {
    match response {
        Ok(response) if response.status == 200 => Ok(response),
        other => Err(format!("{other:?}")),
    }
}

#[tokio::test]
async fn envoy_accepts_every_client_traffic_policy_field() {
    let objects = referenced_objects(&TestCa::new(), &[]);
    let specs: Vec<&str> = CLIENT_TRAFFIC_SPECS.split("\n---\n").collect();
    let specs: [&str; 4] = specs.try_into().expect("four specs");
    let (fixture, _) = start_with_client_policies(HTTPS, specs, &[&objects]).await;
    for (index, spec) in specs.iter().enumerate() {
        let is_outdated = ["enableProxyProtocol", "preserveXRequestID", "optional: true, ca"]
            .iter()
            .any(|old| spec.contains(old));
        let warning = if is_outdated {
            ", {type: Warning, reason: DeprecatedField}"
        } else {
            ""
        };
        let accepted = format!("ancestors: [{{conditions: [{{type: Accepted, status: 'True'}}{warning}]}}]");
        fixture
            .agent
            .expect_status("ClientTrafficPolicy", &format!("infra/l{index}"), &accepted)
            .await;
    }
    wait::until("Envoy's word on all listeners", async || {
        let proxies = fixture.agent.ledger().read();
        let listeners = proxies
            .iter()
            .find_map(|proxy| proxy.types.get(&ResourceType::Listener));
        let has_answered = listeners.is_some_and(|delivery| {
            let sent = delivery.sent.as_ref().map(|sent| &sent.version);
            let taken = delivery.acknowledged.as_ref().map(|taken| &taken.version);
            delivery.rejected.is_some() || sent.is_some() && sent == taken && delivery.held.is_empty()
        });
        if has_answered {
            Ok(())
        } else {
            Err(format!("{proxies:?}"))
        }
    })
    .await;
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn client_ip_comes_from_xff_a_custom_header_or_proxy_protocol_as_configured() {
    let specs = [
        "clientIPDetection: {xForwardedFor: {numTrustedHops: 2}}",
        "clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.0/8, 198.51.100.0/24]}}",
        "clientIPDetection: {customHeader: {name: x-real-ip, failClosed: true}}",
        "proxyProtocol: {}",
        "proxyProtocol: {optional: true}",
    ];
    let (fixture, [hops, ranges, named, proxied, either]) = start_with_client_policies(HTTP, specs, &[]).await;
    let request = get(URL)
        .header("x-forwarded-for", &format!("{CLIENT}, 198.51.100.2"))
        .header("x-real-ip", CLIENT);
    let unknown = "127.0.0.1";
    for (port, client) in [
        (fixture.port, unknown),
        (hops, CLIENT),
        (ranges, CLIENT),
        (named, CLIENT),
        (either, unknown),
    ] {
        let response = request
            .send_until(port, |response| response.status == 200, || fixture.envoy.log())
            .await;
        assert_eq!(
            response.seen_header("x-client").as_deref(),
            Some(client),
            "{response:?}"
        );
    }
    assert_eq!(
        get(URL).send(named).await.unwrap().status,
        403,
        "no header names the client"
    );

    for port in [proxied, either] {
        let response = wait::until("an answer by the PROXY protocol", async || {
            let connection = Connection::open_with_proxy_header(CLIENT.parse().unwrap(), loopback(port)).await;
            require_200(connection.map_err(|error| format!("{error:#}"))?.send(&request).await)
        })
        .await;
        assert_eq!(
            response.seen_header("x-client").as_deref(),
            Some(CLIENT),
            "{response:?}"
        );
    }
    assert!(
        request.send(proxied).await.is_err(),
        "a connection without the header is closed"
    );
}

#[tokio::test]
async fn client_validation_admits_only_trusted_unrevoked_certificates() {
    let ours = TestCa::new();
    let theirs = TestCa::new();
    let objects = referenced_objects(&ours, &["gone.example.com"]);
    let revoked = "crl: {refs: [{group: '', kind: ConfigMap, name: revoked, namespace: trust}]}";
    let strict = format!(
        "tls: {{clientValidation: {{caCertificateRefs: [{{name: authority}}], {revoked}}}}}
headers: {{xForwardedClientCert: {{mode: SanitizeSet, certDetailsToAdd: [DNS]}}}}"
    );
    let specs = [
        strict.as_str(),
        "tls: {clientValidation: {mode: VerifyIfGiven, caCertificateRefs: [{name: authority}]}}",
        "tls: {clientValidation: {caCertificateRefs: [{name: authority}], subjectAltNames: {dnsNames: [{value: bob.example.com}]}}}",
        "tls: {clientValidation: {mode: VerifyIfGiven, caCertificateRefs: [{name: gone}]}}",
    ];
    let (fixture, [strict, lenient, named, unknown]) = start_with_client_policies(HTTPS, specs, &[&objects]).await;
    let request = get(URL).header("x-forwarded-client-cert", "By=somebody");
    let ann = ours.certificate("ann.example.com");
    let bob = ours.certificate("bob.example.com");
    let ann = ours.client_with_certificate(&ann);
    let bob = ours.client_with_certificate(&bob);
    for (port, client) in [
        (strict, &ann),
        (lenient, &ann),
        (lenient, &ours.client_config()),
        (named, &bob),
    ] {
        let response = wait::until("a client that is let in", async || {
            require_200(request.over_tls(port, client.clone()).await)
        })
        .await;
        let xfcc = response.seen_header("x-forwarded-client-cert");
        if port == strict {
            let xfcc = xfcc.unwrap_or_default();
            assert!(
                xfcc.starts_with("Hash=") && xfcc.ends_with(";DNS=ann.example.com"),
                "{xfcc}"
            );
        } else {
            assert_eq!(xfcc, None, "what a client says of its certificate isn't passed on");
        }
    }
    let gone = ours.client_with_certificate(&ours.certificate("gone.example.com"));
    let stranger = ours.client_with_certificate(&theirs.certificate("ann.example.com"));
    for (port, client, why) in [
        (strict, ours.client_config(), "it shows none"),
        (strict, gone, "it was revoked"),
        (strict, stranger.clone(), "another authority signed it"),
        (lenient, stranger, "another authority signed it"),
        (named, ann.clone(), "it has another name"),
        (unknown, ann, "the listener has no CA to trust"),
        (unknown, ours.client_config(), "the listener has no CA to trust"),
    ] {
        let response = request.over_tls(port, client).await;
        assert!(
            !response.as_ref().is_ok_and(|response| response.status == 200),
            "{why}: {response:?}"
        );
        assert!(port == unknown || response.is_err(), "{why}: {response:?}");
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

/// Each version refuses Eve for another reason: a revocation, her name, or her CA.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_every_version_refuses_is_refused_while_the_validation_changes() {
    let ours = TestCa::new();
    let former = TestCa::new();
    let objects = referenced_objects(&ours, &["eve.example.com"]);
    let former_ca = config_map("infra", "former", &former);
    let port = ports::listener(0);
    let gateway = GATEWAY
        .replace("port: 8080", &format!("port: {port}"))
        .replace("protocol: HTTP", HTTPS);
    let route = http_route("all", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let fixture = GatewayFixture::with_gateway(&gateway, &[&route, &objects, &former_ca]).await;
    let policy = |validation: &str, version: usize| {
        let set = format!("{{name: x-version, value: '{version}'}}");
        format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: ClientTrafficPolicy\nmetadata: {{name: all, namespace: infra}}\n\
             spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}], \
             tls: {{clientValidation: {{{validation}}}}}, headers: {{earlyRequestHeaders: {{set: [{set}]}}}}}}"
        )
    };
    let revoked = "caCertificateRefs: [{name: authority}], \
                   crl: {refs: [{group: '', kind: ConfigMap, name: revoked, namespace: trust}]}";
    let named = "caCertificateRefs: [{name: authority}], subjectAltNames: {dnsNames: [{value: bob.example.com}]}";
    let of_former = "caCertificateRefs: [{group: '', kind: ConfigMap, name: former}]";
    let request = get(URL);
    let change_to = async |validation: &str, authority: &TestCa, version: usize| {
        fixture.agent.write("validation.yaml", &[&policy(validation, version)]);
        let bob = ours.client_with_certificate(&authority.certificate("bob.example.com"));
        wait::until("the next version", async || {
            let response = require_200(request.over_tls(port, bob.clone()).await)?;
            match response.seen_header("x-version") {
                Some(seen) if seen == version.to_string() => Ok(()),
                seen => Err(format!("{seen:?}")),
            }
        })
        .await;
    };

    change_to(named, &ours, 0).await;
    let changes = async {
        let cycle = [(revoked, &ours), (named, &ours), (of_former, &former), (named, &ours)];
        for (index, (validation, authority)) in cycle.iter().cycle().take(12).enumerate() {
            change_to(validation, authority, index + 1).await;
        }
    };
    let eve = ours.client_with_certificate(&ours.certificate("eve.example.com"));
    let knock = async || loop {
        if let Ok(response) = request.over_tls(port, eve.clone()).await {
            break response.seen_header("x-version");
        }
    };
    tokio::select! {
        () = changes => {}
        version = knock() => panic!("version {version:?} admitted Eve"),
        version = knock() => panic!("version {version:?} admitted Eve"),
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

/// The SHA-256 hash of the pair's public key (SPKI), in base64.
fn key_hash(pair: &CertAndKey) -> String {
    let key = KeyPair::from_pem(&pair.key).expect("a key");
    BASE64_STANDARD.encode(digest(&SHA256, &key.subject_public_key_info()))
}

#[tokio::test]
async fn spki_and_certificate_hashes_admit_only_the_pinned_client() {
    let authority = TestCa::new();
    let ann = authority.certificate("ann.example.com");
    let bob = authority.certificate("bob.example.com");
    let hash = digest(&SHA256, pem::parse(&ann.certificate).unwrap().contents());
    let hash: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    let pinned = |pin| format!("tls: {{clientValidation: {{caCertificateRefs: [{{name: authority}}], {pin}}}}}");
    let specs = [
        format!("spkiHashes: ['{}']", key_hash(&ann)),
        format!("certificateHashes: ['{hash}']"),
    ]
    .map(pinned);
    let objects = referenced_objects(&authority, &[]);
    let (_fixture, ports) = start_with_client_policies(HTTPS, specs.each_ref().map(String::as_str), &[&objects]).await;
    let request = get(URL);
    let ann = authority.client_with_certificate(&ann);
    let bob = authority.client_with_certificate(&bob);
    for port in ports {
        wait::until("the pinned client", async || {
            require_200(request.over_tls(port, ann.clone()).await)
        })
        .await;
        assert!(
            request.over_tls(port, bob.clone()).await.is_err(),
            "a certificate of the same CA isn't enough"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_is_served_over_http_3() {
    let program = browser::binary();
    let authority = TestCa::new();
    let pair = authority.certificate("shop.example.com");
    let (_fixture, [port]) = start_with_client_policies(HTTPS, ["http3: {}"], &[&secret("infra", "shop", &pair)]).await;
    wait::until("the listener", async || {
        require_200(get(URL).over_tls(port, authority.client_config()).await)
    })
    .await;
    let flags = [
        format!("--origin-to-force-quic-on=shop.example.com:{port}"),
        format!("--ignore-certificate-errors-spki-list={}", key_hash(&pair)),
        "--host-resolver-rules=MAP shop.example.com 127.0.0.1, MAP * ~NOTFOUND".to_owned(),
        "--no-proxy-server".to_owned(),
    ];
    let mut browser = Browser::start(&program, &flags);
    // The QUIC listener may warm after the TCP one.
    wait::within(Duration::from_mins(2), "an answer over QUIC", async || {
        browser.navigate(&format!("https://shop.example.com:{port}/"));
        let page = browser.evaluate("document.body.innerText").to_string();
        if page.contains("HTTP/3") { Ok(()) } else { Err(page) }
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn listeners_enforce_tls_version_limits_and_advertise_http3() {
    let authority = TestCa::new();
    let specs = ["tls: {minVersion: '1.3'}", "tls: {maxVersion: '1.2'}", "http3: {}"];
    let objects = referenced_objects(&authority, &[]);
    let (_fixture, [new, old, quic]) = start_with_client_policies(HTTPS, specs, &[&objects]).await;
    let request = get(URL);
    for (port, spoken, refused) in [(new, &TLS13, &TLS12), (old, &TLS12, &TLS13)] {
        let client = authority.client_with_version(spoken);
        wait::until("TLS", async || {
            require_200(request.over_tls(port, client.clone()).await)
        })
        .await;
        let response = request.over_tls(port, authority.client_with_version(refused)).await;
        assert!(response.is_err(), "{refused:?}: {response:?}");
    }
    let response = wait::until("HTTP/3", async || {
        require_200(request.over_tls(quic, authority.client_config()).await)
    })
    .await;
    assert_eq!(
        response.header("alt-svc"),
        Some(format!("h3=\":{quic}\"; ma=86400").as_str())
    );
}

#[tokio::test]
async fn client_policy_normalizes_or_rejects_headers_and_paths_as_configured() {
    let specs = [
        "headers: {withUnderscoresAction: Allow, requestID: Preserve}",
        "headers: {withUnderscoresAction: DropHeader, earlyRequestHeaders: {set: [{name: x-early, value: a}]}, \
         lateResponseHeaders: {set: [{name: x-late, value: b}]}}",
        "path: {escapedSlashesAction: RejectRequest, disableMergeSlashes: true}",
        "path: {escapedSlashesAction: UnescapeAndForward}",
        "healthCheck: {path: /healthz}",
    ];
    let (fixture, [allows, drops, strict, unescapes, checked]) = start_with_client_policies(HTTP, specs, &[]).await;
    let request = |path: &str| get(&format!("shop.example.com{path}"));
    for port in [fixture.port, allows, drops, strict, unescapes, checked] {
        request("/")
            .send_until(port, |response| response.status == 200, || fixture.envoy.log())
            .await;
    }
    let odd = request("/").header("x_odd", "c").header("x-request-id", "one");
    assert_eq!(odd.send(fixture.port).await.unwrap().status, 400);
    let allowed = odd.send(allows).await.unwrap();
    assert_eq!(
        (allowed.seen_header("x_odd"), allowed.seen_header("x-request-id")),
        (Some("c".into()), Some("one".into()))
    );
    let dropped = odd.send(drops).await.unwrap();
    assert_eq!(
        (dropped.seen_header("x_odd"), dropped.seen_header("x-early")),
        (None, Some("a".into()))
    );
    assert_eq!(dropped.header("x-late"), Some("b"));
    assert_ne!(dropped.seen_header("x-request-id"), Some("one".into()));

    for (port, sent_path, status, path) in [
        (fixture.port, "/a//b", 200, "/a/b"),
        (fixture.port, "/a%2Fb", 307, ""),
        (strict, "/a//b", 200, "/a//b"),
        (strict, "/a%2Fb", 400, ""),
        (unescapes, "/a%2Fb", 200, "/a/b"),
    ] {
        let response = request(sent_path).send(port).await.unwrap();
        assert_eq!(
            (response.status, response.echoed("path").as_str().unwrap_or_default()),
            (status, path),
            "{sent_path}"
        );
    }
    let served = fixture.cart.request_count();
    assert_eq!(request("/healthz").send(checked).await.unwrap().status, 200);
    assert_eq!(fixture.cart.request_count(), served, "the proxy answers itself");
}

#[tokio::test]
async fn client_timeouts_and_connection_limits_are_enforced() {
    let specs = [
        "timeout: {http: {requestHeadersReceivedTimeout: 300ms}}",
        "timeout: {http: {requestReceivedTimeout: 300ms}}",
        "timeout: {http: {idleTimeout: 300ms}}",
        "timeout: {http: {streamIdleTimeout: 300ms}}",
        "connection: {connectionLimit: {maxStreamDuration: 300ms}}",
        "connection: {connectionLimit: {maxRequestsPerConnection: 2}}",
        "connection: {connectionLimit: {value: 1}}",
    ];
    let (fixture, ports) = start_with_client_policies(HTTP, specs, &[]).await;
    let request = get(URL);
    for port in ports {
        request
            .send_until(port, |response| response.status == 200, || fixture.envoy.log())
            .await;
    }
    let [headers, body, idle, silent, long, two, one] = ports;
    let half = "POST / HTTP/1.1\r\nHost: shop.example.com\r\n";
    let response = raw(headers, half).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 408 "), "{response}");
    let response = raw(body, &format!("{half}Content-Length: 5\r\n\r\na")).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 408 "), "{response}");
    assert_eq!(raw(idle, "").await.unwrap(), "");
    for port in [silent, long] {
        assert_eq!(
            get("shop.example.com/delay/10000").send(port).await.unwrap().status,
            504
        );
    }

    let mut connection = Connection::open(loopback(two)).await.unwrap();
    assert_eq!(connection.send(&request).await.unwrap().header("connection"), None);
    assert_eq!(
        connection.send(&request).await.unwrap().header("connection"),
        Some("close")
    );

    let first = wait::until("the only connection", async || {
        let mut connection = Connection::open(loopback(one))
            .await
            .map_err(|error| format!("{error:#}"))?;
        require_200(connection.send(&request).await).map(|_| connection)
    })
    .await;
    assert!(request.send(one).await.is_err(), "there is one connection already");
    drop(first);
    request
        .send_until(one, |response| response.status == 200, || fixture.envoy.log())
        .await;
}

/// A backend that answers with the text of each request.
async fn echo_raw_requests(listener: TcpListener) {
    while let Ok((mut stream, _)) = listener.accept().await {
        let mut text = Vec::new();
        // The requests below end with a trailer, or with nothing where trailers are dropped.
        while !text.windows(3).any(|end| end == b"\r\n0") || !text.ends_with(b"\r\n\r\n") {
            if !stream.read_buf(&mut text).await.is_ok_and(|read| read > 0) {
                break;
            }
        }
        let head = format!(
            "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
            text.len()
        );
        let _ = stream.write_all(&[head.as_bytes(), &text].concat()).await;
    }
}

#[tokio::test]
async fn http1_settings_enable_http10_header_case_and_trailers() {
    // A cluster that several listeners lead to has the settings of the first of them.
    let specs = [
        "http1: {preserveHeaderCase: true, enableTrailers: true}",
        "http1: {http10: {useDefaultHost: true}}",
    ];
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mirrored = [
        service(
            "shop",
            "mirror",
            &[("127.0.0.1", listener.local_addr().unwrap().port())],
        ),
        http_route(
            "mirror",
            "  rules: [{matches: [{path: {value: /mirror}}], backendRefs: [{name: mirror, port: 80}]}]",
        ),
        http_route(
            "plain",
            "  rules: [{matches: [{path: {value: /plain}}], backendRefs: [{name: mirror, port: 80}]}]",
        ),
        crate::policy("BackendTrafficPolicy", "plain", "  http1: {}"),
        http_route(
            "full",
            "  rules: [{matches: [{path: {value: /full}}], backendRefs: [{name: mirror, port: 80}]}]",
        ),
        crate::policy(
            "BackendTrafficPolicy",
            "full",
            "  http1: {preserveHeaderCase: true, enableTrailers: true}",
        ),
    ];
    let (fixture, [exact, old]) =
        start_with_client_policies(HTTP, specs, &mirrored.each_ref().map(String::as_str)).await;
    tokio::spawn(echo_raw_requests(listener));
    for port in [fixture.port, old, exact] {
        get(URL)
            .send_until(port, |response| response.status == 200, || fixture.envoy.log())
            .await;
    }
    let nameless = "GET / HTTP/1.0\r\n\r\n";
    let refused = raw(fixture.port, nameless).await.unwrap();
    assert!(refused.starts_with("HTTP/1.1 426 "), "{refused}");
    let response = raw(old, nameless).await.unwrap();
    assert!(
        response.contains(" 200 OK\r\n") && response.contains(r#""host":"shop.example.com""#),
        "{response}"
    );

    let request = "POST /mirror HTTP/1.1\r\nHost: shop.example.com\r\nX-OdD: a\r\nConnection: close\r\n\
                   Transfer-Encoding: chunked\r\n\r\n1\r\nb\r\n0\r\nx-trailer: c\r\n\r\n";
    for (port, path, name, has_trailer) in [
        (fixture.port, "/mirror", "x-odd: a", false),
        (exact, "/mirror", "X-OdD: a", true),
        // A BackendTrafficPolicy decides about trailers to the backend.
        (exact, "/plain", ": a", false),
        (exact, "/full", "X-OdD: a", true),
    ] {
        let seen = raw(port, &request.replace("/mirror", path)).await.unwrap();
        assert!(seen.contains(name), "{seen}");
        assert_eq!(seen.contains("x-trailer: c"), has_trailer, "{seen}");
    }
}

/// The settings that a server of HTTP/2 begins with, by their numbers (RFC 9113, 6.5.2).
async fn http2_settings(port: u16) -> std::io::Result<Vec<(u16, u32)>> {
    let mut stream = TcpStream::connect(loopback(port)).await?;
    // What each client begins with, and settings of its own: none.
    stream
        .write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0")
        .await?;
    let mut head = [0; 9];
    stream.read_exact(&mut head).await?;
    let [_, _, length, ..] = head;
    let mut settings = Vec::new();
    for _ in 0..length / 6 {
        settings.push((stream.read_u16().await?, stream.read_u32().await?));
    }
    Ok(settings)
}

#[tokio::test]
async fn http2_settings_frame_has_the_configured_limits() {
    let specs = ["http2: {maxConcurrentStreams: 50, initialStreamWindowSize: 128Ki}"];
    let (_fixture, [port]) = start_with_client_policies(HTTP, specs, &[]).await;
    let settings = wait::until("the settings", async || http2_settings(port).await).await;
    for setting in [(3, 50), (4, 128 * 1024)] {
        assert!(settings.contains(&setting), "{settings:?}");
    }
}
