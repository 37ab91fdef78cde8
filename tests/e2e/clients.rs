//! ClientTrafficPolicies: Envoy takes every field, and does what it says where a client can see it.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use gateway_shared::xds::table::ResourceType;
use gateway_tests::browser::{self, Browser};
use gateway_tests::certificates::{Authority, Pair, secret};
use gateway_tests::client::{Answer, Connection, get, loopback, raw};
use gateway_tests::envoy::free_port;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::policies::{CLIENT_TRAFFIC_SPECS, referred_to};
use gateway_tests::wait;
use rcgen::{KeyPair, PublicKeyData as _};
use ring::digest::{SHA256, digest};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::rustls::version::{TLS12, TLS13};

use crate::Serving;

pub(crate) const HTTP: &str = "protocol: HTTP, hostname: shop.example.com";
pub(crate) const HTTPS: &str = "protocol: HTTPS, hostname: shop.example.com, tls: {certificateRefs: [{name: shop}]}";
pub(crate) const URL: &str = "shop.example.com/";

/// A client that only a proxy in front of us knows.
const CLIENT: &str = "203.0.113.7";

/// For each of these specs a listener with a port of its own and a policy of the same name, `l0`, `l1` and so on, beside the plain one
/// without a policy. The backend `cart` gets all requests, and is told in `x-client` who Envoy takes for the client.
pub(crate) async fn serving<const N: usize>(
    listener: &str,
    specs: [&str; N],
    documents: &[&str],
) -> (Serving, [u16; N]) {
    let ports = [(); N].map(|()| free_port());
    let (mut listeners, mut policies) = (String::from("  listeners:\n"), Vec::new());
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
    let gateway = GATEWAY.replace("port: 8080", "port: PORT").replace("  listeners:\n", &listeners);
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
    let all = policies.iter().map(String::as_str).chain([route.as_str()]).chain(documents.iter().copied());
    let serving = Serving::with_gateway(&gateway, &all.collect::<Vec<_>>()).await;
    (serving, ports)
}

/// The answer, if it is a good one.
pub(crate) fn good(answer: anyhow::Result<Answer>) -> Result<Answer, String> {
    match answer {
        Ok(answer) if answer.status == 200 => Ok(answer),
        other => Err(format!("{other:?}")),
    }
}

#[tokio::test]
async fn envoy_takes_every_field() {
    let objects = referred_to(&Authority::new(), &[]);
    let specs: Vec<&str> = CLIENT_TRAFFIC_SPECS.split("\n---\n").collect();
    let specs: [&str; 4] = specs.try_into().expect("four specs");
    let (serving, _) = serving(HTTPS, specs, &[&objects]).await;
    for (index, spec) in specs.iter().enumerate() {
        let is_outdated =
            ["enableProxyProtocol", "preserveXRequestID", "optional: true, ca"].iter().any(|old| spec.contains(old));
        let warning = if is_outdated { ", {type: Warning, reason: DeprecatedField}" } else { "" };
        let accepted = format!("ancestors: [{{conditions: [{{type: Accepted, status: 'True'}}{warning}]}}]");
        serving.agent.expect_status("ClientTrafficPolicy", &format!("infra/l{index}"), &accepted).await;
    }
    wait::until("Envoy's word on all listeners", async || {
        let proxies = serving.agent.ledger().read();
        let listeners = proxies.iter().find_map(|proxy| proxy.types.get(&ResourceType::Listener));
        let has_answered = listeners.is_some_and(|it| {
            let sent = it.sent.as_ref().map(|sent| &sent.version);
            let taken = it.acknowledged.as_ref().map(|taken| &taken.version);
            it.rejected.is_some() || sent.is_some() && sent == taken && it.held.is_empty()
        });
        if has_answered { Ok(()) } else { Err(format!("{proxies:?}")) }
    })
    .await;
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}

#[tokio::test]
async fn the_client_is_who_the_proxies_in_front_say() {
    let specs = [
        "clientIPDetection: {xForwardedFor: {numTrustedHops: 2}}",
        "clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.0/8, 198.51.100.0/24]}}",
        "clientIPDetection: {customHeader: {name: x-real-ip, failClosed: true}}",
        "proxyProtocol: {}",
        "proxyProtocol: {optional: true}",
    ];
    let (serving, [hops, ranges, named, proxied, either]) = serving(HTTP, specs, &[]).await;
    let ask = get(URL).header("x-forwarded-for", &format!("{CLIENT}, 198.51.100.2")).header("x-real-ip", CLIENT);
    let unknown = "127.0.0.1";
    for (port, client) in
        [(serving.port, unknown), (hops, CLIENT), (ranges, CLIENT), (named, CLIENT), (either, unknown)]
    {
        let answer = ask.until(port, |answer| answer.status == 200, || serving.envoy.log()).await;
        assert_eq!(answer.seen_header("x-client").as_deref(), Some(client), "{answer:?}");
    }
    assert_eq!(get(URL).of(named).await.unwrap().status, 403, "nobody says who the client is");

    for port in [proxied, either] {
        let answer = wait::until("an answer by the PROXY protocol", async || {
            let connection = Connection::open_for(CLIENT.parse().unwrap(), loopback(port)).await;
            good(connection.map_err(|error| format!("{error:#}"))?.send(&ask).await)
        })
        .await;
        assert_eq!(answer.seen_header("x-client").as_deref(), Some(CLIENT), "{answer:?}");
    }
    assert!(ask.of(proxied).await.is_err(), "a connection without the header is closed");
}

#[tokio::test]
async fn clients_show_a_certificate_that_is_trusted() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let objects = referred_to(&ours, &["gone.example.com"]);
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
    let (serving, [strict, lenient, named, unknown]) = serving(HTTPS, specs, &[&objects]).await;
    let ask = get(URL).header("x-forwarded-client-cert", "By=somebody");
    let (ann, bob) = (ours.certificate("ann.example.com"), ours.certificate("bob.example.com"));
    let (ann, bob) = (ours.client_showing(&ann), ours.client_showing(&bob));
    for (port, client) in [(strict, &ann), (lenient, &ann), (lenient, &ours.client_config()), (named, &bob)] {
        let answer =
            wait::until("a client that is let in", async || good(ask.over_tls(port, client.clone()).await)).await;
        let told = answer.seen_header("x-forwarded-client-cert");
        if port == strict {
            let told = told.unwrap_or_default();
            assert!(told.starts_with("Hash=") && told.ends_with(";DNS=ann.example.com"), "{told}");
        } else {
            assert_eq!(told, None, "what a client says of its certificate isn't passed on");
        }
    }
    let gone = ours.client_showing(&ours.certificate("gone.example.com"));
    let stranger = ours.client_showing(&theirs.certificate("ann.example.com"));
    for (port, client, why) in [
        (strict, ours.client_config(), "it shows none"),
        (strict, gone, "it was revoked"),
        (strict, stranger.clone(), "another authority signed it"),
        (lenient, stranger, "another authority signed it"),
        (named, ann.clone(), "it has another name"),
        (unknown, ann, "nobody knows whom to trust"),
        (unknown, ours.client_config(), "nobody knows whom to trust"),
    ] {
        let answer = ask.over_tls(port, client).await;
        assert!(!answer.as_ref().is_ok_and(|answer| answer.status == 200), "{why}: {answer:?}");
        assert!(port == unknown || answer.is_err(), "{why}: {answer:?}");
    }
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}

/// The SHA-256 hash of the pair's public key (SPKI), in base64.
fn key_hash(pair: &Pair) -> String {
    let key = KeyPair::from_pem(&pair.key).expect("a key");
    BASE64_STANDARD.encode(digest(&SHA256, &key.subject_public_key_info()))
}

#[tokio::test]
async fn only_pinned_clients_are_let_in() {
    let authority = Authority::new();
    let (ann, bob) = (authority.certificate("ann.example.com"), authority.certificate("bob.example.com"));
    let hash = digest(&SHA256, pem::parse(&ann.certificate).unwrap().contents());
    let hash: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    let pinned = |pin| format!("tls: {{clientValidation: {{caCertificateRefs: [{{name: authority}}], {pin}}}}}");
    let specs = [format!("spkiHashes: ['{}']", key_hash(&ann)), format!("certificateHashes: ['{hash}']")].map(pinned);
    let objects = referred_to(&authority, &[]);
    let (_serving, ports) = serving(HTTPS, specs.each_ref().map(String::as_str), &[&objects]).await;
    let (ask, ann, bob) = (get(URL), authority.client_showing(&ann), authority.client_showing(&bob));
    for port in ports {
        wait::until("the pinned client", async || good(ask.over_tls(port, ann.clone()).await)).await;
        assert!(ask.over_tls(port, bob.clone()).await.is_err(), "a certificate of the same CA isn't enough");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_is_served_over_http_3() {
    let program = browser::binary();
    let authority = Authority::new();
    let pair = authority.certificate("shop.example.com");
    let (_serving, [port]) = serving(HTTPS, ["http3: {}"], &[&secret("infra", "shop", &pair)]).await;
    wait::until("the listener", async || good(get(URL).over_tls(port, authority.client_config()).await)).await;
    let flags = [
        format!("--origin-to-force-quic-on=shop.example.com:{port}"),
        format!("--ignore-certificate-errors-spki-list={}", key_hash(&pair)),
        "--host-resolver-rules=MAP shop.example.com 127.0.0.1, MAP * ~NOTFOUND".to_owned(),
        "--no-proxy-server".to_owned(),
    ];
    let mut browser = Browser::start(&program, &flags);
    // The QUIC listener may warm after the TCP one.
    wait::until("an answer over QUIC", async || {
        browser.go(&format!("https://shop.example.com:{port}/"));
        let page = browser.value("document.body.innerText").to_string();
        if page.contains("HTTP/3") { Ok(()) } else { Err(page) }
    })
    .await;
}

#[tokio::test]
async fn tls_is_spoken_as_it_is_allowed() {
    let authority = Authority::new();
    let specs = ["tls: {minVersion: '1.3'}", "tls: {maxVersion: '1.2'}", "http3: {}"];
    let objects = referred_to(&authority, &[]);
    let (_serving, [new, old, quic]) = serving(HTTPS, specs, &[&objects]).await;
    let ask = get(URL);
    for (port, spoken, refused) in [(new, &TLS13, &TLS12), (old, &TLS12, &TLS13)] {
        let client = authority.client_speaking(spoken);
        wait::until("TLS", async || good(ask.over_tls(port, client.clone()).await)).await;
        let answer = ask.over_tls(port, authority.client_speaking(refused)).await;
        assert!(answer.is_err(), "{refused:?}: {answer:?}");
    }
    let answer = wait::until("HTTP/3", async || good(ask.over_tls(quic, authority.client_config()).await)).await;
    assert_eq!(answer.header("alt-svc"), Some(format!("h3=\":{quic}\"; ma=86400").as_str()));
}

#[tokio::test]
async fn requests_are_tidied_up_or_refused() {
    let specs = [
        "headers: {withUnderscoresAction: Allow, requestID: Preserve}",
        "headers: {withUnderscoresAction: DropHeader, earlyRequestHeaders: {set: [{name: x-early, value: a}]}, \
         lateResponseHeaders: {set: [{name: x-late, value: b}]}}",
        "path: {escapedSlashesAction: RejectRequest, disableMergeSlashes: true}",
        "path: {escapedSlashesAction: UnescapeAndForward}",
        "healthCheck: {path: /healthz}",
    ];
    let (serving, [allows, drops, strict, unescapes, checked]) = serving(HTTP, specs, &[]).await;
    let ask = |path: &str| get(&format!("shop.example.com{path}"));
    for port in [serving.port, allows, drops, strict, unescapes, checked] {
        ask("/").until(port, |answer| answer.status == 200, || serving.envoy.log()).await;
    }
    let odd = ask("/").header("x_odd", "c").header("x-request-id", "one");
    assert_eq!(odd.of(serving.port).await.unwrap().status, 400);
    let allowed = odd.of(allows).await.unwrap();
    assert_eq!(
        (allowed.seen_header("x_odd"), allowed.seen_header("x-request-id")),
        (Some("c".into()), Some("one".into()))
    );
    let dropped = odd.of(drops).await.unwrap();
    assert_eq!((dropped.seen_header("x_odd"), dropped.seen_header("x-early")), (None, Some("a".into())));
    assert_eq!(dropped.header("x-late"), Some("b"));
    assert_ne!(dropped.seen_header("x-request-id"), Some("one".into()));

    for (port, asked, status, path) in [
        (serving.port, "/a//b", 200, "/a/b"),
        (serving.port, "/a%2Fb", 307, ""),
        (strict, "/a//b", 200, "/a//b"),
        (strict, "/a%2Fb", 400, ""),
        (unescapes, "/a%2Fb", 200, "/a/b"),
    ] {
        let answer = ask(asked).of(port).await.unwrap();
        assert_eq!((answer.status, answer.asked("path").as_str().unwrap_or_default()), (status, path), "{asked}");
    }
    let served = serving.cart.served();
    assert_eq!(ask("/healthz").of(checked).await.unwrap().status, 200);
    assert_eq!(serving.cart.served(), served, "the proxy answers itself");
}

#[tokio::test]
async fn slow_and_greedy_clients_are_cut_off() {
    let specs = [
        "timeout: {http: {requestHeadersReceivedTimeout: 300ms}}",
        "timeout: {http: {requestReceivedTimeout: 300ms}}",
        "timeout: {http: {idleTimeout: 300ms}}",
        "timeout: {http: {streamIdleTimeout: 300ms}}",
        "connection: {connectionLimit: {maxStreamDuration: 300ms}}",
        "connection: {connectionLimit: {maxRequestsPerConnection: 2}}",
        "connection: {connectionLimit: {value: 1}}",
    ];
    let (serving, ports) = serving(HTTP, specs, &[]).await;
    let ask = get(URL);
    for port in ports {
        ask.until(port, |answer| answer.status == 200, || serving.envoy.log()).await;
    }
    let [headers, body, idle, silent, long, two, one] = ports;
    let half = "POST / HTTP/1.1\r\nHost: shop.example.com\r\n";
    let answer = raw(headers, half).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 408 "), "{answer}");
    let answer = raw(body, &format!("{half}Content-Length: 5\r\n\r\na")).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 408 "), "{answer}");
    assert_eq!(raw(idle, "").await.unwrap(), "");
    for port in [silent, long] {
        assert_eq!(get("shop.example.com/delay/10000").of(port).await.unwrap().status, 504);
    }

    let mut connection = Connection::open(loopback(two)).await.unwrap();
    assert_eq!(connection.send(&ask).await.unwrap().header("connection"), None);
    assert_eq!(connection.send(&ask).await.unwrap().header("connection"), Some("close"));

    let first = wait::until("the only connection", async || {
        let mut connection = Connection::open(loopback(one)).await.map_err(|error| format!("{error:#}"))?;
        good(connection.send(&ask).await).map(|_| connection)
    })
    .await;
    assert!(ask.of(one).await.is_err(), "there is one connection already");
    drop(first);
    ask.until(one, |answer| answer.status == 200, || serving.envoy.log()).await;
}

/// A backend that answers with the text of each request.
async fn mirror(listener: TcpListener) {
    while let Ok((mut stream, _)) = listener.accept().await {
        let mut text = Vec::new();
        // The requests below end with a trailer, or with nothing where trailers are dropped.
        while !text.windows(3).any(|end| end == b"\r\n0") || !text.ends_with(b"\r\n\r\n") {
            if !stream.read_buf(&mut text).await.is_ok_and(|read| read > 0) {
                break;
            }
        }
        let head = format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n", text.len());
        let _ = stream.write_all(&[head.as_bytes(), &text].concat()).await;
    }
}

#[tokio::test]
async fn old_and_odd_clients_of_http_1_are_understood() {
    // A cluster that several listeners lead to has the settings of the first of them.
    let specs = ["http1: {preserveHeaderCase: true, enableTrailers: true}", "http1: {http10: {useDefaultHost: true}}"];
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mirrored = [
        service("shop", "mirror", &[("127.0.0.1", listener.local_addr().unwrap().port())]),
        http_route(
            "mirror",
            "  rules: [{matches: [{path: {value: /mirror}}], backendRefs: [{name: mirror, port: 80}]}]",
        ),
        http_route("plain", "  rules: [{matches: [{path: {value: /plain}}], backendRefs: [{name: mirror, port: 80}]}]"),
        crate::policy("BackendTrafficPolicy", "plain", "  http1: {}"),
        http_route("full", "  rules: [{matches: [{path: {value: /full}}], backendRefs: [{name: mirror, port: 80}]}]"),
        crate::policy("BackendTrafficPolicy", "full", "  http1: {preserveHeaderCase: true, enableTrailers: true}"),
    ];
    let (serving, [exact, old]) = serving(HTTP, specs, &mirrored.each_ref().map(String::as_str)).await;
    tokio::spawn(mirror(listener));
    for port in [serving.port, old, exact] {
        get(URL).until(port, |answer| answer.status == 200, || serving.envoy.log()).await;
    }
    let nameless = "GET / HTTP/1.0\r\n\r\n";
    let refused = raw(serving.port, nameless).await.unwrap();
    assert!(refused.starts_with("HTTP/1.1 426 "), "{refused}");
    let answer = raw(old, nameless).await.unwrap();
    assert!(answer.contains(" 200 OK\r\n") && answer.contains(r#""host":"shop.example.com""#), "{answer}");

    let request = "POST /mirror HTTP/1.1\r\nHost: shop.example.com\r\nX-OdD: a\r\nConnection: close\r\n\
                   Transfer-Encoding: chunked\r\n\r\n1\r\nb\r\n0\r\nx-trailer: c\r\n\r\n";
    for (port, path, name, has_trailer) in [
        (serving.port, "/mirror", "x-odd: a", false),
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
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await?;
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
async fn clients_of_http_2_are_told_their_limits() {
    let specs = ["http2: {maxConcurrentStreams: 50, initialStreamWindowSize: 128Ki}"];
    let (_serving, [port]) = serving(HTTP, specs, &[]).await;
    let settings = wait::until("the settings", async || http2_settings(port).await).await;
    for setting in [(3, 50), (4, 128 * 1024)] {
        assert!(settings.contains(&setting), "{settings:?}");
    }
}
