//! Each way of asking an outside service about a request, against each way that the call can fail.

use std::path::Path;
use std::time::Duration;

use axum::http::HeaderMap;
use gateway_tests::client::{TestRequest, get};
use gateway_tests::grpc::GrpcServices;
use gateway_tests::manifests::{http_route, service};
use gateway_tests::oidc::{ANN_TOKEN, JWKS};
use gateway_tests::plugin::plugin;
use gateway_tests::ports;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::authentication::LOGIN_SECRETS;
use crate::oidc_login::{callback_request, oidc, stored_cookies};
use crate::{GatewayFixture, policy, route_with_security_policy};

const SCRIPT: &str = include_str!("../../../shared/convert/src/manifests/forward_auth.lua");

const GRPC: (&str, &str) = ("content-type", "application/grpc");

/// The headers that the clients send.
const CLIENTS: [&[(&str, &str)]; 5] = [
    &[],
    &[GRPC],
    &[("content-type", "application/grpc+proto")],
    &[GRPC, ("x-envoy-upstream-stream-duration-ms", "1")],
    &[
        ("x-envoy-upstream-rq-timeout-ms", "1"),
        ("x-envoy-upstream-rq-timeout-alt-response", "1"),
    ],
];

/// The services are configured to get all of those.
const FORWARDED: &str = "[x-pass, Content-Type, x-envoy-upstream-stream-duration-ms, x-envoy-upstream-rq-timeout-ms, \
                         x-envoy-upstream-rq-timeout-alt-response]";

/// Services that wait for some milliseconds, send a text, and close the connection.
const BROKEN_SERVICES: [(&str, u64, &str); 6] = [
    ("closes", 0, ""),
    ("hangs", 1000, ""),
    ("garbles", 0, "not HTTP\r\n\r\n"),
    ("truncates", 0, "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n"),
    (
        "errs",
        0,
        "HTTP/1.1 503 Unavailable\r\nconnection: close\r\ncontent-length: 0\r\n\r\n",
    ),
    (
        "denies",
        100,
        "HTTP/1.1 401 Unauthorized\r\nconnection: close\r\ncontent-length: 0\r\n\r\n",
    ),
];

#[derive(Clone, Copy, Debug)]
enum Caller {
    Script,
    HttpPolicy,
    Http2Policy,
    /// The service also sets the content type for the backend.
    HttpPolicySettingType,
    GrpcPolicy,
    HttpFilter,
    HttpBackendFilter,
    GrpcFilter,
    Processor,
    RemoteKeys,
}

impl Caller {
    const ALL: [Self; 10] = [
        Self::Script,
        Self::HttpPolicy,
        Self::Http2Policy,
        Self::HttpPolicySettingType,
        Self::GrpcPolicy,
        Self::HttpFilter,
        Self::HttpBackendFilter,
        Self::GrpcFilter,
        Self::Processor,
        Self::RemoteKeys,
    ];

    const fn healthy_service(self) -> &'static str {
        match self {
            Self::GrpcPolicy | Self::GrpcFilter | Self::Processor => "grpc",
            _ => "http",
        }
    }

    fn route_name(self, service: &str) -> String {
        format!("{self:?}-{service}").to_lowercase()
    }

    /// A request that a healthy service admits.
    fn request(self, service: &str, headers: &[(&str, &str)]) -> TestRequest {
        let mut request = get(&format!("{}.example.com/", self.route_name(service)))
            .header("x-pass", "yes")
            .header("authorization", &format!("Bearer {ANN_TOKEN}"));
        for (name, value) in headers {
            request = request.header(name, value);
        }
        request
    }

    /// A Route to `backend` that asks `service` first. The timeout applies where one can be set.
    fn manifests(self, service: &str, backend: &str, timeout_ms: u32) -> String {
        let name = self.route_name(service);
        let asked = format!("{{name: {service}, port: 80}}");
        let route = |of_rule: &str, of_backend: &str| {
            let rule =
                format!("filters: [{of_rule}], backendRefs: [{{name: {backend}, port: 80, filters: [{of_backend}]}}]");
            http_route(
                &name,
                &format!("  hostnames: [{name}.example.com]\n  rules: [{{{rule}}}]"),
            )
        };
        let with_policy = |kind: &str, spec: String| format!("{}---{}", route("", ""), policy(kind, &name, &spec));
        let ext_auth = |server: String| {
            let spec = format!("  extAuth: {{timeout: {timeout_ms}ms, headersToExtAuth: {FORWARDED}, {server}}}");
            with_policy("SecurityPolicy", spec)
        };
        let http_ext_auth =
            |asked: &str, set: &str| ext_auth(format!("http: {{backendRefs: [{asked}], headersToBackend: [{set}]}}"));
        let filter =
            |settings: &str| format!("{{type: ExternalAuth, externalAuth: {{backendRef: {asked}, {settings}}}}}");
        let http_filter = filter(&format!("protocol: HTTP, http: {{allowedHeaders: {FORWARDED}}}"));

        match self {
            Self::Script => {
                let script = SCRIPT.replace("60000", &timeout_ms.to_string());
                with_policy("EnvoyExtensionPolicy", script_spec(&script, service))
            }
            Self::HttpPolicy => http_ext_auth(&asked, "x-type"),
            Self::Http2Policy => http_ext_auth(&format!("{{name: {service}-h2, port: 80}}"), "x-type"),
            Self::HttpPolicySettingType => http_ext_auth(&asked, "x-type, content-type"),
            Self::GrpcPolicy => ext_auth(format!("grpc: {{backendRefs: [{asked}]}}")),
            Self::HttpFilter => route(&http_filter, ""),
            Self::HttpBackendFilter => route("", &http_filter),
            Self::GrpcFilter => route(&filter("protocol: GRPC, grpc: {}"), ""),
            Self::Processor => {
                let settings = format!("messageTimeout: {timeout_ms}ms, processingMode: {{request: {{}}}}");
                with_policy(
                    "EnvoyExtensionPolicy",
                    format!("  extProc: [{{backendRefs: [{asked}], {settings}}}]"),
                )
            }
            Self::RemoteKeys => {
                let keys = format!("{{uri: 'http://{service}.shop/keys', backendRefs: [{asked}]}}");
                with_policy(
                    "SecurityPolicy",
                    format!("  jwt: {{providers: [{{name: a, remoteJWKS: {keys}}}]}}"),
                )
            }
        }
    }
}

fn script_spec(script: &str, service: &str) -> String {
    let settings = json!({"host": "auth", "path": "/", "responseHeaders": ["x-type"]});
    let lua = json!({"type": "Inline", "inline": script, "filterContext": settings});
    format!("  backends: [{{name: auth, backendRef: {{name: {service}, port: 80}}}}]\n  lua: [{lua}]")
}

/// The Service `name`, and `name-h2` for HTTP/2.
fn services(name: &str, port: Option<u16>) -> [String; 2] {
    let endpoints = Vec::from_iter(port.map(|port| ("127.0.0.1", port)));
    let http2 = service("shop", &format!("{name}-h2"), &endpoints);
    [
        service("shop", name, &endpoints),
        http2.replace("targetPort", "appProtocol: kubernetes.io/h2c, targetPort"),
    ]
}

/// Makes Envoy use TLS for the Service `name`.
fn tls_policy(name: &str) -> String {
    format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {{name: {name}, namespace: shop}}
spec:
  targetRefs: [{{group: '', kind: Service, name: {name}}}]
  validation: {{hostname: auth.example.com, wellKnownCACertificates: System}}
"
    )
}

async fn listen() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    (listener, port)
}

/// Starts a service that admits every request, and reports the content type of the call in `x-type`.
async fn start_healthy_service() -> u16 {
    let admit = async |request: HeaderMap| {
        // A client that could shorten the timeout would make the call fail.
        tokio::time::sleep(Duration::from_millis(10)).await;
        let content_type = request.get("content-type").cloned();
        (content_type.map(|value| [("x-type", value)]), JWKS)
    };
    let (listener, port) = listen().await;
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(admit)).into_future());
    port
}

async fn start_broken_service(delay_ms: u64, response: &'static str) -> u16 {
    let (listener, port) = listen().await;
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                stream.read_buf(&mut Vec::with_capacity(8192)).await?;
                tokio::time::sleep(Duration::from_millis(delay_ms)).await;
                stream.write_all(response.as_bytes()).await
            });
        }
    });
    port
}

async fn assert_healthy_service_admits(fixture: &GatewayFixture, caller: Caller) {
    let service = caller.healthy_service();
    fixture.wait_for_success(&caller.request(service, &[])).await;
    let other_type: &[(&str, &str)] = &[("content-type", "application/json")];
    for headers in CLIENTS.into_iter().chain([other_type]) {
        let calls_before = fixture.stock.request_count();
        let response = caller
            .request(service, headers)
            .send(fixture.port)
            .await
            .expect("a response");
        if headers.len() > 1 {
            // The client's timeout may still end the request to the backend. That is no refusal.
            let code = response.header("grpc-status");
            assert!(
                ![403, 500].contains(&response.status) && !matches!(code, Some("7")),
                "{caller:?}: {response:?}"
            );
            continue;
        }
        assert!(
            fixture.stock.request_count() > calls_before,
            "{caller:?} with {headers:?}: {response:?}"
        );

        let sent = headers.first().map(|(_, value)| *value).unwrap_or_default();
        let expected = match caller {
            Caller::GrpcPolicy | Caller::GrpcFilter | Caller::Processor | Caller::RemoteKeys => continue,
            Caller::Http2Policy => sent.replace("application/grpc", "Application/grpc"),
            _ => sent.to_owned(),
        };
        assert_eq!(
            response.seen_header("x-type").unwrap_or_default(),
            expected,
            "{caller:?}"
        );
    }
}

async fn request_reaches_the_backend_only_if_the_service_admits_it(program: &Path) {
    let mut failures = vec![("refuses", Some(ports::CLOSED)), ("absent", None)];
    failures.push(("lacks-tls", Some(start_healthy_service().await)));
    for (name, delay_ms, response) in BROKEN_SERVICES {
        failures.push((name, Some(start_broken_service(delay_ms, response).await)));
    }
    let grpc = GrpcServices::start().await;
    let mut documents = [
        services("http", Some(start_healthy_service().await)),
        services("grpc", Some(grpc.port)),
    ]
    .concat();
    documents.extend(["lacks-tls", "lacks-tls-h2"].map(tls_policy));
    documents.extend(Caller::ALL.map(|caller| caller.manifests(caller.healthy_service(), "stock", 9000)));
    for (failure, port) in &failures {
        documents.extend(services(failure, *port));
        documents.extend(Caller::ALL.map(|caller| caller.manifests(failure, "cart", 500)));
    }
    let mut fixture = GatewayFixture::start(&Vec::from_iter(documents.iter().map(String::as_str))).await;
    fixture.restart_envoy(program);
    for caller in Caller::ALL {
        assert_healthy_service_admits(&fixture, caller).await;
    }

    let mut responses = JoinSet::new();
    for (failure, _) in failures {
        for caller in Caller::ALL {
            for headers in CLIENTS {
                let request = caller.request(failure, headers);
                let case = format!("{caller:?}, a service that {failure}, {headers:?}");
                responses.spawn(async move { (case, request.send(ports::HTTP).await) });
            }
        }
    }
    let mut not_refused = Vec::new();
    for (case, response) in responses.join_all().await {
        let response = response.expect(&case);
        let is_grpc_error = response.header("grpc-status").is_some_and(|code| code != "0");
        if !is_grpc_error && !matches!(response.status, 401 | 403 | 500..) {
            not_refused.push(format!("{case}: {}", response.status));
        }
    }
    assert_eq!(not_refused, [""; 0]);
    assert_eq!(fixture.cart.request_count(), 0);
    assert_eq!(fixture.nacks(), [""; 0]);
}

test_on_both_envoys!(request_reaches_the_backend_only_if_the_service_admits_it);

async fn login_gives_no_session_if_the_token_endpoint_fails(program: &Path) {
    let mut failures = vec![
        ("refuses", ports::CLOSED),
        ("omits-tokens", start_healthy_service().await),
    ];
    for (name, delay_ms, response) in BROKEN_SERVICES {
        failures.push((name, start_broken_service(delay_ms, response).await));
    }
    let mut documents = vec![LOGIN_SECRETS.to_owned()];
    for (failure, port) in &failures {
        documents.push(route_with_security_policy(failure, &oidc(*port, "")));
    }
    let mut fixture = GatewayFixture::start(&Vec::from_iter(documents.iter().map(String::as_str))).await;
    fixture.restart_envoy(program);

    for (failure, _) in failures {
        let host = format!("{failure}.example.com");
        for headers in CLIENTS {
            let mut callback = callback_request(&fixture, &host, "/oauth2/callback?").await;
            for (name, value) in headers {
                callback = callback.header(name, value);
            }
            let refusal = callback.send(fixture.port).await.expect("a response");
            let case = format!("an endpoint that {failure}, {headers:?}: {refusal:?}");
            assert!(
                refusal.status == 401 || refusal.header("grpc-status") == Some("16"),
                "{case}"
            );

            let next = get(&format!("{host}/cart")).header("cookie", &stored_cookies(&refusal));
            assert_eq!(next.send(fixture.port).await.expect("a response").status, 302, "{case}");
        }
    }
    assert_eq!(fixture.cart.request_count(), 0);
}

test_on_both_envoys!(login_gives_no_session_if_the_token_endpoint_fails);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn script_that_admits_a_failed_call_is_reported_by_check() {
    let script = SCRIPT.replace(r#" and not response["grpc-status"]"#, "");
    let route = crate::route_with_policy("EnvoyExtensionPolicy", "old", &script_spec(&script, "down"));
    let down = service("shop", "down", &[("127.0.0.1", ports::CLOSED)]);
    let fixture = GatewayFixture::start(&[&route, &down]).await;
    let request = get("old.example.com/").header(GRPC.0, GRPC.1);
    fixture
        .wait_for_response(&request, |_| fixture.cart.request_count() > 0)
        .await;

    let api = fixture.agent.api();
    let check = move || plugin(&["check", "--agent", &api, "-o", "json"], "");
    let (_, out, err) = tokio::task::spawn_blocking(check).await.expect("the plugin ends");
    assert!(
        out.contains("EGX-2228") && out.contains("kubectl gateway convert"),
        "{out}{err}"
    );
}
