//! SecurityPolicy with real traffic: origin expressions, claim paths, request bodies, login cookies and UDP clients.

use std::time::Duration;

use axum::Router;
use axum::routing::post;
use gateway_tests::client::{TestResponse, get, loopback};
use gateway_tests::grpc::GrpcServices;
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, service};
use gateway_tests::oidc::{ANN_TOKEN, JWKS, cookies};
use gateway_tests::ports;
use gateway_tests::wait;
use tokio::net::{TcpListener, UdpSocket};

use crate::authentication::LOGIN_SECRETS;
use crate::l4_routes::{route, start_udp_backend};
use crate::restart::wait_for_more_responses;
use crate::{GatewayFixture, policy, route_with_security_policy};

/// A token with the claim `"https://example.com/org": {"a.b": "shop"}`.
const DOTTED: &str = "eyJhbGciOiJIUzI1NiIsImtpZCI6ImsifQ.eyJzdWIiOiJhbm4iLCJodHRwczovL2V4YW1wbGUuY29tL29yZyI6eyJhLmIiOiJzaG9wIn19.Zhk5FpKSoNuc-Jke1dpxIc2U4s_z9hCdvXI1qfbFTpU";

const V1_10: &str = "behavior: v1.10\n";

fn gateway() -> String {
    GATEWAY.replace("port: 8080", "port: PORT")
}

/// JWT authentication that copies one claim to a header.
fn jwt(claim: &str) -> String {
    format!(
        "  jwt: {{providers: [{{name: issuer, localJWKS: {{type: Inline, inline: '{JWKS}'}}, claimToHeaders: [{claim}]}}]}}"
    )
}

#[tokio::test]
async fn cors_origin_regexes_jwt_claim_paths_and_ext_auth_raw_bodies_take_effect() {
    let services = GrpcServices::start().await;
    let with_body =
        |body: &str| format!("  extAuth: {{grpc: {{backendRefs: [{{name: auth, port: 80}}]}}, bodyToExtAuth: {body}}}");
    let documents = [
        service("shop", "auth", &[("127.0.0.1", services.port)]),
        route_with_security_policy(
            "origins",
            r"  cors: {allowOrigins: ['https://a.example.com'], allowOriginRegexes: ['https://pr-[0-9]+\.example\.com']}",
        ),
        route_with_security_policy(
            "claims",
            &jwt("{header: x-team, claimPath: ['https://example.com/org', a.b]}"),
        ),
        route_with_security_policy("bytes", &with_body("{packAsBytes: true}")),
        route_with_security_policy("text", &with_body("{maxRequestBytes: 100}")),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    for (origin, is_allowed) in [
        ("https://a.example.com", true),
        ("https://pr-12.example.com", true),
        ("https://pr-x.example.com", false),
        ("https://pr-12.example.com.example.org", false),
    ] {
        let response = fixture
            .wait_for_success(&get("origins.example.com/").header("origin", origin))
            .await;
        assert_eq!(
            response.header("access-control-allow-origin"),
            is_allowed.then_some(origin)
        );
    }

    let response = fixture
        .wait_for_success(&get("claims.example.com/").header("authorization", &format!("Bearer {DOTTED}")))
        .await;
    assert_eq!(response.seen_header("x-team").as_deref(), Some("shop"));

    let upload = |name: &str, bytes| {
        get(&format!("{name}.example.com/"))
            .method("POST")
            .header("x-pass", "yes")
            .body(bytes)
    };
    assert_eq!(
        fixture
            .wait_for_success(&upload("bytes", 30_000))
            .await
            .seen_header("x-raw-bytes")
            .as_deref(),
        Some("30000")
    );
    assert_eq!(
        fixture
            .wait_for_success(&upload("text", 10))
            .await
            .seen_header("x-raw-bytes")
            .as_deref(),
        Some("0")
    );
    fixture
        .wait_for_response(&upload("bytes", 32_769), |response| response.status == 413)
        .await;
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

/// Starts a token endpoint whose access token is too large for one cookie, and returns its port.
async fn start_large_token_endpoint() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0")
        .await
        .expect("loopback has a free port");
    let port = listener.local_addr().expect("a bound socket has an address").port();
    let tokens = format!(
        r#"{{"access_token": "{}", "id_token": "{ANN_TOKEN}", "expires_in": 600}}"#,
        "a".repeat(6000)
    );
    let app = Router::new().route("/token", post(move |_: String| std::future::ready(tokens.clone())));
    tokio::spawn(async move { axum::serve(listener, app).await });
    port
}

fn set_cookies(response: &TestResponse) -> impl Iterator<Item = &str> {
    response
        .headers
        .iter()
        .filter(|(name, _)| name == "set-cookie")
        .map(|(_, cookie)| cookie.as_str())
}

#[tokio::test]
async fn oidc_uses_custom_cookie_names_chunked_tokens_and_the_post_logout_redirect() {
    let issuer = format!("http://127.0.0.1:{}", start_large_token_endpoint().await);
    let login = |names: &str, after_logout: &str| {
        format!(
            "  oidc:
    clientID: shop
    clientSecret: {{name: client}}
    provider: {{issuer: '{issuer}', authorizationEndpoint: '{issuer}/auth', tokenEndpoint: '{issuer}/token', endSessionEndpoint: '{issuer}/end'}}
    cookieDomain: example.com
    cookieNames: {{suffix: shop, oauthHmac: signature{names}}}
    codeVerifierTTL: 2m
    postLogoutRedirect: {after_logout}"
        )
    };
    let documents = [
        LOGIN_SECRETS.to_owned(),
        route_with_security_policy("one", &login("", "{uri: 'https://%REQ(:authority)%/goodbye'}")),
        route_with_security_policy("two", &login(", oauthNonce: __Host-nonce", "{disabled: true}")),
    ];
    let fixture = GatewayFixture::configured(V1_10, &gateway(), &documents.each_ref().map(String::as_str)).await;

    let redirect = fixture.wait_for_success(&get("one.example.com/")).await;
    let cookie = |response: &TestResponse, name: &str| {
        set_cookies(response)
            .find(|cookie| cookie.starts_with(name))
            .unwrap_or_default()
            .to_owned()
    };
    assert!(
        cookie(&redirect, "CodeVerifier-shop").contains("Max-Age=120"),
        "{redirect:?}"
    );
    assert!(
        cookie(&redirect, "OauthNonce-shop").contains("path=/oauth2/callback"),
        "{redirect:?}"
    );
    let other = fixture.wait_for_success(&get("two.example.com/")).await;
    assert!(cookie(&other, "__Host-nonce").contains("path=/;"), "{other:?}");

    let state = redirect
        .header("location")
        .unwrap()
        .split(['?', '&'])
        .find_map(|parameter| parameter.strip_prefix("state="))
        .unwrap();
    let callback = get(&format!("one.example.com/oauth2/callback?code=c&state={state}"));
    let logged_in = fixture
        .wait_for_success(&callback.header("cookie", &cookies(&redirect)))
        .await;
    let session = cookies(&logged_in);
    assert!(
        session.contains("signature=") && session.contains("AccessToken-shop_1="),
        "{session}"
    );
    assert!(
        set_cookies(&logged_in).all(|cookie| cookie.len() <= 4096),
        "{logged_in:?}"
    );

    for (host, page) in [
        ("one.example.com", Some("https%3A%2F%2Fone.example.com%2Fgoodbye")),
        ("two.example.com", None),
    ] {
        // The suffix makes one login valid for both policies.
        let at = |path: &str| get(&format!("{host}{path}")).header("cookie", &session);
        assert_eq!(fixture.wait_for_success(&at("/")).await.status, 200, "{host}");
        let logout = fixture.wait_for_success(&at("/logout")).await;
        let location = logout.header("location").unwrap();
        assert!(location.starts_with(&format!("{issuer}/end?")), "{location}");
        assert_eq!(
            location
                .split('&')
                .find_map(|parameter| parameter.strip_prefix("post_logout_redirect_uri=")),
            page
        );
    }
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_connections_keep_working_while_a_jwt_policy_changes() {
    assert_jwt_changes_reject_no_request("").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_connections_keep_working_while_a_jwt_policy_changes_with_behavior_v1_10() {
    assert_jwt_changes_reject_no_request(V1_10).await;
}

async fn assert_jwt_changes_reject_no_request(behavior: &str) {
    let fixture = GatewayFixture::configured(behavior, &gateway(), &[]).await;
    let request = get("api.example.com/").header("authorization", &format!("Bearer {ANN_TOKEN}"));
    let edit = async |header: &str| {
        fixture.agent.write(
            "api.yaml",
            &[&route_with_security_policy(
                "api",
                &jwt(&format!("{{header: {header}, claim: sub}}")),
            )],
        );
        fixture
            .wait_for_response(&request, |response| {
                response.status == 200 && response.seen_header(header).is_some()
            })
            .await;
    };
    edit("x-first").await;
    let load = Load::start(2, fixture.port, &request);
    for header in ["x-second", "x-third"] {
        edit(header).await;
        wait_for_more_responses(&load, 11).await;
    }
    let failed = load.stop().await.failed;
    assert!(!failed.iter().any(|failure| failure.starts_with("40")), "{failed:?}");
}

/// Whether a datagram from `127.0.0.host` gets a response.
async fn is_served(host: u8, port: u16) -> bool {
    let socket = UdpSocket::bind(format!("127.0.0.{host}:0"))
        .await
        .expect("loopback has a free port");
    socket
        .send_to(b"?", loopback(port))
        .await
        .expect("a datagram can be sent");
    tokio::time::timeout(Duration::from_millis(500), socket.recv(&mut [0; 64]))
        .await
        .is_ok_and(|read| read.is_ok())
}

#[tokio::test]
async fn udp_clients_are_authorized_by_the_policy_of_their_route() {
    assert_udp_authorization("", false).await;
}

#[tokio::test]
async fn udp_clients_are_authorized_by_the_gateways_policy_too_with_behavior_v1_10() {
    assert_udp_authorization(V1_10, true).await;
}

/// Checks four UDPRoutes. `inherits` tells whether the one without a policy gets that of the Gateway.
async fn assert_udp_authorization(behavior: &str, inherits: bool) {
    let backend = start_udp_backend("dns").await;
    let rule = |action: &str, range: &str| format!("{{action: {action}, principal: {{clientCIDRs: [{range}]}}}}");
    let own = |name: &str, rules: &str| {
        policy("SecurityPolicy", name, &format!("  authorization: {{{rules}}}")).replace("HTTPRoute", "UDPRoute")
    };
    // A header can't be checked in a datagram, so the last rule allows no client.
    let inherited = format!(
        "  authorization: {{rules: [{}, {{action: Allow, principal: {{headers: [{{name: x-a, values: [b]}}]}}}}]}}",
        rule("Allow", "127.0.0.1/32")
    );
    let listeners = [
        ("ordered", ports::listener(0)),
        ("blocklist", ports::listener(1)),
        ("nobody", ports::listener(2)),
        ("inherits", ports::listener(3)),
    ];
    let mut documents = vec![
        service("shop", "dns", &[("127.0.0.1", backend)]).replace("protocol: TCP", "protocol: UDP"),
        own(
            "ordered",
            &format!(
                "rules: [{}, {}]",
                rule("Deny", "127.0.0.5/32"),
                rule("Allow", "127.0.0.0/29")
            ),
        ),
        own(
            "blocklist",
            &format!("defaultAction: Allow, rules: [{}]", rule("Deny", "127.0.0.5/32")),
        ),
        own("nobody", "defaultAction: Deny"),
        policy("SecurityPolicy", "edge", &inherited)
            .replace("HTTPRoute", "Gateway")
            .replace("shop", "infra"),
    ];
    let mut gateway = gateway();
    for (name, port) in listeners {
        let listener =
            format!("{{name: {name}, protocol: UDP, port: {port}, allowedRoutes: {{namespaces: {{from: All}}}}}}");
        gateway = gateway.replace("  listeners:\n", &format!("  listeners:\n  - {listener}\n"));
        documents.push(route("UDPRoute", name, "", "{name: dns, port: 80}"));
    }
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    let fixture = GatewayFixture::configured(behavior, &gateway, &documents).await;
    // For the clients 127.0.0.1, 127.0.0.5 and 127.0.0.9.
    let expected = [
        [true, false, false],
        [true, false, true],
        [false; 3],
        [inherits, false, false],
    ];
    for ((name, port), expected) in listeners.into_iter().zip(expected) {
        for (host, is_allowed) in [1, 5, 9].into_iter().zip(expected) {
            if is_allowed {
                wait::until(name, async || {
                    is_served(host, port)
                        .await
                        .then_some(())
                        .ok_or_else(|| fixture.envoy.log())
                })
                .await;
            } else {
                assert!(!is_served(host, port).await, "{name} serves 127.0.0.{host}");
            }
        }
        let status = fixture.agent.status("UDPRoute", &format!("shop/{name}")).to_string();
        assert_eq!(
            status.contains("AuthorizationNotInherited"),
            name == "inherits" && !inherits,
            "{status}"
        );
    }
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}
