//! Traces through listeners that terminate TLS or pass it through.

use std::time::{Duration, SystemTime};

use gateway_tests::backend::Backend;
use gateway_tests::certificates::{Authority, Pair, config_map, secret};
use gateway_tests::traffic::server::{Behavior, Reply, Server};
use kubectl_gateway::exit::Exit::{Fine, Problem, Usage};

use super::scene::{HTTPS, Scene, TO_APP, app, policy, route};

const URL: &str = "https://shop.test:PORT/";

#[tokio::test]
async fn client_certificate_is_shown_as_required_and_presented() {
    let (server, ca) = (Server::start(Behavior::always(Reply::Success)).await, Authority::new());
    let validation =
        policy("ClientTrafficPolicy", "tls: {clientValidation: {caCertificateRefs: [{kind: ConfigMap, name: ca}]}}");
    let (certificate, trusted) = (secret("n", "shop", &ca.certificate("shop.test")), config_map("n", "ca", &ca));
    let scene = Scene::start(
        HTTPS,
        &[&route("HTTPRoute", &[TO_APP]), &app(&[server.port]), &certificate, &trusted, &validation],
    );
    scene.shows(&[URL], Fine, &["a client certificate (`tls.clientValidation`", "answer · "]).await;

    let (own, foreign) = (ca.certificate("client.test"), Authority::new().certificate("client.test"));
    let (cert, key) = (scene.file("own.crt", &own.certificate), scene.file("own.key", &own.key));
    scene.shows(&[URL, "--live", "--cert", &cert, "--key", &key], Fine, &["answer ✓", "live ✓ 200"]).await;
    let (_, json) = scene.trace(&[URL, "--live", "--cert", &cert, "--key", &key, "-o", "json"]).await;
    let key_line = own.key.lines().nth(1).expect("a key has lines");
    assert!(json.contains("\"status\": 200") && !json.contains(key_line) && !scene.log().contains(key_line), "{json}");

    scene.shows(&[URL, "--live"], Problem, &["live ✗", "requires a client certificate, and none was sent"]).await;
    let both = scene.file("foreign.pem", &(foreign.certificate + &foreign.key));
    scene.shows(&[URL, "--live", "--cert", &both], Problem, &["rejects the client certificate"]).await;
    scene.shows(&[URL, "--live", "--cert", &cert], Usage, &["no PEM private key"]).await;
}

#[tokio::test]
async fn served_chain_is_verified_and_a_private_ca_fails_only_with_cacert() {
    let (server, root) = (Server::start(Behavior::always(Reply::Success)).await, Authority::new());
    let (route, app, intermediate) = (route("HTTPRoute", &[TO_APP]), app(&[server.port]), root.intermediate());
    let leaf = intermediate.certificate("shop.test");
    let scene = Scene::start(HTTPS, &[&route, &app, &secret("n", "shop", &leaf)]);
    let verified = [URL, "--live", "--cacert", &scene.file("root.crt", &root.certificate_of_its_own())];
    scene.shows(&[URL, "--live"], Fine, &["? not verified", "intermediate certificate may be missing"]).await;
    scene.shows(&verified, Problem, &["live ✗ 200", "✗ invalid", "the intermediate CA of a test", "EGX-5129"]).await;

    let chain = Pair { certificate: leaf.certificate + &intermediate.certificate_of_its_own(), key: leaf.key };
    scene.apply(HTTPS, &[&route, &app, &secret("n", "shop", &chain)]);
    scene.shows(&verified, Fine, &["live ✓ 200", "✓ verified"]).await;

    scene.apply(HTTPS, &[&route, &app, &secret("n", "shop", &root.certificate("other.test"))]);
    scene.shows(&[URL, "--live"], Problem, &["✗ invalid: it isn't valid for shop.test"]).await;
    scene.shows(&[URL, "--live", "--insecure"], Fine, &["live ✓ 200", "EGX-2105"]).await;
}

#[tokio::test]
async fn ip_address_sends_no_server_name() {
    let server = Server::start(Behavior::always(Reply::Success)).await;
    let certificate = secret("n", "shop", &Authority::new().certificate("shop.test"));
    let (route, app) = (route("HTTPRoute", &[TO_APP]), app(&[server.port]));
    let scene = Scene::start(HTTPS, &[&route, &app, &certificate]);
    let by_address = ["https://127.0.0.1:PORT/", "-H", "Host: shop.test", "--live"];
    let named = [&by_address[..], &["--tls-sni", "shop.test"]].concat();
    scene.shows(&named, Fine, &["requires a matching server name (SNI), here shop.test", "live ✓ 200"]).await;
    scene.shows(&by_address, Problem, &["answer ✗", "requires a server name (SNI)", "live ✗ no response"]).await;

    scene.apply(&HTTPS.replace("hostname: shop.test, ", ""), &[&route, &app, &certificate]);
    scene.shows(&by_address, Fine, &["live ✓ 200"]).await;
}

#[tokio::test]
async fn certificate_that_expires_while_serving_is_named() {
    let server = Server::start(Behavior::always(Reply::Success)).await;
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("it is after 1970");
    let certificate = secret("n", "shop", &Authority::new().until("shop.test", now + Duration::from_secs(4)));
    let scene = Scene::start(HTTPS, &[&route("HTTPRoute", &[TO_APP]), &app(&[server.port]), &certificate]);
    scene.shows(&[URL], Problem, &["listener web", "✗ no connection", "n/shop", "expired"]).await;
}

#[tokio::test]
async fn passthrough_listener_gets_a_handshake_with_its_backend() {
    let (ca, passthrough) = (Authority::new(), "protocol: TLS, tls: {mode: Passthrough}");
    let mut server = Server::start(Behavior::https(ca.certificate("shop.test"))).await;
    let route = route("TLSRoute", &[TO_APP]);
    let scene = Scene::start(passthrough, &[&route, &app(&[server.port])]);
    let trusted = scene.file("ca.crt", &ca.certificate_of_its_own());
    scene.shows(&[URL], Fine, &["✓ TLSRoute n/shop: server name shop.test", "passes TLS through"]).await;
    scene.shows(&[URL, "--live", "--cacert", &trusted], Fine, &["completed the TLS handshake", "✓ verified"]).await;
    scene.shows(&["tls://other.test:PORT", "--live"], Problem, &["matches the server name other.test", "live ✗"]).await;
    scene.shows(&["tcp://shop.test:PORT"], Problem, &["use tls://"]).await;

    server.restart(Behavior::https(ca.expired("shop.test"))).await;
    scene.shows(&["tls://shop.test:PORT", "--live"], Problem, &["✗ invalid: it is only valid from 2001"]).await;
    server.restart(Behavior::Raw(b"HTTP/1.1 400 Bad Request\r\n\r\n")).await;
    scene.shows(&[URL, "--live"], Problem, &["live ✗", "doesn't speak TLS", "EGX-5110"]).await;

    let demanding = Backend::start_tls("app", &ca.certificate("shop.test"), Some(&ca)).await;
    scene.apply(passthrough, &[&route, &app(&[demanding.port])]);
    scene.shows(&[URL, "--live"], Problem, &["live ✗", "CertificateRequired"]).await;
}

#[tokio::test]
async fn terminating_tls_route_needs_its_backend_after_the_handshake() {
    let mut server = Server::start(Behavior::Echo).await;
    let certificate = secret("n", "shop", &Authority::new().certificate("shop.test"));
    let listener = "protocol: TLS, hostname: shop.test, tls: {mode: Terminate, certificateRefs: [{name: shop}]}";
    let scene = Scene::start(listener, &[&route("TLSRoute", &[TO_APP]), &app(&[server.port]), &certificate]);
    let live = ["tls://shop.test:PORT", "--live"];
    scene.shows(&live, Fine, &["terminates TLS", "the backend accepted the connection"]).await;
    server.restart(Behavior::Closed).await;
    scene.shows(&live, Problem, &["live ✗"]).await;
}
