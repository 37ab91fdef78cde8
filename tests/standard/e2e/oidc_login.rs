//! Logins and tokens as real clients send them: URLs with a query, large tokens, and the Bearer scheme in any case.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use axum::Router;
use axum::routing::post;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::{TestRequest, TestResponse, get};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::oidc::{ANN_TOKEN, JWKS};
use gateway_tests::ports;
use tokio::net::TcpListener;

use crate::authentication::LOGIN_SECRETS;
use crate::{GatewayFixture, policy, route_with_security_policy};

/// The size of the largest cookie that browsers store.
const MAX_COOKIE_BYTES: usize = 4096;

/// A token endpoint that logs every user in with this access token. Returns its port.
async fn token_endpoint(access_token: &str) -> u16 {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let tokens = format!(r#"{{"access_token": "{access_token}", "id_token": "{ANN_TOKEN}", "expires_in": 600}}"#);
    let app = Router::new().route("/token", post(move || std::future::ready(tokens.clone())));
    tokio::spawn(async move { axum::serve(listener, app).await });
    port
}

pub(crate) fn oidc(port: u16, more: &str) -> String {
    let endpoints =
        format!("authorizationEndpoint: 'https://id.example.com/auth', tokenEndpoint: 'http://127.0.0.1:{port}/token'");
    let provider = format!("provider: {{issuer: 'https://id.example.com', {endpoints}}}");
    format!("  oidc: {{clientID: shop, clientSecret: {{name: client}}, {provider}, {more}}}\n")
}

fn jwt(optional: bool, more: &str) -> String {
    let provider = format!("name: id, localJWKS: {{type: Inline, inline: '{JWKS}'}}, {more}");
    format!("  jwt: {{optional: {optional}, providers: [{{{provider}}}]}}\n")
}

/// The cookies of a response that a browser sends back.
pub(crate) fn stored_cookies(response: &TestResponse) -> String {
    let mut stored = Vec::new();
    for (name, value) in &response.headers {
        let cookie = value.split(';').next().unwrap();
        if name == "set-cookie" && cookie.len() <= MAX_COOKIE_BYTES {
            stored.push(cookie);
        }
    }
    stored.join("; ")
}

/// Starts a login at `host`, and returns the request that ends it. `callback` ends where the provider appends its parameters.
pub(crate) async fn callback_request(fixture: &GatewayFixture, host: &str, callback: &str) -> TestRequest {
    let redirect = fixture.wait_for_success(&get(&format!("{host}/cart"))).await;
    let location = redirect.header("location").unwrap();
    let state = location
        .split(['?', '&'])
        .find_map(|part| part.strip_prefix("state="))
        .unwrap();
    get(&format!("{host}{callback}code=c&state={state}")).header("cookie", &stored_cookies(&redirect))
}

/// Logs in at `host`, and returns the session's cookies.
async fn log_in(fixture: &GatewayFixture, host: &str, callback: &str) -> String {
    let page = format!("{host}/cart");
    let back = callback_request(fixture, host, callback).await;
    let logged_in = fixture.wait_for_success(&back).await;
    assert_eq!(
        logged_in.header("location"),
        Some(&*format!("http://{page}")),
        "{logged_in:?}"
    );
    let session = stored_cookies(&logged_in);
    assert_eq!(
        get(&page)
            .header("cookie", &session)
            .send(fixture.port)
            .await
            .unwrap()
            .status,
        200,
        "{host}"
    );
    session
}

#[tokio::test]
async fn oidc_login_and_logout_work_when_their_urls_have_a_query_or_fragment() {
    let port = token_endpoint(ANN_TOKEN).await;
    // The route's name, the redirect URL, the callback that a browser requests, and the logout path.
    let cases = [
        (
            "query",
            "http://query.example.com/back?tenant=a",
            "/back?tenant=a&",
            "/out?tenant=a",
        ),
        ("fragment", "http://fragment.example.com/back#top", "/back?", "/out#top"),
        (
            "operator",
            "http://%REQ(x-host?:authority)%/a%%20b?next=%%2F",
            "/a%20b?next=%2F&",
            "/out",
        ),
    ];
    let mut documents = vec![LOGIN_SECRETS.to_owned()];
    for (name, url, _, logout) in cases {
        let spec = oidc(port, &format!("redirectURL: '{url}', logoutPath: '{logout}'"));
        documents.push(route_with_security_policy(name, &spec));
    }
    let fixture = GatewayFixture::start(&documents.iter().map(String::as_str).collect::<Vec<_>>()).await;
    for (name, _, callback, _) in cases {
        let host = format!("{name}.example.com");
        let session = log_in(&fixture, &host, callback).await;
        let logout = get(&format!("{host}/out?tenant=a"))
            .header("cookie", &session)
            .send(fixture.port)
            .await
            .unwrap();
        assert_eq!(logout.status, 302, "{name}");
        assert!(stored_cookies(&logout).contains("=deleted"), "{name}: {logout:?}");
    }
}

#[tokio::test]
async fn oidc_login_with_a_token_larger_than_a_cookie_completes_by_default() {
    let token = "a".repeat(5000);
    let spec = oidc(token_endpoint(&token).await, "forwardAccessToken: true");
    let fixture = GatewayFixture::start(&[LOGIN_SECRETS, &route_with_security_policy("page", &spec)]).await;
    let session = log_in(&fixture, "page.example.com", "/oauth2/callback?").await;
    let response = fixture
        .wait_for_success(&get("page.example.com/").header("cookie", &session))
        .await;
    assert_eq!(response.seen_header("authorization"), Some(format!("Bearer {token}")));
}

test_on_both_envoys!(route_that_gets_an_oidc_client_under_traffic_fails_no_request);
async fn route_that_gets_an_oidc_client_under_traffic_fails_no_request(program: &Path) {
    let cart = EchoBackend::start("cart").await;
    let port = ports::HTTP;
    let mut documents = vec![
        GATEWAY.replace("port: 8080", &format!("port: {port}")),
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        LOGIN_SECRETS.to_owned(),
    ];
    let names: Vec<String> = (0..10).map(|number| format!("r{number}")).collect();
    for name in &names {
        let spec = format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]");
        documents.push(http_route(name, &spec));
    }
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    let host = StandaloneAgent::start(env!("CARGO_BIN_EXE_agent_under_test"), program, &documents);

    // The first policy changes the listener too. The others change only its routes.
    for name in &names {
        let request = get(&format!("{name}.example.com/"));
        request
            .send_until(port, |response| response.status == 200, || host.log())
            .await;
        let next_status = async || loop {
            let status = request.send(port).await.unwrap().status;
            if status != 200 {
                break status;
            }
        };
        host.write(
            &format!("{name}.yaml"),
            &[&policy("SecurityPolicy", name, &oidc(1, ""))],
        );
        let statuses = async { tokio::join!(next_status(), next_status(), next_status()) };
        let statuses = tokio::time::timeout(Duration::from_mins(1), statuses).await.unwrap();
        assert_eq!(statuses, (302, 302, 302), "{name}");
    }
}

#[tokio::test]
async fn jwt_is_verified_with_every_spelling_of_the_bearer_scheme() {
    let subject = "claimToHeaders: [{claim: sub, header: x-subject}]";
    let listed = format!("{subject}, extractFrom: {{headers: [{{name: authorization, valuePrefix: 'Bearer '}}]}}");
    let login = oidc(1, "passThroughAuthHeader: true");
    // The route's name, its policy, and the status of a request with other credentials.
    let routes = [
        ("alone", jwt(false, subject), 401),
        ("listed", jwt(false, &listed), 401),
        ("optional", jwt(true, subject), 200),
        ("login", login.clone() + &jwt(false, subject), 302),
        ("login-listed", login + &jwt(true, &listed), 302),
    ];
    let mut documents = vec![LOGIN_SECRETS.to_owned()];
    documents.extend(
        routes
            .iter()
            .map(|(name, spec, _)| route_with_security_policy(name, spec)),
    );
    let fixture = GatewayFixture::start(&documents.iter().map(String::as_str).collect::<Vec<_>>()).await;
    fixture
        .wait_for_success(&get(&format!("alone.example.com/?access_token={ANN_TOKEN}")))
        .await;
    for (name, _, without_token) in routes {
        let send = async |value: &str| {
            get(&format!("{name}.example.com/"))
                .header("authorization", value)
                .send(fixture.port)
                .await
                .unwrap()
        };
        for capitals in 0..64 {
            let mut scheme = String::new();
            for (index, letter) in "bearer".chars().enumerate() {
                scheme.push(if (capitals >> index) & 1 == 1 {
                    letter.to_ascii_uppercase()
                } else {
                    letter
                });
            }
            let valid = send(&format!("{scheme} {ANN_TOKEN}")).await;
            assert_eq!(valid.status, 200, "{name} {scheme}");
            assert_eq!(
                valid.seen_header("x-subject").as_deref(),
                Some("ann"),
                "{name} {scheme}"
            );
            assert_eq!(
                send(&format!("{scheme} {ANN_TOKEN}x")).await.status,
                401,
                "{name} {scheme}"
            );
        }
        for other in [
            format!("Other {ANN_TOKEN}"),
            "Digest realm=\"Server one\"".to_owned(),
            "bearer".to_owned(),
        ] {
            assert_eq!(send(&other).await.status, without_token, "{name} {other}");
        }
    }
}
