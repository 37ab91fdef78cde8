//! Backend priorities, gRPC-JSON transcoding, the host of mirrored requests, and Backends that name a Service.

use gateway_tests::client::get;
use gateway_tests::grpc::GrpcServices;
use gateway_tests::manifests::{filter_ref, http_route, route_filter, service};
use gateway_tests::ports;
use gateway_tests::proto_descriptors::{BODY, GET, POST, authorization, config_map};
use gateway_tests::wait;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use crate::{GatewayFixture, policy};

/// The HTTPRoute `name` for the host `name`, with one rule.
fn route(name: &str, filters: &str, backends: &str) -> String {
    http_route(
        name,
        &format!("  hostnames: [{name}]\n  rules: [{{filters: [{filters}], backendRefs: [{backends}]}}]"),
    )
}

/// The Backend `name` for port 80 of `service`.
fn backend(name: &str, service: &str, more: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {{name: {name}, namespace: shop}}
spec: {{type: KubernetesService, kubernetesService: {{name: {service}, port: 80}}{more}}}"
    )
}

fn backend_ref(name: &str) -> String {
    format!("{{group: gateway.envoyproxy.io, kind: Backend, name: {name}}}")
}

#[tokio::test]
async fn requests_go_to_the_first_priority_that_has_healthy_endpoints() {
    let ranked = |refs: &[(&str, u32)]| {
        let one = |(name, rank): &(&str, u32)| {
            format!(
                "{{name: {name}, port: 80, filters: [{}]}}",
                filter_ref(&format!("p{rank}"))
            )
        };
        refs.iter().map(one).collect::<Vec<_>>().join(", ")
    };
    let cart = "{name: cart, port: 80}";
    let preferred = backend_ref("spare").replace('}', &format!(", filters: [{}]}}", filter_ref("p0")));
    let mut documents = vec![
        service("shop", "idle", &[]),
        service("shop", "dead", &[("127.0.0.1", ports::CLOSED)]),
        backend("spare", "stock", ", fallback: true"),
        backend("asleep", "idle", ", fallback: true"),
        backend("fast", "stock", ", appProtocols: [gateway.envoyproxy.io/h2c]"),
        route("healthy", "", &ranked(&[("stock", 5), ("cart", 0)])),
        route("empty", "", &ranked(&[("idle", 0), ("cart", 128), ("stock", 5)])),
        route("standby", "", &ranked(&[("cart", 0), ("idle", 5)])),
        route("failing", "", &ranked(&[("dead", 0), ("cart", 128), ("stock", 5)])),
        policy(
            "BackendTrafficPolicy",
            "failing",
            "  healthCheck: {active: {type: TCP, timeout: 30s, tcp: {}}}",
        ),
        route(
            "fallback",
            "",
            &format!("{cart}, {}, {}", backend_ref("spare"), backend_ref("asleep")),
        ),
        route("overridden", "", &format!("{preferred}, {}", ranked(&[("cart", 1)]))),
        route("fast", "", &backend_ref("fast")),
    ];
    documents.extend([0, 1, 5, 128].map(|rank| route_filter(&format!("p{rank}"), &format!("backendPriority: {rank}"))));
    let fixture = GatewayFixture::start(&documents.iter().map(String::as_str).collect::<Vec<_>>()).await;
    for (host, wanted) in [
        ("healthy", "cart"),
        ("empty", "stock"),
        ("standby", "cart"),
        ("failing", "stock"),
        ("fallback", "cart"),
        ("overridden", "stock"),
    ] {
        let request = get(&format!("{host}/"));
        fixture
            .wait_for_response(&request, |response| response.backend() == wanted)
            .await;
        for _ in 0..12 {
            assert_eq!(request.send(fixture.port).await.unwrap().backend(), wanted, "{host}");
        }
    }
    let response = fixture.wait_for_success(&get("fast/")).await;
    assert_eq!(
        (response.backend().as_str(), response.echoed("http2")),
        ("stock", json!(true))
    );
    // The Backend follows the endpoints of its Service.
    fixture.agent.write(
        "late.yaml",
        &[
            &service("shop", "late", &[]),
            &backend("late", "late", ""),
            &route("late", "", &backend_ref("late")),
        ],
    );
    fixture
        .wait_for_response(&get("late/"), |response| response.status == 503)
        .await;
    let late = service("shop", "late", &[("127.0.0.1", fixture.cart.port)]);
    fixture.agent.write(
        "late.yaml",
        &[
            &late,
            &backend("late", "late", ""),
            &route("late", "", &backend_ref("late")),
        ],
    );
    fixture
        .wait_for_response(&get("late/"), |response| response.backend() == "cart")
        .await;
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn grpc_json_transcoder_converts_json_requests_to_grpc_calls() {
    let calls = GrpcServices::start().await;
    let transcoder = |name: &str, map: &str, more: &str| {
        let source = format!("protoDescriptor: {{valueRef: {{group: '', kind: ConfigMap, name: {map}}}}}");
        let filter = route_filter(name, &format!("grpcJSONTranscoder: {{{source}{more}}}"));
        format!(
            "{filter}---{}",
            route(name, &filter_ref(name), "{name: calls, port: 80}")
        )
    };
    let options = ", ignoreUnknownQueryParameters: true, convertGRPCStatus: true, \
                   printOptions: {addWhitespace: true, alwaysPrintPrimitiveFields: true, preserveProtoFieldNames: true}";
    let documents = [
        service("shop", "calls", &[("127.0.0.1", calls.port)]),
        config_map(
            "get",
            "binaryData",
            "api.pb",
            &authorization(&[(GET, "/v1/check/{note}")], &[]),
        ),
        config_map(
            "post",
            "data",
            "proto-descriptor",
            &authorization(&[(POST, "/v1/check"), (BODY, "*")], &[]),
        ),
        config_map(
            "bad",
            "binaryData",
            "api.pb",
            &authorization(&[(GET, "/v1/{note")], &[]),
        ),
        transcoder("plain", "get", ""),
        transcoder("options", "get", options),
        transcoder("post", "post", ""),
        transcoder("bad", "bad", ""),
        // It matches the gRPC path, and must not get the converted request.
        http_route(
            "other",
            "  hostnames: [plain]
  rules: [{matches: [{path: {value: /envoy.service.auth.v3.Authorization}}], backendRefs: [{name: cart, port: 80}]}]",
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    let denied = json!({"body": "who are you?"});
    let response = fixture.wait_for_success(&get("plain/v1/check/a")).await;
    assert_eq!(
        (response.echoed("deniedResponse"), response.echoed("unset")),
        (denied.clone(), json!(null)),
        "{response:?}"
    );
    assert_eq!(fixture.cart.request_count(), 0);
    let response = fixture.wait_for_success(&get("options/v1/check/a?unknown=1")).await;
    assert_eq!(
        (response.echoed("denied_response"), response.echoed("unset")),
        (denied, json!("")),
        "{response:?}"
    );
    assert!(response.body.contains('\n'), "{response:?}");
    let not_json = get("post/v1/check").method("POST").body(3);
    assert_eq!(not_json.send(fixture.port).await.unwrap().status, 400);
    assert_eq!(get("bad/v1/a").send(fixture.port).await.unwrap().status, 500);
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn mirror_hostname_applies_only_to_mirrored_requests() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let (sender, mut copies) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n")
                && let Ok(byte) = stream.read_u8().await
            {
                head.push(byte);
            }
            drop(sender.send(String::from_utf8_lossy(&head).into_owned()));
            drop(
                stream
                    .write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
                    .await,
            );
        }
    });
    let mirror = "{type: RequestMirror, requestMirror: {backendRef: {name: copies, port: 80}}}";
    let documents = [
        service("shop", "copies", &[("127.0.0.1", port)]),
        route_filter(
            "literal",
            "requestMirror: {hostname: {type: Literal, literal: copy.example.com}}",
        ),
        route_filter("backend", "requestMirror: {hostname: {type: Backend}}"),
        route(
            "literal",
            &format!("{}, {mirror}", filter_ref("literal")),
            "{name: cart, port: 80}",
        ),
        route(
            "backend",
            &format!("{mirror}, {}", filter_ref("backend")),
            "{name: cart, port: 80}",
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    for (host, wanted) in [
        ("literal", "copy.example.com"),
        ("backend", "copies.shop.svc.cluster.local"),
    ] {
        let request = get(&format!("{host}/{host}"));
        let copy = wait::until("a copy", async || {
            assert_eq!(
                fixture.wait_for_success(&request).await.seen_header("host").as_deref(),
                Some(host)
            );
            let mut arrived = std::iter::from_fn(|| copies.try_recv().ok());
            arrived
                .find(|head| head.starts_with(&format!("GET /{host} ")))
                .ok_or("none yet")
        })
        .await;
        assert!(copy.contains(&format!("\r\nhost: {wanted}\r\n")), "{copy}");
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn header_and_match_filters_after_a_direct_response_apply_to_it() {
    let header = "{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: x-page, value: static}]}}";
    let cors = "{type: CORS, cors: {allowOrigins: ['https://app.example.com']}}";
    let mirror = "{type: RequestMirror, requestMirror: {backendRef: {name: cart, port: 80}}}";
    let after = |name: &str, filter: &str| route(name, &format!("{}, {filter}", filter_ref("page")), "");
    let documents = [
        route_filter("page", "directResponse: {statusCode: 203}"),
        route_filter("other", "directResponse: {statusCode: 204}"),
        route_filter("members", "matches: [{cookies: [{name: member, value: 'yes'}]}]"),
        after("header", header),
        route("cors", &format!("{cors}, {}", filter_ref("page")), ""),
        after("mirror", mirror),
        after("second", &filter_ref("other")),
        after("members", &filter_ref("members")),
        after("missing", &filter_ref("gone")),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    assert_eq!(
        fixture.wait_for_success(&get("header/")).await.header("x-page"),
        Some("static")
    );
    // Envoy skips CORS where it responds itself, in any order of the filters.
    let preflight = get("cors/")
        .method("OPTIONS")
        .header("access-control-request-method", "GET");
    for request in [get("cors/"), preflight] {
        let response = fixture
            .wait_for_success(&request.header("origin", "https://app.example.com"))
            .await;
        assert_eq!(
            (response.status, response.header("access-control-allow-origin")),
            (203, None)
        );
    }
    for (request, status) in [
        (get("mirror/"), 203),
        (get("second/"), 203),
        (get("members/").header("cookie", "member=yes"), 203),
        (get("members/"), 404),
        (get("missing/"), 500),
    ] {
        assert_eq!(request.send(fixture.port).await.unwrap().status, status, "{request:?}");
    }
    let unresolved = "parents: [{conditions: [{type: Accepted}, {type: ResolvedRefs, status: 'False'}]}]";
    fixture
        .agent
        .expect_status("HTTPRoute", "shop/missing", unresolved)
        .await;
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn transcoded_response_is_compressed_like_any_other() {
    let calls = GrpcServices::start().await;
    let source = "protoDescriptor: {valueRef: {group: '', kind: ConfigMap, name: get}}";
    let gzip = "  compressor: [{type: Gzip, gzip: {}}]";
    let documents = [
        service("shop", "calls", &[("127.0.0.1", calls.port)]),
        config_map(
            "get",
            "binaryData",
            "api.pb",
            &authorization(&[(GET, "/v1/check/{note}")], &[]),
        ),
        route_filter("json", &format!("grpcJSONTranscoder: {{{source}}}")),
        route("json", &filter_ref("json"), "{name: calls, port: 80}"),
        route("plain", "", "{name: cart, port: 80}"),
        policy("BackendTrafficPolicy", "json", gzip),
        policy("BackendTrafficPolicy", "plain", gzip),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    for url in ["json/v1/check/a", "plain/"] {
        let response = fixture
            .wait_for_success(&get(url).header("accept-encoding", "gzip"))
            .await;
        let headers = [response.header("content-type"), response.header("content-encoding")];
        assert_eq!(headers, [Some("application/json"), Some("gzip")], "{url}");
        assert_eq!(
            fixture.wait_for_success(&get(url)).await.header("content-encoding"),
            None,
            "{url}"
        );
    }
}

#[tokio::test]
async fn broken_rule_takes_only_the_requests_that_its_filters_match() {
    let beta = filter_ref("beta");
    let gamma = filter_ref("gamma");
    let gone = filter_ref("gone");
    let rules = [
        ("before", format!("filters: [{gone}, {beta}]")),
        ("after", format!("filters: [{beta}, {gone}]")),
        ("secret", format!("filters: [{}, {beta}]", filter_ref("secret"))),
        ("twice", format!("filters: [{gamma}, {beta}]")),
        (
            "unknown",
            format!("filters: [{beta}], filter: {{type: ExternalAuth, externalAuth: {{}}}}"),
        ),
    ];
    let mut documents = vec![
        route_filter("beta", "matches: [{cookies: [{name: beta, value: '1'}]}]"),
        route_filter("gamma", "matches: [{cookies: [{name: gamma, value: '1'}]}]"),
        route_filter("secret", "credentialInjection: {credential: {valueRef: {name: gone}}}"),
    ];
    let to_cart = "backendRefs: [{name: cart, port: 80}]";
    for (name, rule) in &rules {
        documents.push(http_route(
            name,
            &format!("  hostnames: [{name}]\n  rules: [{{{rule}, {to_cart}}}, {{{to_cart}}}]"),
        ));
    }
    // The only rule of a GRPCRoute keeps its requests too, instead of leaving them to the route for all hosts.
    documents.push(route("grpc", &filter_ref("secret"), "{name: cart, port: 80}").replacen(
        "HTTPRoute",
        "GRPCRoute",
        1,
    ));
    documents.push(http_route("others", &format!("  rules: [{{{to_cart}}}]")));
    let fixture = GatewayFixture::start(&documents.iter().map(String::as_str).collect::<Vec<_>>()).await;
    fixture.wait_for_success(&get("any/")).await;
    for (name, _) in rules {
        let request = get(&format!("{name}/"));
        assert_eq!(request.send(fixture.port).await.unwrap().status, 200, "{name}");
        assert_eq!(
            request
                .header("cookie", "beta=1")
                .send(fixture.port)
                .await
                .unwrap()
                .status,
            500,
            "{name}"
        );
    }
    assert_eq!(get("grpc/").send(fixture.port).await.unwrap().status, 500);
}

#[tokio::test]
async fn injected_credential_loses_its_final_line_break_and_one_inside_closes_the_rule() {
    let credential = |name: &str, value: &str| {
        let filter = route_filter(
            name,
            &format!("credentialInjection: {{credential: {{valueRef: {{name: {name}}}}}}}"),
        );
        format!(
            "{filter}---\napiVersion: v1\nkind: Secret\nmetadata: {{name: {name}, namespace: shop}}\n\
             stringData: {{credential: {value:?}}}"
        )
    };
    let documents = [
        credential("end", "Bearer abc\r\n"),
        credential("inside", "Bearer abc\ndef"),
        route("rule", &filter_ref("end"), "{name: cart, port: 80}"),
        route(
            "backend",
            "",
            &format!("{{name: cart, port: 80, filters: [{}]}}", filter_ref("end")),
        ),
        route("inside", &filter_ref("inside"), "{name: cart, port: 80}"),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    for url in ["rule/", "backend/"] {
        let response = fixture.wait_for_success(&get(url)).await;
        assert_eq!(
            response.seen_header("authorization").as_deref(),
            Some("Bearer abc"),
            "{url}"
        );
    }
    assert_eq!(get("inside/").send(fixture.port).await.unwrap().status, 500);
    let status = fixture.agent.status("HTTPRoute", "shop/inside").to_string();
    assert!(
        status.contains("contains a line break") && !status.contains("Bearer"),
        "{status}"
    );
}

#[tokio::test]
async fn session_cookie_with_a_path_outside_the_match_is_set_and_honored() {
    let rule = "{matches: [{path: {value: /internal/shop}}], sessionPersistence: {cookie: {name: s, path: /shop}}, \
                backendRefs: [{name: cart, port: 80}, {name: stock, port: 80}]}";
    let fixture = GatewayFixture::with_route(&format!("  rules: [{rule}]")).await;
    let first = fixture.wait_for_success(&get("shop/internal/shop")).await;
    let (cookie, attributes) = first.header("set-cookie").unwrap().split_once("; ").unwrap();
    assert_eq!(attributes, "Path=/shop; HttpOnly");
    for _ in 0..20 {
        let response = get("shop/internal/shop")
            .header("cookie", cookie)
            .send(fixture.port)
            .await
            .unwrap();
        assert_eq!(response.backend(), first.backend());
    }
}
