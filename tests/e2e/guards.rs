//! SecurityPolicies with real requests: for each way to know a client, who is refused and who is let in.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::Ordering;
use std::time::Duration;

use gateway_tests::certificates::{Authority, config_map, in_front_of};
use gateway_tests::client::{Ask, get};
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::oidc::{ANN, KEYS, cookies, provider};
use gateway_tests::wait;
use gateway_tests::wait::PATIENCE;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::{Serving, policy, with_policy};

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Bob is of another team.
const BOB: &str = "eyJhbGciOiJIUzI1NiIsImtpZCI6ImsiLCJ0eXAiOiJKV1QifQ.eyJpc3MiOiJodHRwczovL2lzc3Vlci5leGFtcGxlLmNvbSIsInN1YiI6ImJvYiIsInRlYW0iOiJvdGhlciJ9.tDw8SY3G-YxehhU08AUzWtbJfEQ8R7pEVe0XZ_k98sA";

fn guarded(name: &str, asks: &str) -> String {
    with_policy("SecurityPolicy", name, asks)
}

async fn statuses(serving: &Serving, asks: &[(Ask, u16)]) {
    for (ask, wanted) in asks {
        // Only the first answer waits for the configuration: a refusal must not become one after a while.
        let answer = serving.until(ask, |answer| answer.status != 404 && answer.status != 503).await;
        assert_eq!(answer.status, *wanted, "{ask:?}\n{:?}", serving.rejections());
    }
}

fn bearer(url: &str, token: &str) -> Ask {
    get(url).header("authorization", &format!("Bearer {token}"))
}

#[tokio::test]
async fn clients_are_known_by_passwords_keys_and_tokens() {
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
        guarded("password", "  basicAuth: {users: {name: users}, forwardUsernameHeader: x-user}"),
        guarded(
            "key",
            "  apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}], forwardClientIDHeader: x-client, sanitize: true}",
        ),
        guarded(
            "token",
            &format!(
                "  jwt:
    providers:
    - name: issuer
      issuer: https://issuer.example.com
      localJWKS: {{type: Inline, inline: '{KEYS}'}}
      claimToHeaders: [{{claim: sub, header: x-subject}}]
  authorization:
    defaultAction: Deny
    rules:
    - {{action: Allow, principal: {{jwt: {{provider: issuer, scopes: [write], claims: [{{name: team, values: [shop]}}]}}}}}}"
            ),
        ),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    let password = |password: &str| get("password.example.com/").header("authorization", password);
    let broken = format!("{ANN}x");
    statuses(
        &serving,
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
            (bearer("token.example.com/", ANN), 200),
        ],
    )
    .await;
    let answer = serving.ask(&password("Basic YW5uOnNlY3JldA==")).await;
    assert_eq!(answer.seen_header("x-user").as_deref(), Some("ann"));
    let answer = serving.ask(&get("key.example.com/").header("x-key", "key-of-ann")).await;
    assert_eq!((answer.seen_header("x-client").as_deref(), answer.seen_header("x-key")), (Some("ann"), None));
    let answer = serving.ask(&bearer("token.example.com/", ANN)).await;
    assert_eq!(answer.seen_header("x-subject").as_deref(), Some("ann"));
}

#[tokio::test]
async fn rules_are_about_addresses_methods_paths_headers_and_expressions() {
    let documents = [guarded(
        "rules",
        "  authorization:
    defaultAction: Deny
    rules:
    - {action: Deny, principal: {clientCIDRs: [0.0.0.0/0]}, operation: {methods: [DELETE]}}
    - {action: Deny, principal: {clientCIDRs: [0.0.0.0/0]}, operation: {path: {type: PathPrefix, value: /admin}}}
    - {action: Allow, principal: {clientCIDRs: [127.0.0.0/8], headers: [{name: x-team, values: [shop, stock]}]}}
    - {action: Allow, cel: 'request.headers[\"x-a\"] == \"1\" && request.method == \"GET\"'}",
    )];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    let team = |path: &str| get(&format!("rules.example.com{path}")).header("x-team", "stock");
    statuses(
        &serving,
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
async fn a_service_decides_and_other_sites_are_kept_away() {
    let asked = |status: u16| {
        format!("  extAuth: {{http: {{backendRefs: [{{name: stock, port: 80}}], path: /status/{status}}}}}")
    };
    let documents = [
        guarded("open", &asked(200)),
        guarded("shut", &asked(403)),
        guarded(
            "origins",
            "  cors: {allowOrigins: ['https://*.example.com'], allowMethods: [GET]}\n  csrf: {additionalOrigins: ['https://friend.example.com']}",
        ),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    let from = |origin: &str| get("origins.example.com/").header("origin", origin);
    let preflight = |origin: &str| from(origin).method("OPTIONS").header("access-control-request-method", "GET");
    statuses(
        &serving,
        &[
            (get("open.example.com/"), 200),
            (get("shut.example.com/"), 403),
            (from("https://evil.example").method("POST"), 403),
            (from("https://friend.example.com").method("POST"), 200),
            (from("https://origins.example.com").method("POST"), 200),
        ],
    )
    .await;
    let allowed = serving.ask(&preflight("https://a.example.com")).await;
    assert_eq!(allowed.header("access-control-allow-origin"), Some("https://a.example.com"));
    assert_eq!(allowed.header("access-control-allow-methods"), Some("GET"));
    let refused = serving.until(&preflight("https://evil.example"), |_| true).await;
    assert_eq!(refused.header("access-control-allow-origin"), None);
}

#[tokio::test]
async fn a_policy_that_cant_be_enforced_closes_its_route_alone() {
    let bad = "
apiVersion: v1
kind: Secret
metadata: {name: bad, namespace: shop}
stringData: {.htpasswd: 'ann:secret'}
";
    let documents = [
        bad.to_owned(),
        guarded("bad", "  basicAuth: {users: {name: bad}}"),
        guarded("gone", "  basicAuth: {users: {name: gone}}"),
        guarded("keys", "  jwt: {providers: [{name: a, localJWKS: {type: Inline, inline: 'no keys'}}]}"),
        guarded("good", "  cors: {allowOrigins: ['*']}"),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    statuses(
        &serving,
        &[
            (get("good.example.com/"), 200),
            (get("bad.example.com/"), 500),
            (get("gone.example.com/"), 500),
            (get("keys.example.com/"), 500),
        ],
    )
    .await;
    assert_eq!(serving.rejections(), Vec::<String>::new());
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
async fn people_log_in_at_a_provider_that_is_asked_where_its_endpoints_are() {
    let (provider, refreshed) = provider(LOOPBACK).await;
    let documents = [
        LOGIN_SECRETS.to_owned(),
        service("shop", "login", &[("127.0.0.1", provider)]),
        guarded(
            "page",
            &format!(
                "  oidc:
    clientID: shop
    clientSecret: {{name: client}}
    provider: {{issuer: 'http://127.0.0.1:{provider}', backendRefs: [{{name: login, port: 80}}]}}"
            ),
        ),
        guarded(
            "token",
            "  jwt: {providers: [{name: issuer, remoteJWKS: {uri: 'http://login.shop/keys', backendRefs: [{name: login, port: 80}]}}]}",
        ),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    statuses(&serving, &[(get("token.example.com/"), 401), (bearer("token.example.com/", ANN), 200)]).await;

    let page = get("page.example.com/cart?x=1");
    // Until the provider was asked nobody gets in.
    let sent_there = serving.until(&page, |answer| answer.status != 500 && answer.status != 404).await;
    let location = sent_there.header("location").unwrap_or_default();
    assert!(location.starts_with(&format!("http://127.0.0.1:{provider}/auth?")), "{sent_there:?}");
    let state = location.split(['?', '&']).find_map(|part| part.strip_prefix("state=")).unwrap();
    let back = get(&format!("page.example.com/oauth2/callback?code=c&state={state}"));
    let stranger = back.of(serving.port).await.unwrap();
    assert_eq!(stranger.status, 401, "who was never sent there: {stranger:?}");
    let logged_in = back.header("cookie", &cookies(&sent_there)).of(serving.port).await.unwrap();
    assert_eq!((logged_in.status, logged_in.header("location")), (302, Some("http://page.example.com/cart?x=1")));
    let session = cookies(&logged_in);
    assert_eq!(page.clone().header("cookie", &session).of(serving.port).await.unwrap().status, 200, "{session}");
    let signature = format!("OauthHMAC-{}=", cookie_suffix(&sent_there));
    let forged = session.replacen(&signature, &format!("{signature}A"), 1);
    // The provider is asked about whoever has a token of it to get new ones with.
    let forged: Vec<&str> = forged.split("; ").filter(|cookie| !cookie.starts_with("RefreshToken")).collect();
    assert_eq!(page.clone().header("cookie", &forged.join("; ")).of(serving.port).await.unwrap().status, 302);

    // When the tokens are too old, the proxy gets new ones, and nobody has to log in again.
    tokio::time::sleep(Duration::from_millis(2500)).await;
    let before = refreshed.load(Ordering::SeqCst);
    let later = page.clone().header("cookie", &session).of(serving.port).await.unwrap();
    assert_eq!((later.status, refreshed.load(Ordering::SeqCst) - before), (200, 1), "{later:?}");
    assert!(cookies(&later).contains(&signature), "{later:?}");

    let logout = get("page.example.com/logout").header("cookie", &session).of(serving.port).await.unwrap();
    assert_eq!(logout.status, 302);
    assert!(cookies(&logout).contains(&format!("{signature}deleted")), "{logout:?}");
    assert_eq!(serving.rejections(), Vec::<String>::new());
}

#[tokio::test]
async fn a_merged_policy_keeps_the_guards_of_the_one_above_it() {
    let above = format!(
        "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {{name: above, namespace: infra}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}]
  jwt: {{providers: [{{name: issuer, localJWKS: {{type: Inline, inline: '{KEYS}'}}}}]}}
  authorization:
    defaultAction: Deny
    rules: [{{action: Allow, principal: {{jwt: {{provider: issuer, claims: [{{name: team, values: [shop]}}]}}}}}}]
"
    );
    let documents = [
        above,
        guarded("both", "  mergeType: StrategicMerge\n  cors: {allowOrigins: ['*']}"),
        guarded("own", "  cors: {allowOrigins: ['*']}"),
        http_route("none", "  hostnames: [none.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    for guarded in ["both.example.com/", "none.example.com/"] {
        let asks = [(get(guarded), 401), (bearer(guarded, BOB), 403), (bearer(guarded, ANN), 200)];
        statuses(&serving, &asks).await;
    }
    statuses(&serving, &[(get("own.example.com/"), 200)]).await;
}

/// Envoy gets filters and routes one after the other, and connections that are open keep the old filters for a while.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_gets_in_while_one_guard_takes_the_place_of_another() {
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
    let serving = Serving::start(&[secrets]).await;
    let by_password = guarded("x", "  basicAuth: {users: {name: users}}");
    let by_key = guarded("x", "  apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}]}");
    let renamed = by_password.replace(
        "metadata: {name: x, namespace: shop}\nspec:\n  targetRefs",
        "metadata: {name: y, namespace: shop}\nspec:\n  targetRefs",
    );
    assert_ne!(renamed, by_password);
    let password = get("x.example.com/").header("authorization", "Basic YW5uOnNlY3JldA==");
    let key = get("x.example.com/").header("x-key", "key-of-ann");
    serving.agent.write("guard.yaml", &[&by_password]);
    serving.ask(&password).await;
    let load = Load::start(6, serving.port, &get("x.example.com/"));
    for _ in 0..3 {
        for (guard, credential) in [(&by_key, &key), (&renamed, &password), (&by_key, &key), (&by_password, &password)]
        {
            serving.agent.write("guard.yaml", &[guard]);
            serving.ask(credential).await;
        }
    }
    let tally = load.stop().await;
    let others: Vec<&String> = tally.failed.iter().filter(|answer| !answer.starts_with("401")).collect();
    println!("12 changes of the guard: {} requests, {} got in", tally.total(), tally.total() - tally.failed.len());
    assert!(tally.answered.is_empty() && others.is_empty() && tally.total() > 100, "{:?} {others:?}", tally.answered);
}

/// The Secret `shop/name` with these entries.
fn secret(name: &str, entries: &str) -> String {
    format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: {name}, namespace: shop}}\nstringData: {{{entries}}}")
}

#[tokio::test]
async fn a_key_opens_no_route_without_keys_nor_one_where_two_clients_have_it() {
    let by =
        |secrets: &str| format!("  apiKeyAuth: {{credentialRefs: [{secrets}], extractFrom: [{{headers: [x-key]}}]}}");
    let documents = [
        secret("ann", "ann: key"),
        secret("bob", "bob: key"),
        secret("nobody", ""),
        guarded("good", &by("{name: ann}")),
        guarded("revoked", &by("{name: nobody}")),
        guarded("twice", &by("{name: ann}, {name: bob}")),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    let at = |name: &str| get(&format!("{name}.example.com/")).header("x-key", "key");
    statuses(&serving, &[(at("good"), 200), (at("revoked"), 500), (at("twice"), 500)]).await;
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
    GATEWAY.replace("port: 8080", "port: PORT").replace("  listeners:\n", &listeners)
}

/// A SecurityPolicy for one listener of the Gateway.
fn on_listener(name: &str, asks: &str) -> String {
    policy("SecurityPolicy", name, asks)
        .replace("namespace: shop", "namespace: infra")
        .replace("kind: HTTPRoute, name:", "kind: Gateway, name: edge, sectionName:")
}

#[tokio::test]
async fn a_merged_policy_asks_at_each_listener_what_is_asked_there() {
    let asked = |more: &str| format!("  extAuth: {{http: {{backendRefs: [{{name: stock, port: 80}}]{more}}}}}");
    let documents = [
        on_listener("a", &asked(", path: /status/200")),
        on_listener("b", &asked(", path: /status/403")),
        http_route("both", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
        policy("SecurityPolicy", "both", &format!("  mergeType: StrategicMerge\n{}", asked(""))),
        service("infra", "stock", &[("127.0.0.1", 1)]),
    ];
    let documents = documents.each_ref().map(String::as_str);
    let serving = Serving::with_gateway(&two_listeners(), &documents).await;
    serving.ask(&get("a.example.com/")).await;
    statuses(&serving, &[(get("b.example.com/"), 403)]).await;
}

#[tokio::test]
async fn a_path_is_denied_whatever_bytes_its_query_has() {
    let rules = "  authorization:
    defaultAction: Allow
    rules: [{action: Deny, principal: {clientCIDRs: [0.0.0.0/0]}, operation: {path: {type: PathPrefix, value: /admin}}}]";
    let serving = Serving::start(&[&guarded("a", rules)]).await;
    serving.ask(&get("a.example.com/")).await;
    // No client library sends this: the preface of HTTP/2, empty settings, and the headers of one GET.
    let sent = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0\
                 \0\0\x1b\x01\x05\0\0\0\x01\x82\x86\x04\x08/admin?\xff\x01\x0da.example.com";
    let mut stream = TcpStream::connect(("127.0.0.1", serving.port)).await.unwrap();
    stream.write_all(sent).await.unwrap();
    let mut answer: Vec<u8> = Vec::new();
    while !String::from_utf8_lossy(&answer).contains("RBAC: access denied") {
        let read = tokio::time::timeout(PATIENCE, stream.read_buf(&mut answer)).await;
        assert!(matches!(read, Ok(Ok(1..))), "not denied: {}", String::from_utf8_lossy(&answer));
    }
}

/// Tokens of this issuer are asked for.
fn tokens_of(issuer: &str) -> String {
    format!(
        "  jwt: {{providers: [{{name: issuer, issuer: '{issuer}', localJWKS: {{type: Inline, inline: '{KEYS}'}}}}]}}"
    )
}

/// A login at an issuer that needn't be asked for its endpoints.
fn login_at(issuer: &str) -> String {
    format!(
        "  oidc:
    clientID: shop
    clientSecret: {{name: client}}
    provider: {{issuer: '{issuer}', authorizationEndpoint: '{issuer}/auth', tokenEndpoint: '{issuer}/token'}}"
    )
}

#[tokio::test]
async fn listeners_of_one_port_have_their_own_issuers_of_one_name() {
    let a = guarded("a", &tokens_of("https://other.example.com"));
    let b = guarded("b", &tokens_of("https://issuer.example.com"));
    let serving = Serving::with_gateway(&two_listeners(), &[&a, &b]).await;
    let (a, b) = ("a.example.com/", "b.example.com/");
    statuses(&serving, &[(get(a), 401), (bearer(a, ANN), 401), (get(b), 401), (bearer(b, ANN), 200)]).await;
}

#[tokio::test]
async fn a_login_is_merged_with_tokens_and_rules_of_a_gateway_and_of_a_set() {
    let above = tokens_of("https://issuer.example.com")
        + "
  authorization: {rules: [{action: Allow, principal: {jwt: {provider: issuer, claims: [{name: team, values: [shop]}]}}}]}";
    let own = login_at("https://[::1]:1") + "\n    passThroughAuthHeader: true\n  mergeType: StrategicMerge";
    let serving = Serving::with_gateway(&two_listeners(), &[LOGIN_SECRETS]).await;
    let set = format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {{name: more, namespace: shop}}
spec:
  parentRef: {{name: edge, namespace: infra}}
  listeners: [{{name: web, protocol: HTTP, port: {}, hostname: set.example.com}}]",
        serving.port
    );
    let documents = [
        set,
        on_listener("a", &above),
        policy("SecurityPolicy", "more", &above).replace("HTTPRoute", "ListenerSet"),
        guarded("a", &own),
        guarded("set", &own).replace("name: edge, namespace: infra", "kind: ListenerSet, name: more"),
    ];
    serving.agent.write("guards.yaml", &documents.each_ref().map(String::as_str));
    for url in ["a.example.com/", "set.example.com/"] {
        let asks = [(get(url), 302), (bearer(url, "x"), 401), (bearer(url, BOB), 403), (bearer(url, ANN), 200)];
        statuses(&serving, &asks).await;
    }
    assert_eq!(serving.rejections(), Vec::<String>::new());
}

#[tokio::test]
async fn guards_send_people_elsewhere_beside_answers_that_are_replaced() {
    let asked = |status: u16| {
        format!("  extAuth: {{http: {{backendRefs: [{{name: stock, port: 80}}], path: /status/{status}}}}}")
    };
    let replaced = "  responseOverride:
  - {match: {statusCodes: [{type: Value, value: 403}]}, response: {body: {type: Inline, inline: sorry}}}";
    let documents = [
        LOGIN_SECRETS.to_owned(),
        on_listener("http", replaced).replace("SecurityPolicy", "BackendTrafficPolicy"),
        guarded("away", &asked(302)),
        guarded("shut", &asked(403)),
        guarded("login", &login_at("https://[::1]:1")),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    serving.until(&get("shut.example.com/"), |answer| answer.status == 403 && answer.body == "sorry").await;
    statuses(&serving, &[(get("away.example.com/"), 302), (get("login.example.com/"), 302)]).await;
}

#[tokio::test]
async fn keys_behind_tls_count_where_their_authority_is_named() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let server = ours.certificate("login.example.com").server_config(None);
    let (address, accepting) = in_front_of(provider(LOOPBACK).await.0, server).await;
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
        let guard = guarded(name, &format!("  jwt: {{providers: [{{name: issuer, remoteJWKS: {keys}}}]}}"));
        let login = service("shop", name, &[("127.0.0.1", address.port())]);
        [trusted, guard, login, config_map("shop", name, authority)].join("\n---\n")
    });
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    statuses(&serving, &[(bearer("ours.example.com/", ANN), 200), (bearer("theirs.example.com/", ANN), 401)]).await;
    assert_eq!(serving.rejections(), Vec::<String>::new());
}

#[tokio::test]
async fn the_backend_gets_our_credential_in_place_of_the_clients() {
    let filter = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: ours, namespace: shop}
spec: {credentialInjection: {overwrite: true, credential: {valueRef: {name: ours}}}}";
    let rules = "  rules:
  - filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: ours}}]
    backendRefs: [{name: cart, port: 80}]";
    let (ours, route) = (secret("ours", "credential: Bearer ours"), http_route("checkout", rules));
    let serving = Serving::start(&[filter, &ours, &route]).await;
    let answer = serving.ask(&bearer("shop.example.com/", "theirs")).await;
    assert_eq!(answer.seen_header("authorization").as_deref(), Some("Bearer ours"));
}

#[tokio::test]
async fn a_login_at_one_provider_is_none_at_another() {
    let (provider, _) = provider(LOOPBACK).await;
    let own = login_at(&format!("http://127.0.0.1:{provider}")) + "\n    cookieDomain: other.example.com";
    let (own, other) = (guarded("own", &own), guarded("other", &login_at("http://127.0.0.1:1")));
    let serving = Serving::start(&[LOGIN_SECRETS, &own, &other]).await;
    let sent_there = serving.ask(&get("own.example.com/")).await;
    let location = sent_there.header("location").unwrap();
    let state = location.split(['?', '&']).find_map(|part| part.strip_prefix("state=")).unwrap();
    let back = get(&format!("own.example.com/oauth2/callback?code=c&state={state}"));
    let session = cookies(&serving.ask(&back.header("cookie", &cookies(&sent_there))).await);
    let (own, other) = (cookie_suffix(&sent_there), cookie_suffix(&serving.ask(&get("other.example.com/")).await));
    assert_ne!(own, other, "policies from files must not share cookie names");
    let stranger =
        get("other.example.com/").header("cookie", &session.replace(&own, &other)).of(serving.port).await.unwrap();
    assert!(matches!(stranger.status, 302 | 401), "{stranger:?}");
    statuses(&serving, &[(get("own.example.com/").header("cookie", &session), 200)]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifty_proxies_in_a_row_get_the_cluster_of_keys_before_the_listener_that_names_it() {
    let program = envoy::binary();
    let keys = "{uri: 'http://login.shop/keys', backendRefs: [{name: login, port: 80}]}";
    let guard = guarded("token", &format!("  jwt: {{providers: [{{name: issuer, remoteJWKS: {keys}}}]}}"));
    let login = service("shop", "login", &[("127.0.0.1", provider(LOOPBACK).await.0)]);
    let mut serving = Serving::start(&[&guard, &login]).await;
    let ask = bearer("token.example.com/", ANN);
    for _ in 0..50 {
        serving.ask(&ask).await;
        assert!(!serving.envoy.log().contains("rejected"), "{}", serving.envoy.log());
        drop(serving.envoy);
        wait::until("the proxy to be gone", async || ask.of(serving.port).await.map_or(Ok(()), Err)).await;
        serving.envoy = Envoy::start(&program, "infra/edge", serving.agent.xds());
    }
}

#[tokio::test]
async fn a_dynamic_resolver_never_leads_into_the_proxy_itself() {
    let anywhere = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: anywhere, namespace: shop}
spec: {type: DynamicResolver}";
    let rules = "  rules:
  - {matches: [{path: {value: /cart}}], backendRefs: [{name: cart, port: 80}]}
  - backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: anywhere}]";
    let serving = Serving::start(&[anywhere, &http_route("out", rules)]).await;
    serving.ask(&get("shop.example.com/cart")).await;
    for host in ["localhost", "LOCALHOST", "127.0.0.1", "127.0.0.2", "0.0.0.0", "[::ffff:127.0.0.1]"] {
        let answer = get(&format!("{host}:{}/", serving.stock.port)).of(serving.port).await.unwrap();
        assert!(matches!(answer.status, 403 | 503), "{host}: {answer:?}");
    }
    assert_eq!((serving.stock.served(), serving.rejections()), (0, Vec::new()));
}

/// What the names of a policy's cookies end with, from its redirect to the provider.
fn cookie_suffix(sent_there: &gateway_tests::client::Answer) -> String {
    let cookies = cookies(sent_there);
    cookies.split("OauthNonce-").nth(1).and_then(|rest| rest.split(['=', '.']).next()).expect("a nonce").to_owned()
}

#[tokio::test]
async fn a_denied_address_is_not_sent_to_log_in() {
    let rules =
        "\n  authorization: {defaultAction: Allow, rules: [{action: Deny, principal: {clientCIDRs: [127.0.0.5/32]}}]}";
    let serving = Serving::start(&[LOGIN_SECRETS, &guarded("page", &(login_at("https://[::1]:1") + rules))]).await;
    let sent_there = serving.ask(&get("page.example.com/")).await;
    let set: Vec<_> = sent_there.headers.iter().filter(|(name, _)| name == "set-cookie").collect();
    assert!(!set.is_empty() && set.iter().all(|(_, it)| it.contains("path=/oauth2/callback")), "{sent_there:?}");
    let address = gateway_tests::client::loopback(serving.port);
    let mut denied = gateway_tests::client::Connection::open_from([127, 0, 0, 5].into(), address).await.unwrap();
    assert_eq!(denied.send(&get("page.example.com/")).await.unwrap().status, 403);
}
