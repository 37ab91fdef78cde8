//! What a trace can't show of converted Ingresses: authentication, headers and cookies.

use axum::http::{HeaderMap, StatusCode};
use gateway_plugin_input::exit::Exit;
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::get;
use gateway_tests::manifests::service;
use gateway_tests::plugin::plugin;
use gateway_tests::{envoy, wait};
use tokio::net::TcpListener;

use super::{AGENT_CONFIG, ConvertedGateway, with_settings};

/// The Ingress for `NAME.example.com`. Each line of `annotations` lacks the prefix.
fn ingress(name: &str, annotations: &[&str], more: &str) -> String {
    let annotations: String = annotations
        .iter()
        .map(|annotation| format!("\n    nginx.ingress.kubernetes.io/{annotation}"))
        .collect();
    format!(
        "---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {name}
  annotations:{annotations}
spec:
  ingressClassName: nginx
  {more}
  rules:
  - host: {name}.example.com
    http: {{paths: [{{path: /, pathType: Prefix, backend: {{service: {{name: app, port: {{name: http}}}}}}}}]}}
"
    )
}

/// Starts a Service that admits the cookies `ann` and `guest`, and names only the first.
async fn start_authorizer() -> String {
    let check = async |request: HeaderMap| {
        let url = request.get("x-original-url").cloned().expect("the original URL");
        let mut response = HeaderMap::from_iter([("x-url".parse().expect("a name"), url)]);
        let cookie = request
            .get("cookie")
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default();
        if cookie == "ann" {
            response.insert("x-user", "ann".parse().expect("a value"));
        }
        (
            if ["ann", "guest"].contains(&cookie) {
                StatusCode::OK
            } else {
                StatusCode::UNAUTHORIZED
            },
            response,
        )
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    tokio::spawn(axum::serve(listener, axum::Router::new().route("/check", axum::routing::any(check))).into_future());
    service("sso", "auth", &[("127.0.0.1", port)])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn converted_ingresses_authenticate_and_set_headers_as_ingress_nginx_does() {
    let ca = TestCa::new();
    let backend = EchoBackend::start("app").await;
    let forward_auth = [
        "auth-url: http://auth.sso.svc.cluster.local/check",
        "auth-signin: https://login.example.com/start?app=shop",
        "auth-response-headers: X-User, X-Url",
    ];
    let snippet = "configuration-snippet: 'more_set_headers \"X-Full: 100%\"; proxy_set_header X-Copy $http_x_source;'";
    let ingresses = [
        ingress("sso", &forward_auth, ""),
        ingress("basic", &["auth-type: basic", "auth-secret: users"], ""),
        ingress(
            "headers",
            &[snippet, "affinity: cookie", "session-cookie-name: route"],
            "",
        ),
        ingress("limited", &["limit-rpm: '2'"], ""),
        ingress(
            "mutual",
            &["auth-tls-secret: default/ca"],
            "tls: [{hosts: [mutual.example.com], secretName: tls}]",
        ),
    ]
    .concat();
    let data = |name: &str, key: &str, value: &str| {
        format!("{{apiVersion: v1, kind: Secret, metadata: {{name: {name}}}, stringData: {{{key}: {value:?}}}}}")
    };
    let others = [
        service("default", "app", &[("127.0.0.1", backend.port)]),
        start_authorizer().await,
        secret("default", "tls", &ca.certificate("mutual.example.com")),
        data("ca", "ca.crt", &ca.ca_pem()),
        // The password is `secret`.
        data("users", "auth", "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="),
    ]
    .join("\n---\n");
    let gateway = ConvertedGateway::start(&ingresses, &others);
    let send =
        async |request: gateway_tests::client::TestRequest| request.send(gateway.http).await.expect("a response");

    let ann = get("sso.example.com/a?b=1")
        .header("cookie", "ann")
        .header("x-original-url", "http://forged/");
    let admitted = ann
        .send_until(gateway.http, |response| response.status == 200, String::new)
        .await;
    assert_eq!(
        ["x-user", "x-url"].map(|name| admitted.seen_header(name).unwrap_or_default()),
        ["ann", "http://sso.example.com/a?b=1"]
    );
    let guest = send(
        get("sso.example.com/")
            .header("cookie", "guest")
            .header("x-user", "ann"),
    )
    .await;
    assert_eq!((guest.status, guest.seen_header("x-user")), (200, None));
    let anonymous = send(get("sso.example.com/a?b=1")).await;
    let sign_in = "https://login.example.com/start?app=shop&rd=http://sso.example.com%2Fa%3Fb%3D1";
    assert_eq!((anonymous.status, anonymous.header("location")), (302, Some(sign_in)));

    assert_eq!(send(get("basic.example.com/")).await.status, 401);
    let signed_in = send(get("basic.example.com/").header("authorization", "Basic YW5uOnNlY3JldA==")).await;
    assert_eq!((signed_in.status, signed_in.seen_header("authorization")), (200, None));

    let forged = send(
        get("headers.example.com/")
            .header("x-forwarded-for", "10.0.0.1")
            .header("x-copy", "forged"),
    )
    .await;
    let seen = ["x-real-ip", "x-forwarded-host", "x-copy"].map(|name| forged.seen_header(name).unwrap_or_default());
    assert_eq!(seen, ["127.0.0.1", "headers.example.com", ""]);
    assert!(
        forged
            .seen_header("x-forwarded-for")
            .is_some_and(|addresses| !addresses.contains("10.0.0.1") && !addresses.contains(','))
    );
    assert_eq!(forged.header("x-full"), Some("100%"));
    let cookie = forged.header("set-cookie").unwrap_or_default();
    assert!(
        cookie.starts_with("route=") && cookie.contains("Path=/") && !cookie.contains("Max-Age"),
        "{cookie}"
    );
    assert_eq!(
        send(get("headers.example.com/").header("x-source", "a"))
            .await
            .seen_header("x-copy")
            .as_deref(),
        Some("a")
    );

    let mut statuses = Vec::new();
    for _ in 0..4 {
        statuses.push(send(get("limited.example.com/")).await.status);
    }
    assert_eq!((statuses[0], statuses[3]), (200, 429));

    let mutual = get("mutual.example.com/").header("ssl-client-verify", "forged");
    let client = ca.client_with_certificate(&ca.certificate("ann"));
    let verified = wait::until("HTTPS is served", async || {
        mutual.over_tls(gateway.https, client.clone()).await
    })
    .await;
    assert_eq!(
        (verified.status, verified.seen_header("ssl-client-verify").as_deref()),
        (200, Some("SUCCESS"))
    );
    assert_eq!(
        verified.header("strict-transport-security"),
        Some("max-age=31536000; includeSubDomains")
    );
    assert!(mutual.over_tls(gateway.https, ca.client_config()).await.is_err());
    assert_eq!(send(mutual).await.status, 308);

    let directory = tempfile::tempdir().expect("a temporary directory");
    let cases = directory.path().join("cases.yaml").display().to_string();
    let (exit, manifests, summary) = plugin(
        &["convert", "-f", "-", "--cases", &cases],
        &with_settings(&ingresses, &others),
    );
    assert_eq!(exit, Exit::Success, "{summary}");
    for command in [&["analyze", "-f", "-"][..], &["trace", "--cases", &cases, "-f", "-"]] {
        let (exit, out, err) = plugin(command, &format!("{AGENT_CONFIG}\n---\n{manifests}---\n{others}"));
        assert_eq!(exit, Exit::Success, "{out}{err}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conversion_for_gateway_api_1_2_serves_https_and_redirects_with_308() {
    let ca = TestCa::new();
    let backend = EchoBackend::start("app").await;
    let tls = "tls: [{hosts: [shop.example.com], secretName: tls}]";
    let shop = ingress("shop", &["from-to-www-redirect: 'true'"], tls);
    let others = [
        service("default", "app", &[("127.0.0.1", backend.port)]),
        secret("default", "tls", &ca.certificate("shop.example.com")),
    ];
    let flags = ["--gateway-api-version=1.2", "--gateway-namespace=edge"];
    let gateway = ConvertedGateway::start_with_flags(&envoy::binary(), &flags, &shop, &others.join("\n---\n"));
    assert_eq!(gateway.exit, Exit::Success, "{}", gateway.summary);

    for host in ["shop.example.com", "shop.example.com:80", "www.shop.example.com"] {
        let request = get(&format!("{host}/a%20b?c=1"));
        let redirect = request
            .send_until(gateway.http, |response| response.status == 308, String::new)
            .await;
        assert_eq!(redirect.header("location"), Some("https://shop.example.com/a%20b?c=1"));
    }
    let served = wait::until("HTTPS is served", async || {
        get("shop.example.com/")
            .over_tls(gateway.https, ca.client_config())
            .await
    })
    .await;
    assert_eq!(served.status, 200);
}
