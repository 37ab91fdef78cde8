//! Connections and datagrams: weights over TCP and UDP, TLS that is passed through and TLS that ends at the Gateway.

use std::collections::BTreeMap;

use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{get, loopback};
use gateway_tests::manifests::{GATEWAY, service};
use gateway_tests::ports;
use gateway_tests::wait;
use tokio::net::UdpSocket;

use crate::GatewayFixture;

pub(crate) fn route(kind: &str, name: &str, hostnames: &str, backends: &str) -> String {
    format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: {kind}
metadata: {{name: {name}, namespace: shop}}
spec:
  parentRefs: [{{name: edge, namespace: infra, sectionName: {name}}}]
{hostnames}
  rules: [{{backendRefs: [{backends}]}}]
"
    )
}

/// Answers each datagram with this name.
pub(crate) async fn start_udp_backend(name: &'static str) -> u16 {
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let port = socket.local_addr().expect("a bound socket has an address").port();
    tokio::spawn(async move {
        let mut datagram = [0; 64];
        while let Ok((_, from)) = socket.recv_from(&mut datagram).await {
            let _ = socket.send_to(name.as_bytes(), from).await;
        }
    });
    port
}

/// Sends a datagram from a new socket, and returns the response. It fails at once while the port is closed.
pub(crate) async fn udp_response(port: u16) -> Result<String, String> {
    let socket = UdpSocket::bind("127.0.0.1:0")
        .await
        .map_err(|error| error.to_string())?;
    socket
        .connect(loopback(port))
        .await
        .map_err(|error| error.to_string())?;
    socket.send(b"?").await.map_err(|error| error.to_string())?;
    let mut response = vec![0; 64];
    let read = tokio::time::timeout(wait::WAIT_TIMEOUT, socket.recv(&mut response)).await;
    let length = read
        .map_err(|_| "no answer".to_owned())?
        .map_err(|error| error.to_string())?;
    response.truncate(length);
    Ok(String::from_utf8_lossy(&response).into_owned())
}

#[tokio::test]
async fn tcp_and_udp_routes_follow_weights_and_tls_routes_follow_the_tls_mode() {
    let [tcp, udp, through, ended] = [ports::TCP, ports::UDP, ports::listener(0), ports::listener(1)];
    let routes = "allowedRoutes: {namespaces: {from: All}}";
    let gateway = GATEWAY.replace("port: 8080", "port: PORT").replace(
        "  listeners:\n",
        &format!(
            "  listeners:
  - {{name: tcp, protocol: TCP, port: {tcp}, {routes}}}
  - {{name: udp, protocol: UDP, port: {udp}, {routes}}}
  - {{name: through, protocol: TLS, port: {through}, tls: {{mode: Passthrough}}, {routes}}}
  - {{name: ended, protocol: TLS, port: {ended}, tls: {{mode: Terminate, certificateRefs: [{{name: web}}]}}, {routes}}}
"
        ),
    );
    let ours = TestCa::new();
    let theirs = TestCa::new();
    let vault = EchoBackend::start_tls("vault", &theirs.certificate("vault.example.com"), None).await;
    let one = start_udp_backend("one").await;
    let two = start_udp_backend("two").await;
    let documents = [
        secret("infra", "web", &ours.certificate("shop.example.com")),
        service("shop", "vault", &[("127.0.0.1", vault.port)]),
        service("shop", "one", &[("127.0.0.1", one)]).replace("protocol: TCP", "protocol: UDP"),
        service("shop", "two", &[("127.0.0.1", two)]).replace("protocol: TCP", "protocol: UDP"),
        route(
            "TCPRoute",
            "tcp",
            "",
            "{name: cart, port: 80, weight: 4}, {name: stock, port: 80, weight: 1}",
        ),
        route(
            "UDPRoute",
            "udp",
            "",
            "{name: one, port: 80, weight: 4}, {name: two, port: 80, weight: 1}",
        ),
        route(
            "TLSRoute",
            "through",
            "  hostnames: [vault.example.com]",
            "{name: vault, port: 80}",
        ),
        route(
            "TLSRoute",
            "ended",
            "  hostnames: [shop.example.com]",
            "{name: cart, port: 80}",
        ),
    ];
    let documents = documents.each_ref().map(String::as_str);
    let fixture = GatewayFixture::with_gateway(&gateway, &documents).await;

    let request = get("any.example.com/");
    request
        .send_until(tcp, |response| response.status == 200, || fixture.envoy.log())
        .await;
    let mut over_tcp = BTreeMap::new();
    let mut over_udp = BTreeMap::new();
    wait::until("datagrams", async || udp_response(udp).await).await;
    for _ in 0..200 {
        *over_tcp.entry(request.send(tcp).await.unwrap().backend()).or_insert(0) += 1;
        *over_udp.entry(udp_response(udp).await.unwrap()).or_insert(0) += 1;
    }
    // 40 are expected of the second one, with a standard deviation of six.
    assert!(
        (15..=65).contains(&over_tcp["stock"]) && over_tcp.len() == 2,
        "{over_tcp:?}"
    );
    assert!(
        (15..=65).contains(&over_udp["two"]) && over_udp.len() == 2,
        "{over_udp:?}"
    );

    // Passed through, the client sees the backend's certificate; ended, that of the Gateway.
    for (url, port, authority, backend) in [
        ("vault.example.com/", through, &theirs, "vault"),
        ("shop.example.com/", ended, &ours, "cart"),
    ] {
        let response = wait::until(url, async || get(url).over_tls(port, authority.client_config()).await).await;
        assert_eq!((response.status, response.backend().as_str()), (200, backend), "{url}");
    }
    assert!(
        get("other.example.com/")
            .over_tls(through, theirs.client_config())
            .await
            .is_err(),
        "no route has that name"
    );
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}
