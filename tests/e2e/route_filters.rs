//! Backend priorities, gRPC-JSON transcoding, the host of mirrored requests, and Backends that name a Service.

use gateway_tests::client::get;
use gateway_tests::envoy::free_port;
use gateway_tests::grpc::GrpcServices;
use gateway_tests::manifests::{filter_ref, http_route, route_filter, service};
use gateway_tests::proto_descriptors::{BODY, GET, POST, authorization, config_map};
use gateway_tests::wait;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use crate::{Serving, policy};

/// The HTTPRoute `name` for the host `name`, with one rule.
fn route(name: &str, filters: &str, backends: &str) -> String {
    http_route(name, &format!("  hostnames: [{name}]\n  rules: [{{filters: [{filters}], backendRefs: [{backends}]}}]"))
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
            format!("{{name: {name}, port: 80, filters: [{}]}}", filter_ref(&format!("p{rank}")))
        };
        refs.iter().map(one).collect::<Vec<_>>().join(", ")
    };
    let cart = "{name: cart, port: 80}";
    let preferred = backend_ref("spare").replace('}', &format!(", filters: [{}]}}", filter_ref("p0")));
    let mut documents = vec![
        service("shop", "idle", &[]),
        service("shop", "dead", &[("127.0.0.1", free_port())]),
        backend("spare", "stock", ", fallback: true"),
        backend("asleep", "idle", ", fallback: true"),
        backend("fast", "stock", ", appProtocols: [gateway.envoyproxy.io/h2c]"),
        route("healthy", "", &ranked(&[("stock", 5), ("cart", 0)])),
        route("empty", "", &ranked(&[("idle", 0), ("cart", 128), ("stock", 5)])),
        route("standby", "", &ranked(&[("cart", 0), ("idle", 5)])),
        route("failing", "", &ranked(&[("dead", 0), ("cart", 128), ("stock", 5)])),
        policy("BackendTrafficPolicy", "failing", "  healthCheck: {active: {type: TCP, tcp: {}}}"),
        route("fallback", "", &format!("{cart}, {}, {}", backend_ref("spare"), backend_ref("asleep"))),
        route("overridden", "", &format!("{preferred}, {}", ranked(&[("cart", 1)]))),
        route("fast", "", &backend_ref("fast")),
    ];
    documents.extend([0, 1, 5, 128].map(|rank| route_filter(&format!("p{rank}"), &format!("backendPriority: {rank}"))));
    let serving = Serving::start(&documents.iter().map(String::as_str).collect::<Vec<_>>()).await;
    for (host, wanted) in [
        ("healthy", "cart"),
        ("empty", "stock"),
        ("standby", "cart"),
        ("failing", "stock"),
        ("fallback", "cart"),
        ("overridden", "stock"),
    ] {
        let ask = get(&format!("{host}/"));
        serving.until(&ask, |answer| answer.backend() == wanted).await;
        for _ in 0..12 {
            assert_eq!(ask.of(serving.port).await.unwrap().backend(), wanted, "{host}");
        }
    }
    let answer = serving.ask(&get("fast/")).await;
    assert_eq!((answer.backend().as_str(), answer.asked("http2")), ("stock", json!(true)));
    // The Backend follows the endpoints of its Service.
    serving.agent.write(
        "late.yaml",
        &[&service("shop", "late", &[]), &backend("late", "late", ""), &route("late", "", &backend_ref("late"))],
    );
    serving.until(&get("late/"), |answer| answer.status == 503).await;
    let late = service("shop", "late", &[("127.0.0.1", serving.cart.port)]);
    serving.agent.write("late.yaml", &[&late, &backend("late", "late", ""), &route("late", "", &backend_ref("late"))]);
    serving.until(&get("late/"), |answer| answer.backend() == "cart").await;
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}

#[tokio::test]
async fn json_requests_become_grpc_calls() {
    let calls = GrpcServices::start().await;
    let transcoder = |name: &str, map: &str, more: &str| {
        let source = format!("protoDescriptor: {{valueRef: {{group: '', kind: ConfigMap, name: {map}}}}}");
        let filter = route_filter(name, &format!("grpcJSONTranscoder: {{{source}{more}}}"));
        format!("{filter}---{}", route(name, &filter_ref(name), "{name: calls, port: 80}"))
    };
    let options = ", ignoreUnknownQueryParameters: true, convertGRPCStatus: true, \
                   printOptions: {addWhitespace: true, alwaysPrintPrimitiveFields: true, preserveProtoFieldNames: true}";
    let documents = [
        service("shop", "calls", &[("127.0.0.1", calls.port)]),
        config_map("get", "binaryData", "api.pb", &authorization(&[(GET, "/v1/check/{note}")], &[])),
        config_map("post", "data", "proto-descriptor", &authorization(&[(POST, "/v1/check"), (BODY, "*")], &[])),
        config_map("bad", "binaryData", "api.pb", &authorization(&[(GET, "/v1/{note")], &[])),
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
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    let denied = json!({"body": "who are you?"});
    let answer = serving.ask(&get("plain/v1/check/a")).await;
    assert_eq!((answer.asked("deniedResponse"), answer.asked("unset")), (denied.clone(), json!(null)), "{answer:?}");
    assert_eq!(serving.cart.served(), 0);
    let answer = serving.ask(&get("options/v1/check/a?unknown=1")).await;
    assert_eq!((answer.asked("denied_response"), answer.asked("unset")), (denied, json!("")), "{answer:?}");
    assert!(answer.body.contains('\n'), "{answer:?}");
    let not_json = get("post/v1/check").method("POST").body(3);
    assert_eq!(not_json.of(serving.port).await.unwrap().status, 400);
    assert_eq!(get("bad/v1/a").of(serving.port).await.unwrap().status, 500);
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}

#[tokio::test]
async fn only_mirrored_requests_get_the_host_of_the_filter() {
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
            drop(stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n").await);
        }
    });
    let mirror = "{type: RequestMirror, requestMirror: {backendRef: {name: copies, port: 80}}}";
    let documents = [
        service("shop", "copies", &[("127.0.0.1", port)]),
        route_filter("literal", "requestMirror: {hostname: {type: Literal, literal: copy.example.com}}"),
        route_filter("backend", "requestMirror: {hostname: {type: Backend}}"),
        route("literal", &format!("{}, {mirror}", filter_ref("literal")), "{name: cart, port: 80}"),
        route("backend", &format!("{mirror}, {}", filter_ref("backend")), "{name: cart, port: 80}"),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    for (host, wanted) in [("literal", "copy.example.com"), ("backend", "copies.shop.svc.cluster.local")] {
        let ask = get(&format!("{host}/{host}"));
        let copy = wait::until("a copy", async || {
            assert_eq!(serving.ask(&ask).await.seen_header("host").as_deref(), Some(host));
            let mut arrived = std::iter::from_fn(|| copies.try_recv().ok());
            arrived.find(|head| head.starts_with(&format!("GET /{host} "))).ok_or("none yet")
        })
        .await;
        assert!(copy.contains(&format!("\r\nhost: {wanted}\r\n")), "{copy}");
    }
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}

#[tokio::test]
async fn filters_after_a_direct_response_apply_to_it() {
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
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    assert_eq!(serving.ask(&get("header/")).await.header("x-page"), Some("static"));
    // Envoy skips CORS where it responds itself, in any order of the filters.
    let preflight = get("cors/").method("OPTIONS").header("access-control-request-method", "GET");
    for ask in [get("cors/"), preflight] {
        let answer = serving.ask(&ask.header("origin", "https://app.example.com")).await;
        assert_eq!((answer.status, answer.header("access-control-allow-origin")), (203, None));
    }
    for (ask, status) in [
        (get("mirror/"), 203),
        (get("second/"), 203),
        (get("members/").header("cookie", "member=yes"), 203),
        (get("members/"), 404),
        (get("missing/"), 500),
    ] {
        assert_eq!(ask.of(serving.port).await.unwrap().status, status, "{ask:?}");
    }
    let unresolved = "parents: [{conditions: [{type: Accepted}, {type: ResolvedRefs, status: 'False'}]}]";
    serving.agent.expect_status("HTTPRoute", "shop/missing", unresolved).await;
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}
