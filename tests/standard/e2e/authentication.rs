//! SecurityPolicy with real requests: each authentication and authorization method admits and denies the right clients.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::Ordering;

use gateway_tests::certificates::{TestCa, config_map, tls_terminator};
use gateway_tests::client::{TestRequest, get};
use gateway_tests::envoy;
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::oidc::{ANN_TOKEN, JWKS, cookies, provider};
use gateway_tests::wait;
use gateway_tests::wait::WAIT_TIMEOUT;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::{GatewayFixture, policy, route_with_security_policy};

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Bob is of another team.
const BOB: &str = "eyJhbGciOiJIUzI1NiIsImtpZCI6ImsiLCJ0eXAiOiJKV1QifQ.eyJpc3MiOiJodHRwczovL2lzc3Vlci5leGFtcGxlLmNvbSIsInN1YiI6ImJvYiIsInRlYW0iOiJvdGhlciJ9.tDw8SY3G-YxehhU08AUzWtbJfEQ8R7pEVe0XZ_k98sA";

async fn expect_statuses(fixture: &GatewayFixture, requests: &[(TestRequest, u16)]) {
    for (request, wanted) in requests {
        // The first response after the route exists must already have the expected status.
        let response = fixture
            .wait_for_response(request, |response| response.status != 404 && response.status != 503)
            .await;
        assert_eq!(response.status, *wanted, "{request:?}\n{:?}", fixture.nacks());
    }
}

fn bearer(url: &str, token: &str) -> TestRequest {
    get(url).header("authorization", &format!("Bearer {token}"))
}

#[tokio::test]
async fn basic_auth_api_keys_and_jwt_admit_only_valid_credentials() {
    let secrets = "
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: shop}
stringData: {.htpasswd: \"ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\\r\\n\\r\\n\"}
---
apiVersion: v1
kind: Secret
metadata: {name: keys, namespace: shop}
stringData: {ann: key-of-ann, bob: key-of-bob}
";
    let documents = [
        secrets.to_owned(),
        route_with_security_policy("password", "  basicAuth: {users: {name: users}, forwardUsernameHeader: x-user}"),
        route_with_security_policy(
            "key",
            "  apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}], forwardClientIDHeader: x-client, sanitize: true}",
        ),
        route_with_security_policy(
            "token",
            &format!(
                "  jwt:
    providers:
    - name: issuer
      issuer: https://issuer.example.com
      localJWKS: {{type: Inline, inline: '{JWKS}'}}
      claimToHeaders: [{{claim: sub, header: x-subject}}]
  authorization:
    defaultAction: Deny
    rules:
    - {{action: Allow, principal: {{jwt: {{provider: issuer, scopes: [write], claims: [{{name: team, values: [shop]}}]}}}}}}"
            ),
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    let password = |password: &str| get("password.example.com/").header("authorization", password);
    let broken = format!("{ANN_TOKEN}x");
    expect_statuses(
        &fixture,
        &[
            (get("password.example.com/"), 401),
            (password("Basic YW5uOndyb25n"), 401),
            (password("Basic YW5uOnNlY3JldA=="), 200),
            (get("key.example.com/"), 401),
            (get("key.example.com/").header("x-key", "another"), 401),
            (get("key.example.com/").header("x-key", "key-of-bob"), 200),
            (get("token.example.com/"), 401),
            (bearer("token.example.com/", &broken), 401),
            (bearer("token.example.com/", BOB), 403),
            (bearer("token.example.com/", ANN_TOKEN), 200),
        ],
    )
    .await;
    let response = fixture.wait_for_success(&password("Basic YW5uOnNlY3JldA==")).await;
    assert_eq!(response.seen_header("x-user").as_deref(), Some("ann"));
    let response = fixture
        .wait_for_success(&get("key.example.com/").header("x-key", "key-of-ann"))
        .await;
    assert_eq!(
        (
            response.seen_header("x-client").as_deref(),
            response.seen_header("x-key")
        ),
        (Some("ann"), None)
    );
    let response = fixture.wait_for_success(&bearer("token.example.com/", ANN_TOKEN)).await;
    assert_eq!(response.seen_header("x-subject").as_deref(), Some("ann"));
}

#[tokio::test]
async fn authorization_rules_match_on_cidr_method_path_header_and_cel() {
    let documents = [route_with_security_policy(
        "rules",
        "  authorization:
    defaultAction: Deny
    rules:
    - {action: Deny, principal: {clientCIDRs: [0.0.0.0/0]}, operation: {methods: [DELETE]}}
    - {action: Deny, principal: {clientCIDRs: [0.0.0.0/0]}, operation: {path: {type: PathPrefix, value: /admin}}}
    - {action: Allow, principal: {clientCIDRs: [127.0.0.0/8], headers: [{name: x-team, values: [shop, stock]}]}}
    - {action: Allow, cel: 'request.headers[\"x-a\"] == \"1\" && request.method == \"GET\"'}",
    )];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    let team = |path: &str| get(&format!("rules.example.com{path}")).header("x-team", "stock");
    expect_statuses(
        &fixture,
        &[
            (get("rules.example.com/"), 403),
            (team("/"), 200),
            (team("/administrators"), 200),
            (team("/admin?x"), 403),
            (team("/admin/x"), 403),
            (team("/").method("DELETE"), 403),
            (get("rules.example.com/").header("x-a", "1"), 200),
            (get("rules.example.com/").header("x-a", "1").method("PUT"), 403),
        ],
    )
    .await;
}

#[tokio::test]
async fn http_ext_auth_csrf_and_cors_allow_or_deny_requests() {
    let ext_auth = |status: u16| {
        format!("  extAuth: {{http: {{backendRefs: [{{name: stock, port: 80}}], path: /status/{status}}}}}")
    };
    let documents = [
        route_with_security_policy("open", &ext_auth(200)),
        route_with_security_policy("shut", &ext_auth(403)),
        route_with_security_policy(
            "origins",
            "  cors: {allowOrigins: ['https://*.example.com'], allowMethods: [GET]}\n  csrf: {additionalOrigins: ['https://friend.example.com']}",
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    let from = |origin: &str| get("origins.example.com/").header("origin", origin);
    let preflight = |origin: &str| {
        from(origin)
            .method("OPTIONS")
            .header("access-control-request-method", "GET")
    };
    expect_statuses(
        &fixture,
        &[
            (get("open.example.com/"), 200),
            (get("shut.example.com/"), 403),
            (from("https://evil.example").method("POST"), 403),
            (from("https://friend.example.com").method("POST"), 200),
            (from("https://origins.example.com").method("POST"), 200),
        ],
    )
    .await;
    let allowed = fixture.wait_for_success(&preflight("https://a.example.com")).await;
    assert_eq!(
        allowed.header("access-control-allow-origin"),
        Some("https://a.example.com")
    );
    assert_eq!(allowed.header("access-control-allow-methods"), Some("GET"));
    let refused = fixture
        .wait_for_response(&preflight("https://evil.example"), |_| true)
        .await;
    assert_eq!(refused.header("access-control-allow-origin"), None);
}

#[tokio::test]
async fn invalid_security_policy_fails_closed_only_on_its_own_route() {
    let bad = "
apiVersion: v1
kind: Secret
metadata: {name: bad, namespace: shop}
stringData: {.htpasswd: 'ann:secret'}
";
    let documents = [
        bad.to_owned(),
        route_with_security_policy("bad", "  basicAuth: {users: {name: bad}}"),
        route_with_security_policy("gone", "  basicAuth: {users: {name: gone}}"),
        route_with_security_policy(
            "keys",
            "  jwt: {providers: [{name: a, localJWKS: {type: Inline, inline: 'no keys'}}]}",
        ),
        route_with_security_policy("good", "  cors: {allowOrigins: ['*']}"),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    expect_statuses(
        &fixture,
        &[
            (get("good.example.com/"), 200),
            (get("bad.example.com/"), 500),
            (get("gone.example.com/"), 500),
            (get("keys.example.com/"), 500),
        ],
    )
    .await;
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

/// The secret of the client, and the key that signs cookies.
pub(crate) const LOGIN_SECRETS: &str = "
apiVersion: v1
kind: Secret
metadata: {name: client, namespace: shop}
stringData: {client-secret: known to both}
---
apiVersion: v1
kind: Secret
metadata: {name: envoy-oidc-hmac, namespace: envoy-gateway-system}
stringData: {hmac-secret: a key of thirty-two octets, here}
";

#[tokio::test]
async fn oidc_login_refresh_and_logout_work_with_discovered_endpoints() {
    let (provider, refreshed) = provider(LOOPBACK).await;
    let documents = [
        LOGIN_SECRETS.to_owned(),
        service("shop", "login", &[("127.0.0.1", provider)]),
        route_with_security_policy(
            "page",
            &format!(
                "  oidc:
    clientID: shop
    clientSecret: {{name: client}}
    provider: {{issuer: 'http://127.0.0.1:{provider}', backendRefs: [{{name: login, port: 80}}]}}"
            ),
        ),
        route_with_security_policy(
            "token",
            "  jwt: {providers: [{name: issuer, remoteJWKS: {uri: 'http://login.shop/keys', backendRefs: [{name: login, port: 80}]}}]}",
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    expect_statuses(
        &fixture,
        &[
            (get("token.example.com/"), 401),
            (bearer("token.example.com/", ANN_TOKEN), 200),
        ],
    )
    .await;

    let page = get("page.example.com/cart?x=1");
    // The route returns 500 until OIDC discovery has finished.
    let redirect = fixture
        .wait_for_response(&page, |response| response.status != 500 && response.status != 404)
        .await;
    let location = redirect.header("location").unwrap_or_default();
    assert!(
        location.starts_with(&format!("http://127.0.0.1:{provider}/auth?")),
        "{redirect:?}"
    );
    let state = location
        .split(['?', '&'])
        .find_map(|part| part.strip_prefix("state="))
        .unwrap();
    let back = get(&format!("page.example.com/oauth2/callback?code=c&state={state}"));
    let stranger = back.send(fixture.port).await.unwrap();
    assert_eq!(stranger.status, 401, "a client that started no login: {stranger:?}");
    let logged_in = back
        .header("cookie", &cookies(&redirect))
        .send(fixture.port)
        .await
        .unwrap();
    assert_eq!(
        (logged_in.status, logged_in.header("location")),
        (302, Some("http://page.example.com/cart?x=1"))
    );
    let session = cookies(&logged_in);
    assert_eq!(
        page.clone()
            .header("cookie", &session)
            .send(fixture.port)
            .await
            .unwrap()
            .status,
        200,
        "{session}"
    );
    let signature = format!("OauthHMAC-{}=", cookie_suffix(&redirect));
    let forged = session.replacen(&signature, &format!("{signature}A"), 1);
    // With a refresh token, Envoy would get new tokens instead of redirecting.
    let forged: Vec<&str> = forged
        .split("; ")
        .filter(|cookie| !cookie.starts_with("RefreshToken"))
        .collect();
    assert_eq!(
        page.clone()
            .header("cookie", &forged.join("; "))
            .send(fixture.port)
            .await
            .unwrap()
            .status,
        302
    );

    // Envoy refreshes expired tokens without a new login.
    let (later, refreshes) = wait::until("the expiry of the tokens", async || {
        let before = refreshed.load(Ordering::SeqCst);
        let response = page
            .clone()
            .header("cookie", &session)
            .send(fixture.port)
            .await
            .unwrap();
        assert_eq!(response.status, 200, "{response:?}");
        match refreshed.load(Ordering::SeqCst) - before {
            0 => Err("no refresh"),
            refreshes => Ok((response, refreshes)),
        }
    })
    .await;
    assert_eq!(refreshes, 1, "{later:?}");
    assert!(cookies(&later).contains(&signature), "{later:?}");

    let logout = get("page.example.com/logout")
        .header("cookie", &session)
        .send(fixture.port)
        .await
        .unwrap();
    assert_eq!(logout.status, 302);
    assert!(cookies(&logout).contains(&format!("{signature}deleted")), "{logout:?}");
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test]
async fn merged_security_policy_keeps_the_jwt_and_authorization_of_its_parent() {
    let above = format!(
        "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {{name: above, namespace: infra}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}]
  jwt: {{providers: [{{name: issuer, localJWKS: {{type: Inline, inline: '{JWKS}'}}}}]}}
  authorization:
    defaultAction: Deny
    rules: [{{action: Allow, principal: {{jwt: {{provider: issuer, claims: [{{name: team, values: [shop]}}]}}}}}}]
"
    );
    let documents = [
        above,
        route_with_security_policy("both", "  mergeType: StrategicMerge\n  cors: {allowOrigins: ['*']}"),
        route_with_security_policy("own", "  cors: {allowOrigins: ['*']}"),
        http_route(
            "none",
            "  hostnames: [none.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    for guarded in ["both.example.com/", "none.example.com/"] {
        let asks = [
            (get(guarded), 401),
            (bearer(guarded, BOB), 403),
            (bearer(guarded, ANN_TOKEN), 200),
        ];
        expect_statuses(&fixture, &asks).await;
    }
    expect_statuses(&fixture, &[(get("own.example.com/"), 200)]).await;
}

/// Envoy gets filters and routes one after the other, and connections that are open keep the old filters for a while.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn anonymous_requests_get_401_while_the_authentication_method_changes() {
    let secrets = "
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: shop}
stringData: {.htpasswd: \"ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\"}
---
apiVersion: v1
kind: Secret
metadata: {name: keys, namespace: shop}
stringData: {ann: key-of-ann}
";
    let fixture = GatewayFixture::start(&[secrets]).await;
    let by_password = route_with_security_policy("x", "  basicAuth: {users: {name: users}}");
    let by_key = route_with_security_policy(
        "x",
        "  apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}]}",
    );
    let renamed = by_password.replace(
        "metadata: {name: x, namespace: shop}\nspec:\n  targetRefs",
        "metadata: {name: y, namespace: shop}\nspec:\n  targetRefs",
    );
    assert_ne!(renamed, by_password);
    let password = get("x.example.com/").header("authorization", "Basic YW5uOnNlY3JldA==");
    let key = get("x.example.com/").header("x-key", "key-of-ann");
    fixture.agent.write("guard.yaml", &[&by_password]);
    fixture.wait_for_success(&password).await;
    let load = Load::start(6, fixture.port, &get("x.example.com/"));
    for _ in 0..3 {
        for (guard, credential) in [
            (&by_key, &key),
            (&renamed, &password),
            (&by_key, &key),
            (&by_password, &password),
        ] {
            // The 12 changes get more than 100 requests, however slow the clients are.
            let enough = load.finished() + 9;
            fixture.agent.write("guard.yaml", &[guard]);
            fixture.wait_for_success(credential).await;
            wait::until("anonymous requests", async || {
                if load.finished() >= enough {
                    Ok(())
                } else {
                    Err(load.finished())
                }
            })
            .await;
        }
    }
    let tally = load.stop().await;
    let others: Vec<&String> = tally
        .failed
        .iter()
        .filter(|response| !response.starts_with("401"))
        .collect();
    println!(
        "12 changes of the guard: {} requests, {} got in",
        tally.total(),
        tally.total() - tally.failed.len()
    );
    assert!(
        tally.succeeded.is_empty() && others.is_empty() && tally.total() > 100,
        "{:?} {others:?}",
        tally.succeeded
    );
}

/// The Secret `shop/name` with these entries.
fn secret(name: &str, entries: &str) -> String {
    format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: {name}, namespace: shop}}\nstringData: {{{entries}}}")
}

#[tokio::test]
async fn api_key_auth_with_no_keys_or_a_duplicate_key_fails_closed() {
    let by =
        |secrets: &str| format!("  apiKeyAuth: {{credentialRefs: [{secrets}], extractFrom: [{{headers: [x-key]}}]}}");
    let documents = [
        secret("ann", "ann: key"),
        secret("bob", "bob: key"),
        secret("nobody", ""),
        route_with_security_policy("good", &by("{name: ann}")),
        route_with_security_policy("revoked", &by("{name: nobody}")),
        route_with_security_policy("twice", &by("{name: ann}, {name: bob}")),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    let at = |name: &str| get(&format!("{name}.example.com/")).header("x-key", "key");
    expect_statuses(&fixture, &[(at("good"), 200), (at("revoked"), 500), (at("twice"), 500)]).await;
}

/// A Gateway that takes ListenerSets, and has the listeners `a` and `b` for `a.example.com` and `b.example.com` on its one port.
fn two_listeners() -> String {
    let all = "{namespaces: {from: All}}";
    let [a, b] = ["a", "b"].map(|name| {
        format!(
            "  - {{name: {name}, protocol: HTTP, port: PORT, hostname: {name}.example.com, allowedRoutes: {all}}}\n"
        )
    });
    let listeners = format!("  allowedListeners: {all}\n  listeners:\n{a}{b}");
    GATEWAY
        .replace("port: 8080", "port: PORT")
        .replace("  listeners:\n", &listeners)
}

/// A SecurityPolicy for one listener of the Gateway.
fn security_policy_on_listener(name: &str, spec: &str) -> String {
    policy("SecurityPolicy", name, spec)
        .replace("namespace: shop", "namespace: infra")
        .replace("kind: HTTPRoute, name:", "kind: Gateway, name: edge, sectionName:")
}

#[tokio::test]
async fn merged_ext_auth_uses_the_parent_settings_of_each_listener() {
    let ext_auth = |more: &str| format!("  extAuth: {{http: {{backendRefs: [{{name: stock, port: 80}}]{more}}}}}");
    let documents = [
        security_policy_on_listener("a", &ext_auth(", path: /status/200")),
        security_policy_on_listener("b", &ext_auth(", path: /status/403")),
        http_route("both", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
        policy(
            "SecurityPolicy",
            "both",
            &format!("  mergeType: StrategicMerge\n{}", ext_auth("")),
        ),
        service("infra", "stock", &[("127.0.0.1", 1)]),
    ];
    let documents = documents.each_ref().map(String::as_str);
    let fixture = GatewayFixture::with_gateway(&two_listeners(), &documents).await;
    fixture.wait_for_success(&get("a.example.com/")).await;
    expect_statuses(&fixture, &[(get("b.example.com/"), 403)]).await;
}

#[tokio::test]
async fn path_deny_rule_matches_a_query_with_invalid_utf8() {
    let rules = "  authorization:
    defaultAction: Allow
    rules: [{action: Deny, principal: {clientCIDRs: [0.0.0.0/0]}, operation: {path: {type: PathPrefix, value: /admin}}}]";
    let fixture = GatewayFixture::start(&[&route_with_security_policy("a", rules)]).await;
    fixture.wait_for_success(&get("a.example.com/")).await;
    // No client library sends this: the preface of HTTP/2, empty settings, and the headers of one GET.
    let sent = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0\
                 \0\0\x1b\x01\x05\0\0\0\x01\x82\x86\x04\x08/admin?\xff\x01\x0da.example.com";
    let mut stream = TcpStream::connect(("127.0.0.1", fixture.port)).await.unwrap();
    stream.write_all(sent).await.unwrap();
    let mut response: Vec<u8> = Vec::new();
    while !String::from_utf8_lossy(&response).contains("RBAC: access denied") {
        let read = tokio::time::timeout(WAIT_TIMEOUT, stream.read_buf(&mut response)).await;
        assert!(
            matches!(read, Ok(Ok(1..))),
            "not denied: {}",
            String::from_utf8_lossy(&response)
        );
    }
}

/// JWT authentication for this issuer.
fn jwt_spec(issuer: &str) -> String {
    format!(
        "  jwt: {{providers: [{{name: issuer, issuer: '{issuer}', localJWKS: {{type: Inline, inline: '{JWKS}'}}}}]}}"
    )
}

/// OIDC with explicit endpoints, so that it needs no discovery.
fn oidc_spec(issuer: &str) -> String {
    format!(
        "  oidc:
    clientID: shop
    clientSecret: {{name: client}}
    provider: {{issuer: '{issuer}', authorizationEndpoint: '{issuer}/auth', tokenEndpoint: '{issuer}/token'}}"
    )
}

#[tokio::test]
async fn jwt_providers_with_one_name_stay_separate_on_listeners_of_one_port() {
    let a = route_with_security_policy("a", &jwt_spec("https://other.example.com"));
    let b = route_with_security_policy("b", &jwt_spec("https://issuer.example.com"));
    let fixture = GatewayFixture::with_gateway(&two_listeners(), &[&a, &b]).await;
    let a = "a.example.com/";
    let b = "b.example.com/";
    expect_statuses(
        &fixture,
        &[
            (get(a), 401),
            (bearer(a, ANN_TOKEN), 401),
            (get(b), 401),
            (bearer(b, ANN_TOKEN), 200),
        ],
    )
    .await;
}

#[tokio::test]
async fn oidc_merges_with_jwt_and_authorization_of_a_gateway_or_listener_set() {
    let above = jwt_spec("https://issuer.example.com")
        + "
  authorization: {rules: [{action: Allow, principal: {jwt: {provider: issuer, claims: [{name: team, values: [shop]}]}}}]}";
    let own = oidc_spec("https://[::1]:1") + "\n    passThroughAuthHeader: true\n  mergeType: StrategicMerge";
    let fixture = GatewayFixture::with_gateway(&two_listeners(), &[LOGIN_SECRETS]).await;
    let set = format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {{name: more, namespace: shop}}
spec:
  parentRef: {{name: edge, namespace: infra}}
  listeners: [{{name: web, protocol: HTTP, port: {}, hostname: set.example.com}}]",
        fixture.port
    );
    let documents = [
        set,
        security_policy_on_listener("a", &above),
        policy("SecurityPolicy", "more", &above).replace("HTTPRoute", "ListenerSet"),
        route_with_security_policy("a", &own),
        route_with_security_policy("set", &own)
            .replace("name: edge, namespace: infra", "kind: ListenerSet, name: more"),
    ];
    fixture
        .agent
        .write("guards.yaml", &documents.each_ref().map(String::as_str));
    for url in ["a.example.com/", "set.example.com/"] {
        let asks = [
            (get(url), 302),
            (bearer(url, "x"), 401),
            (bearer(url, BOB), 403),
            (bearer(url, ANN_TOKEN), 200),
        ];
        expect_statuses(&fixture, &asks).await;
    }
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test]
async fn ext_auth_and_oidc_redirects_work_with_a_response_override() {
    let ext_auth = |status: u16| {
        format!("  extAuth: {{http: {{backendRefs: [{{name: stock, port: 80}}], path: /status/{status}}}}}")
    };
    let replaced = "  responseOverride:
  - {match: {statusCodes: [{type: Value, value: 403}]}, response: {body: {type: Inline, inline: sorry}}}";
    let documents = [
        LOGIN_SECRETS.to_owned(),
        security_policy_on_listener("http", replaced).replace("SecurityPolicy", "BackendTrafficPolicy"),
        route_with_security_policy("away", &ext_auth(302)),
        route_with_security_policy("shut", &ext_auth(403)),
        route_with_security_policy("login", &oidc_spec("https://[::1]:1")),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    fixture
        .wait_for_response(&get("shut.example.com/"), |response| {
            response.status == 403 && response.body == "sorry"
        })
        .await;
    expect_statuses(
        &fixture,
        &[(get("away.example.com/"), 302), (get("login.example.com/"), 302)],
    )
    .await;
}

#[tokio::test]
async fn remote_jwks_over_tls_is_used_only_with_the_matching_ca() {
    let ours = TestCa::new();
    let theirs = TestCa::new();
    let server = ours.certificate("login.example.com").server_config(None);
    let (address, accepting) = tls_terminator(provider(LOOPBACK).await.0, server).await;
    let _accepting = tokio::spawn(accepting);
    let documents = [("ours", &ours), ("theirs", &theirs)].map(|(name, authority)| {
        let keys = format!("{{uri: 'https://login.example.com/keys', backendRefs: [{{name: {name}, port: 80}}]}}");
        let trusted = format!(
            "apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {{name: {name}, namespace: shop}}
spec:
  targetRefs: [{{group: '', kind: Service, name: {name}}}]
  validation: {{hostname: login.example.com, caCertificateRefs: [{{group: '', kind: ConfigMap, name: {name}}}]}}"
        );
        let guard = route_with_security_policy(
            name,
            &format!("  jwt: {{providers: [{{name: issuer, remoteJWKS: {keys}}}]}}"),
        );
        let login = service("shop", name, &[("127.0.0.1", address.port())]);
        [trusted, guard, login, config_map("shop", name, authority)].join("\n---\n")
    });
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    expect_statuses(
        &fixture,
        &[
            (bearer("ours.example.com/", ANN_TOKEN), 200),
            (bearer("theirs.example.com/", ANN_TOKEN), 401),
        ],
    )
    .await;
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test]
async fn credential_injection_overwrites_the_authorization_header() {
    let filter = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: ours, namespace: shop}
spec: {credentialInjection: {overwrite: true, credential: {valueRef: {name: ours}}}}";
    let rules = "  rules:
  - filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: ours}}]
    backendRefs: [{name: cart, port: 80}]";
    let ours = secret("ours", "credential: Bearer ours");
    let route = http_route("checkout", rules);
    let fixture = GatewayFixture::start(&[filter, &ours, &route]).await;
    let response = fixture.wait_for_success(&bearer("shop.example.com/", "theirs")).await;
    assert_eq!(response.seen_header("authorization").as_deref(), Some("Bearer ours"));
}

#[tokio::test]
async fn oidc_session_of_one_provider_is_rejected_by_a_policy_for_another() {
    let (provider, _) = provider(LOOPBACK).await;
    let own = oidc_spec(&format!("http://127.0.0.1:{provider}")) + "\n    cookieDomain: other.example.com";
    let own = route_with_security_policy("own", &own);
    let other = route_with_security_policy("other", &oidc_spec("http://127.0.0.1:1"));
    let fixture = GatewayFixture::start(&[LOGIN_SECRETS, &own, &other]).await;
    let redirect = fixture.wait_for_success(&get("own.example.com/")).await;
    let location = redirect.header("location").unwrap();
    let state = location
        .split(['?', '&'])
        .find_map(|part| part.strip_prefix("state="))
        .unwrap();
    let back = get(&format!("own.example.com/oauth2/callback?code=c&state={state}"));
    let session = cookies(
        &fixture
            .wait_for_success(&back.header("cookie", &cookies(&redirect)))
            .await,
    );
    let own = cookie_suffix(&redirect);
    let other = cookie_suffix(&fixture.wait_for_success(&get("other.example.com/")).await);
    assert_ne!(own, other, "policies from files must not share cookie names");
    let stranger = get("other.example.com/")
        .header("cookie", &session.replace(&own, &other))
        .send(fixture.port)
        .await
        .unwrap();
    assert!(matches!(stranger.status, 302 | 401), "{stranger:?}");
    expect_statuses(&fixture, &[(get("own.example.com/").header("cookie", &session), 200)]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_proxies_get_the_jwks_cluster_before_the_listener_that_uses_it() {
    let program = envoy::binary();
    let keys = "{uri: 'http://login.shop/keys', backendRefs: [{name: login, port: 80}]}";
    let guard = route_with_security_policy(
        "token",
        &format!("  jwt: {{providers: [{{name: issuer, remoteJWKS: {keys}}}]}}"),
    );
    let login = service("shop", "login", &[("127.0.0.1", provider(LOOPBACK).await.0)]);
    let mut fixture = GatewayFixture::start(&[&guard, &login]).await;
    let request = bearer("token.example.com/", ANN_TOKEN);
    for _ in 0..50 {
        fixture.wait_for_success(&request).await;
        assert!(!fixture.envoy.log().contains("rejected"), "{}", fixture.envoy.log());
        fixture.restart_envoy(&program);
    }
}

#[tokio::test]
async fn dynamic_resolver_backend_refuses_loopback_hosts() {
    let anywhere = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: anywhere, namespace: shop}
spec: {type: DynamicResolver}";
    let rules = "  rules:
  - {matches: [{path: {value: /cart}}], backendRefs: [{name: cart, port: 80}]}
  - backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: anywhere}]";
    let fixture = GatewayFixture::start(&[anywhere, &http_route("out", rules)]).await;
    fixture.wait_for_success(&get("shop.example.com/cart")).await;
    for host in [
        "localhost",
        "LOCALHOST",
        "127.0.0.1",
        "127.0.0.2",
        "0.0.0.0",
        "[::ffff:127.0.0.1]",
    ] {
        let response = get(&format!("{host}:{}/", fixture.stock.port))
            .send(fixture.port)
            .await
            .unwrap();
        assert!(matches!(response.status, 403 | 503), "{host}: {response:?}");
    }
    assert_eq!((fixture.stock.request_count(), fixture.nacks()), (0, Vec::new()));
}

/// What the names of a policy's cookies end with, from its redirect to the provider.
fn cookie_suffix(redirect: &gateway_tests::client::TestResponse) -> String {
    let cookies = cookies(redirect);
    cookies
        .split("OauthNonce-")
        .nth(1)
        .and_then(|rest| rest.split(['=', '.']).next())
        .expect("a nonce")
        .to_owned()
}

#[tokio::test]
async fn denied_client_address_gets_403_instead_of_an_oidc_redirect() {
    let rules =
        "\n  authorization: {defaultAction: Allow, rules: [{action: Deny, principal: {clientCIDRs: [127.0.0.5/32]}}]}";
    let fixture = GatewayFixture::start(&[
        LOGIN_SECRETS,
        &route_with_security_policy("page", &(oidc_spec("https://[::1]:1") + rules)),
    ])
    .await;
    let redirect = fixture.wait_for_success(&get("page.example.com/")).await;
    let set: Vec<_> = redirect
        .headers
        .iter()
        .filter(|(name, _)| name == "set-cookie")
        .collect();
    assert!(
        !set.is_empty() && set.iter().all(|(_, cookie)| cookie.contains("path=/oauth2/callback")),
        "{redirect:?}"
    );
    let address = gateway_tests::client::loopback(fixture.port);
    let mut denied = gateway_tests::client::Connection::open_from([127, 0, 0, 5].into(), address)
        .await
        .unwrap();
    assert_eq!(denied.send(&get("page.example.com/")).await.unwrap().status, 403);
}
