//! Listeners that share a port: each name and each connection belongs to one of them, so Envoy takes them all.

use std::sync::Arc;

use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::get;
use gateway_tests::manifests::http_route;
use gateway_tests::ports;
use gateway_tests::wait;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::GatewayFixture;
use crate::trace::commands::run_plugin;

const ALL: &str = "allowedRoutes: {namespaces: {from: All}}";

/// The Gateway `infra/edge` with a listener `http` on `PORT`, and these.
fn gateway(listeners: &str) -> String {
    format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {{name: eg}}
spec: {{controllerName: gateway.envoyproxy.io/gatewayclass-controller}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: infra}}
spec:
  gatewayClassName: eg
  listeners:
  - {{name: http, protocol: HTTP, port: PORT, {ALL}}}
{listeners}"
    )
}

fn layer4_route(kind: &str, name: &str, section: &str, hostnames: &str, backend: &str) -> String {
    format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: {kind}
metadata: {{name: {name}, namespace: shop}}
spec:
  parentRefs: [{{name: edge, namespace: infra, sectionName: {section}}}]
{hostnames}
  rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]
"
    )
}

#[tokio::test]
async fn listeners_with_overlapping_hostnames_serve_every_host_without_a_nack() {
    let gateway = gateway(&format!(
        "  - {{name: all, protocol: HTTP, port: PORT, hostname: '*.example.com', {ALL}}}
  - {{name: dev, protocol: HTTP, port: PORT, hostname: '*.dev.example.com', {ALL}}}"
    ));
    let names = "  hostnames: [test.dev.example.com, shop.example.com, example.org]\n";
    let route = http_route(
        "checkout",
        &format!("{names}  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"),
    );
    let fixture = GatewayFixture::with_gateway(&gateway, &[&route]).await;
    for host in ["test.dev.example.com/", "shop.example.com/", "example.org/"] {
        assert_eq!(fixture.wait_for_success(&get(host)).await.backend(), "cart", "{host}");
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn https_and_tls_listeners_with_duplicate_sni_matches_cause_no_nack() {
    let port = ports::HTTPS;
    let authority = TestCa::new();
    let gateway = gateway(&format!(
        "  - {{name: https, protocol: HTTPS, port: {port}, tls: {{certificateRefs: [{{name: web}}]}}, {ALL}}}
  - {{name: idle, protocol: TLS, port: {port}, hostname: '*.example.com', tls: {{mode: Passthrough}}, {ALL}}}
  - {{name: twice, protocol: TLS, port: {port}, hostname: '*.example.org', tls: {{mode: Passthrough}}, {ALL}}}"
    ));
    let web = secret("infra", "web", &authority.certificate("shop.example.net"));
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    // Two routes for one name: the first has it.
    let through = |name| layer4_route("TLSRoute", name, "twice", "  hostnames: [a.example.org]", "stock");
    let fixture = GatewayFixture::with_gateway(&gateway, &[&web, &route, &through("a"), &through("b")]).await;
    let request = get("shop.example.net/");
    let response = wait::until("HTTPS", async || {
        request.over_tls(port, authority.client_config()).await
    })
    .await;
    assert_eq!(response.backend(), "cart");
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn terminating_tls_listener_with_a_tcp_route_negotiates_no_alpn() {
    let port = ports::HTTPS;
    let authority = TestCa::new();
    let gateway = gateway(&format!(
        "  - {{name: tls, protocol: TLS, port: {port}, tls: {{mode: Terminate, certificateRefs: [{{name: web}}]}}, {ALL}}}"
    ));
    let web = secret("infra", "web", &authority.certificate("shop.example.net"));
    let route = layer4_route("TCPRoute", "raw", "tls", "", "cart");
    let fixture = GatewayFixture::with_gateway(&gateway, &[&web, &route]).await;
    let mut config = (*authority.client_config()).clone();
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    let config = Arc::new(config);
    let protocol = wait::until("the TLS handshake", async || {
        let stream = TcpStream::connect(("127.0.0.1", port))
            .await
            .map_err(|error| error.to_string())?;
        let name = ServerName::try_from("shop.example.net").map_err(|error| error.to_string())?;
        let stream = TlsConnector::from(Arc::clone(&config)).connect(name, stream).await;
        stream
            .map(|stream| stream.get_ref().1.alpn_protocol().map(<[u8]>::to_vec))
            .map_err(|error| error.to_string())
    })
    .await;
    assert_eq!(protocol, None, "a client would speak HTTP/2 to whatever is behind");
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

/// The status of a request for `host` over HTTP/2, on a connection for the server name `name`.
async fn over_http2(authority: &TestCa, port: u16, name: &str, host: &str) -> anyhow::Result<u16> {
    let mut config = (*authority.client_config()).clone();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let stream = TcpStream::connect(("127.0.0.1", port)).await?;
    let stream = TlsConnector::from(Arc::new(config))
        .connect(ServerName::try_from(name.to_owned())?, stream)
        .await?;
    let (mut sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    let request = hyper::Request::get(format!("https://{host}:{port}/")).body(String::new())?;
    Ok(sender.send_request(request).await?.status().as_u16())
}

#[tokio::test]
async fn only_http2_requests_for_the_host_of_an_unprotected_listener_get_421() {
    let port = ports::HTTPS;
    let authority = TestCa::new();
    let rest = format!("protocol: HTTPS, port: {port}, tls: {{certificateRefs: [{{name: web}}]}}, {ALL}");
    let listeners = [("a", "a"), ("b", "b"), ("any", "*")].map(|(name, label)| {
        format!(
            "  - {{name: {name}, hostname: '{label}.example.com', {rest}}}
"
        )
    });
    let web = secret("infra", "web", &authority.certificate("*.example.com"));
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let fixture = GatewayFixture::with_gateway(&gateway(&listeners.concat()), &[&web, &route]).await;
    for (name, host, http1, http2) in [
        ("b.example.com", "b.example.com", 200, 200),
        ("c.example.com", "d.example.com", 200, 200),
        ("a.example.com", "b.example.com", 404, 421),
        ("a.example.com", "c.example.com", 404, 421),
        ("c.example.com", "b.example.com", 200, 421),
        ("a.example.com", "example.net", 404, 404),
    ] {
        let request = get(&format!("{host}/"));
        let response = wait::until(name, async || {
            request.over_tls_with_sni(name, port, authority.client_config()).await
        })
        .await;
        let statuses = (response.status, over_http2(&authority, port, name, host).await.unwrap());
        assert_eq!(statuses, (http1, http2), "{host} on a connection for {name}");

        // Only HTTP/1.1 has the header `connection`.
        for (header, status) in [("connection:keep-alive", http1), ("accept:text/html", http2)] {
            let command = format!("trace https://{host}:{port}/ --tls-sni {name} -H {header} -o json");
            let (_, output) = run_plugin(fixture.agent.api(), &command).await;
            let trace: serde_json::Value = serde_json::from_str(&output).expect(&output);
            // A backend's response has no predicted status.
            let predicted = trace["answer"]["status"].as_u64().unwrap_or(200);
            assert_eq!(predicted, u64::from(status), "{command}: {output}");
        }
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn many_listeners_of_one_certificate_return_421_for_other_hosts_and_404_for_their_own() {
    let port = ports::HTTPS;
    let authority = TestCa::new();
    let rest = format!("protocol: HTTPS, port: {port}, tls: {{certificateRefs: [{{name: web}}]}}, {ALL}");
    let listeners = |names: std::ops::Range<u32>| -> String {
        names
            .map(|number| format!("  - {{name: l{number}, hostname: l{number}.example.com, {rest}}}\n"))
            .collect()
    };
    let edge = gateway(&listeners(0..40)).replace(
        "  listeners:",
        "  allowedListeners: {namespaces: {from: Same}}\n  listeners:",
    );
    let more = format!(
        "apiVersion: gateway.networking.k8s.io/v1\nkind: ListenerSet\nmetadata: {{name: more, namespace: infra}}\n\
         spec:\n  parentRef: {{name: edge}}\n  listeners:\n{}",
        listeners(40..70)
    );
    let web = secret("infra", "web", &authority.certificate("*.example.com"));
    let route = http_route(
        "checkout",
        "  hostnames: [l0.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    let fixture = GatewayFixture::with_gateway(&edge, &[&more, &web, &route]).await;
    for (name, host, status) in [
        ("l0.example.com", "l0.example.com", 200),
        ("l0.example.com", "l69.example.com", 421),
        ("l69.example.com", "l0.example.com", 421),
        ("l69.example.com", "unknown.example.com", 421),
        ("l69.example.com", "example.net", 404),
        ("l69.example.com", "l69.example.com", 404),
    ] {
        let received = wait::until(name, async || over_http2(&authority, port, name, host).await).await;
        assert_eq!(received, status, "{host} on a connection for {name}");

        let command = format!("trace https://{host}:{port}/ --tls-sni {name} -o json");
        let (_, output) = run_plugin(fixture.agent.api(), &command).await;
        let trace: serde_json::Value = serde_json::from_str(&output).expect(&output);
        assert_eq!(
            trace["answer"]["status"].as_u64().unwrap_or(200),
            u64::from(status),
            "{output}"
        );
        assert_eq!(
            output.contains("the connection uses this listener"),
            status == 421,
            "{output}"
        );
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn listener_with_an_equal_preference_cipher_group_serves_tls() {
    let port = ports::HTTPS;
    let authority = TestCa::new();
    let listener =
        format!("  - {{name: tls, protocol: HTTPS, port: {port}, tls: {{certificateRefs: [{{name: web}}]}}, {ALL}}}");
    let policy = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: ciphers, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: tls}]
  tls: {maxVersion: '1.2', ciphers: ['[ECDHE-ECDSA-AES128-GCM-SHA256|ECDHE-ECDSA-CHACHA20-POLY1305]']}
";
    let web = secret("infra", "web", &authority.certificate("a.example.com"));
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let _fixture = GatewayFixture::with_gateway(&gateway(&listener), &[&web, &route, policy]).await;
    let response = wait::until("TLS", async || {
        get("a.example.com/").over_tls(port, authority.client_config()).await
    })
    .await;
    assert_eq!(response.status, 200);
}
