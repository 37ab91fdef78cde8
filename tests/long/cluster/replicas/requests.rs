//! Failures that only traffic shows. Clients reach both proxies, and those report to both replicas.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::ensure;
use axum::http::{StatusCode, Uri};
use gateway_tests::certificates::{TestCa, config_map, secret};
use gateway_tests::client::{Connection, get};
use gateway_tests::{ports, wait};
use tokio::net::{TcpListener, UdpSocket};

use super::TwoReplicas;
use crate::cluster::{Cluster, WAIT_TIMEOUT};

const NAMESPACE: &str = "all-requests";

const LISTENERS: &str = "{name: http, protocol: HTTP, port: 80}, {name: unknown-host, protocol: HTTP, port: 81}, \
    {name: proxied, protocol: HTTP, port: 82}, {name: traced, protocol: HTTP, port: 83}, \
    {name: udp, protocol: UDP, port: 9001}, \
    {name: mtls, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: server}]}}";

/// How many requests each client sends.
const REQUESTS: usize = 30;

/// The object to ask about, and the finding's code.
const FINDINGS: [(&str, &str); 6] = [
    ("gateway/edge", "EGX-5122"),
    ("httproute/proxied", "EGX-5121"),
    ("httproute/mtls", "EGX-5121"),
    ("httproute/rewritten", "EGX-5123"),
    ("httproute/three", "EGX-5124"),
    ("udproute/closed", "EGX-5130"),
];

pub(crate) async fn failures_at_any_proxy_are_shown(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let authority = TestCa::new();
    let own = cluster.own_address().await?;
    let good = backend(own, StatusCode::OK).await?;
    let also_good = backend(own, StatusCode::OK).await?;
    let failing = backend(own, StatusCode::INTERNAL_SERVER_ERROR).await?;
    let rewrite = "[{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}]";
    let objects = [
        secret(NAMESPACE, "server", &authority.certificate("mtls.example.com")),
        config_map(NAMESPACE, "clients", &authority),
        service("one", "TCP", own, &[good]),
        service("three", "TCP", own, &[good, failing, also_good]),
        service("closed", "UDP", own, &[ports::CLOSED]),
        route("rewritten", "http", "one", rewrite),
        route("three", "http", "three", "[]"),
        route("known-host", "unknown-host", "one", "[]"),
        route("proxied", "proxied", "one", "[]"),
        route("traced", "traced", "one", "[]"),
        route("mtls", "mtls", "one", "[]"),
        policy("proxied", "proxyProtocol: {optional: false}"),
        policy("traced", "proxyProtocol: {optional: false}"),
        policy(
            "mtls",
            "tls: {clientValidation: {caCertificateRefs: [{kind: ConfigMap, group: '', name: clients}]}}",
        ),
        format!(
            "apiVersion: gateway.networking.k8s.io/v1
kind: UDPRoute
metadata: {{name: closed, namespace: {NAMESPACE}}}
spec: {{parentRefs: [{{name: edge, sectionName: udp}}], rules: [{{backendRefs: [{{name: closed, port: 80}}]}}]}}"
        ),
    ];
    let objects = objects.join("\n---\n");
    TwoReplicas::run(&cluster, NAMESPACE, (LISTENERS, &objects), async |scene| {
        scene.apply_and_wait(&objects, 0, "").await?;
        send(scene.address.ip(), own, &authority).await?;
        // Each replica has a part of the requests, and either one answers.
        let all = format!("{REQUESTS} requests");
        let endpoint = SocketAddr::new(own, failing).to_string();
        for _ in 0..3 {
            tokio::try_join!(
                scene.expect(0, "explain httproute/rewritten", &all),
                scene.expect(0, "explain httproute/three", &endpoint)
            )?;
        }
        let counted_once = format!(" {REQUESTS}, ");
        scene
            .expect(0, "explain httproute/rewritten --since 10m", &counted_once)
            .await?;
        for (object, finding) in FINDINGS {
            // Requests are recent for 30 seconds.
            send(scene.address.ip(), own, &authority).await?;
            let explain = async || {
                scene
                    .expect(1, &format!("explain {object} --fail-on warning"), finding)
                    .await
            };
            wait::within(WAIT_TIMEOUT, finding, explain).await?;
            let [explain, status, wait] = ["explain", "status", "wait"].map(|command| format!("{command} {object}"));
            let code = scene.run_plugin(&explain, "").await?.code;
            // Only the closed port isn't something that a client can cause, or that other endpoints make up for.
            ensure!(
                code == 0 || finding == "EGX-5130",
                "explain {object} exited with {code}"
            );
            tokio::try_join!(
                scene.expect(code, &status, "EGX-51"),
                scene.expect(code, &wait, finding)
            )?;
        }
        let printed = scene.run_plugin("check", "").await?;
        ensure!(
            printed.out.contains(&format!("-n {NAMESPACE}")),
            "check shows none of them: {}",
            printed.out
        );

        // The agent sends these through a port-forward to a proxy. The request that succeeds has its own listener,
        // because it proves that the Route serves.
        scene
            .expect(
                0,
                "trace http://traced.example.com:83/api/cart --live --haproxy-protocol",
                "200",
            )
            .await?;
        scene
            .expect(
                1,
                "trace https://mtls.example.com/api/cart --live --insecure",
                "client certificate",
            )
            .await?;

        for (route, port) in [("rewritten", 80), ("proxied", 82)] {
            let reported = async || {
                send_to_route(scene.address.ip(), route, port).await;
                scene
                    .expect(1, &format!("explain httproute/{route} --fail-on warning"), "EGX-512")
                    .await
            };
            wait::within(WAIT_TIMEOUT, route, reported).await?;
            scene
                .expect(0, &format!("explain httproute/{route} --fix=apply --yes"), "")
                .await?;
            let recovered = async || {
                ensure!(
                    send_to_route(scene.address.ip(), route, port).await == REQUESTS,
                    "requests still fail"
                );
                scene
                    .expect(0, &format!("explain httproute/{route} --fail-on warning"), "")
                    .await
            };
            wait::within(WAIT_TIMEOUT, route, recovered).await?;
        }
        Ok(())
    })
    .await
}

/// Sends requests to one HTTPRoute, and returns how many succeeded.
async fn send_to_route(gateway: IpAddr, route: &str, port: u16) -> usize {
    let mut succeeded = 0;
    for _ in 0..REQUESTS {
        let response = get(&format!("{route}.example.com/api/cart"))
            .send_to(SocketAddr::new(gateway, port))
            .await;
        succeeded += usize::from(response.is_ok_and(|response| response.status == 200));
    }
    succeeded
}

/// Sends the traffic of each case, and checks what the client gets.
async fn send(gateway: IpAddr, own: IpAddr, authority: &TestCa) -> anyhow::Result<()> {
    let at = |port| SocketAddr::new(gateway, port);
    let status = async |host: &str, port| {
        get(&format!("{host}.example.com/api/cart"))
            .send_to(at(port))
            .await
            .map(|response| response.status)
    };
    let mut failed = 0;
    for _ in 0..REQUESTS {
        ensure!(
            status("other", 81).await? == 404 && status("rewritten", 80).await? == 404,
            "a request succeeds"
        );
        ensure!(
            status("proxied", 82).await.is_err(),
            "a request without a PROXY header gets a response"
        );
        failed += usize::from(status("three", 80).await? == 500);
        let without_certificate = async {
            let mut connection =
                Connection::open_tls(own, at(443), "mtls.example.com", authority.client_config()).await?;
            connection.send(&get("mtls.example.com/api/cart")).await
        };
        ensure!(
            without_certificate.await.is_err(),
            "a client without a certificate gets a response"
        );
        UdpSocket::bind((own, 0)).await?.send_to(b"hello", at(9001)).await?;
    }
    ensure!(
        (1..REQUESTS).contains(&failed),
        "{failed} requests reached the endpoint that fails"
    );
    Ok(())
}

/// Starts a backend that responds with `status` below `/api/`, and with 404 elsewhere. Returns its port.
async fn backend(address: IpAddr, status: StatusCode) -> anyhow::Result<u16> {
    let listener = TcpListener::bind((address, 0)).await?;
    let port = listener.local_addr()?.port();
    let respond = move |uri: Uri| async move {
        if uri.path().starts_with("/api/") {
            status
        } else {
            StatusCode::NOT_FOUND
        }
    };
    tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(respond)).await });
    Ok(port)
}

/// A Service whose endpoints are `ports` of this program.
fn service(name: &str, protocol: &str, address: IpAddr, ports: &[u16]) -> String {
    let family = if address.is_ipv4() { "IPv4" } else { "IPv6" };
    let slice = |port: &u16| {
        format!(
            "
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {{name: {name}-{port}, namespace: {NAMESPACE}, labels: {{kubernetes.io/service-name: {name}}}}}
addressType: {family}
ports: [{{name: main, port: {port}, protocol: {protocol}}}]
endpoints: [{{addresses: ['{address}'], conditions: {{ready: true}}}}]"
        )
    };
    let slices: String = ports.iter().map(slice).collect();
    format!(
        "apiVersion: v1
kind: Service
metadata: {{name: {name}, namespace: {NAMESPACE}}}
spec: {{ports: [{{name: main, port: 80, protocol: {protocol}}}]}}{slices}"
    )
}

/// The HTTPRoute of `NAME.example.com/api`.
fn route(name: &str, listener: &str, service: &str, filters: &str) -> String {
    format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: {name}, namespace: {NAMESPACE}}}
spec:
  parentRefs: [{{name: edge, sectionName: {listener}}}]
  hostnames: [{name}.example.com]
  rules: [{{matches: [{{path: {{value: /api}}}}], filters: {filters}, backendRefs: [{{name: {service}, port: 80}}]}}]"
    )
}

/// A ClientTrafficPolicy for one listener.
fn policy(listener: &str, setting: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {{name: {listener}, namespace: {NAMESPACE}}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: {listener}}}]
  {setting}"
    )
}
