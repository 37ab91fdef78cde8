//! HTTPRouteFilters and Backends that can't be used, or have no effect: what the status and `explain` say.

use gateway_ir::values::proto_descriptors::ProtoDescriptors;
use gateway_pipeline_tests::manifests::{GATEWAY, filter_ref, http_route, route_filter, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_pipeline_tests::proto_descriptors::{
    BODY, GET, POST, RESPONSE_BODY, SERVICE, authorization, config_map, field,
};

const CART: &str = "{name: cart, port: 80}";

fn route(name: &str, filters: &str, backends: &str) -> String {
    http_route(
        name,
        &format!("  hostnames: [{name}]\n  rules: [{{filters: [{filters}], backendRefs: [{backends}]}}]"),
    )
}

fn backend(name: &str, spec: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: Backend\nmetadata: {{name: {name}, namespace: shop}}\nspec: {{{spec}}}"
    )
}

fn backend_ref(name: &str) -> String {
    format!("{{group: gateway.envoyproxy.io, kind: Backend, name: {name}}}")
}

fn cart_with(filters: &str) -> String {
    format!("{{name: cart, port: 80, filters: [{filters}]}}")
}

fn pipeline(configuration: &str, documents: &[String]) -> Pipeline {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let all: Vec<&str> = [GATEWAY, &cart]
        .into_iter()
        .chain(documents.iter().map(String::as_str))
        .collect();
    let pipeline = Pipeline::with_config(configuration, &all);
    pipeline.proxy("infra/edge");
    pipeline
}

#[test]
fn descriptor_sets_that_envoy_rejects_are_refused() {
    let check = |set: &[u8], wanted: &[String]| {
        let descriptors = ProtoDescriptors::read(set)?;
        let services = descriptors.services(wanted)?;
        descriptors.check_http_rules(&services)?;
        descriptors.check_status_conversion().map(|()| services)
    };
    let good = |more: &[u8]| authorization(&[(POST, "/a"), (BODY, "note")], more);
    for wanted in [vec![], vec![SERVICE.to_owned(); 2]] {
        assert_eq!(check(&good(&[]), &wanted), Ok(vec![SERVICE.to_owned()]));
    }
    assert!(
        check(&good(&[]), &["shop.Cart".to_owned()])
            .unwrap_err()
            .contains(SERVICE)
    );
    let file = |name: &str, more: Vec<u8>| field(1, [field(1, name), more].concat());
    for (set, message) in [
        (b"syntax = \"proto3\";".to_vec(), "not a protobuf descriptor set"),
        (Vec::new(), "not a protobuf descriptor set"),
        (good(&field(3, "google/api/annotations.proto")), "--include_imports"),
        (good(&field(12, "editions")), "use proto2 or proto3"),
        (good(&field(4, field(1, "Denied"))), "the descriptor set is invalid"),
        (file("a.proto", Vec::new()), "defines no gRPC service"),
        (
            [good(&[]), file("a.proto", field(3, "authorization.proto"))].concat(),
            "in imported files",
        ),
        (
            [good(&[]), file("google/rpc/status.proto", Vec::new())].concat(),
            "which Envoy adds",
        ),
        (authorization(&[(GET, "/a/")], &[]), "invalid path template"),
        (authorization(&[(POST, "/a"), (BODY, "nothing")], &[]), "has no field"),
        (
            authorization(&[(POST, "/a"), (BODY, "note.inner")], &[]),
            "is not a message",
        ),
        (
            authorization(&[(GET, "/a"), (RESPONSE_BODY, "deniedResponse")], &[]),
            "google.api.HttpBody",
        ),
    ] {
        let found = check(&set, &[]).unwrap_err();
        assert!(found.contains(message), "{message}: {found}");
    }
}

#[test]
fn a_rule_with_a_filter_or_backend_that_cannot_be_used_returns_500() {
    let transcoder = |name: &str, map: &str| {
        let source = format!("protoDescriptor: {{valueRef: {{group: '', kind: ConfigMap, name: {map}}}}}");
        route_filter(name, &format!("grpcJSONTranscoder: {{{source}}}"))
    };
    let of_service = |name: &str, port: u16, more: &str| {
        format!("type: KubernetesService, kubernetesService: {{name: {name}, port: {port}}}{more}")
    };
    let [first, second, json, lost, host, broken] =
        ["first", "second", "json", "lost", "host", "broken"].map(filter_ref);
    let rewrite = "{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /v1}}}";
    let mirror = format!(
        "{{type: RequestMirror, requestMirror: {{backendRef: {}}}}}",
        backend_ref("address")
    );
    let cases = [
        (
            first.clone(),
            CART.to_owned(),
            "only in the filters of an HTTPRoute's backendRef",
        ),
        (
            String::new(),
            cart_with(&format!("{first}, {second}")),
            "only one priority",
        ),
        (
            String::new(),
            cart_with(&json),
            "only in the filters of an HTTPRoute's rule",
        ),
        (format!("{json}, {lost}"), CART.to_owned(), "only one transcoder"),
        (lost, CART.to_owned(), "there is no ConfigMap shop/gone"),
        (
            format!("{rewrite}, {json}"),
            CART.to_owned(),
            "would rewrite the gRPC path",
        ),
        (json, backend_ref("sockets"), "UnsupportedProtocol"),
        (String::new(), cart_with(&host), "`requestMirror` of an HTTPRouteFilter"),
        (format!("{mirror}, {host}"), CART.to_owned(), "no single hostname"),
        (String::new(), cart_with(&broken), "is not a header name"),
        (
            String::new(),
            backend_ref("nowhere"),
            "Backend shop/nowhere: there is no Service shop/gone",
        ),
        (String::new(), backend_ref("closed"), "has no TCP port 81"),
    ];
    let mut documents = vec![
        route_filter("first", "backendPriority: 0"),
        route_filter("second", "backendPriority: 1"),
        route_filter("host", "requestMirror: {hostname: {type: Backend}}"),
        route_filter(
            "broken",
            r#"credentialInjection: {header: "a\nb", credential: {valueRef: {name: key}}}"#,
        ),
        config_map(
            "api",
            "binaryData",
            "proto-descriptor",
            &authorization(&[(GET, "/a")], &[]),
        ),
        transcoder("json", "api"),
        transcoder("lost", "gone"),
        backend("address", "endpoints: [{ip: {address: 192.0.2.1, port: 80}}]"),
        backend(
            "sockets",
            &of_service("cart", 80, ", appProtocols: [gateway.envoyproxy.io/ws]"),
        ),
        backend("nowhere", &of_service("gone", 80, "")),
        backend("closed", &of_service("cart", 81, "")),
    ];
    let routes = cases.iter().enumerate();
    documents.extend(routes.map(|(index, (filters, backends, _))| route(&format!("r{index}"), filters, backends)));
    let pipeline = pipeline("", &documents);
    let proxy = pipeline.proxy("infra/edge");
    for (index, (.., message)) in cases.iter().enumerate() {
        let status = pipeline.status("HTTPRoute", &format!("shop/r{index}")).to_string();
        assert!(status.contains(message), "{message}: {status}");
        let expected = match *message {
            "no single hostname" | "`requestMirror` of an HTTPRouteFilter" => {
                "{directResponse: null, route: {requestMirrorPolicies: null}}"
            }
            _ => "{directResponse: {status: 500}, route: null}",
        };
        proxy.expect_route(&format!("r{index}"), expected);
    }
}

#[test]
fn priorities_across_separate_clusters_are_reported() {
    let header = "{type: RequestHeaderModifier, requestHeaderModifier: {remove: [x-old]}}";
    let second = cart_with(&filter_ref("second"));
    let documents = [
        route_filter("second", "backendPriority: 1"),
        backend(
            "spare",
            "fallback: true, endpoints: [{fqdn: {hostname: spare.example.com, port: 80}}]",
        ),
        route("together", "", &format!("{CART}, {second}")),
        route("apart", "", &format!("{}, {second}", cart_with(header))),
        route("fallback", "", &format!("{CART}, {}", backend_ref("spare"))),
    ];
    for (configuration, wanted) in [("", [false, true, false]), ("behavior: v1.10", [false, true, true])] {
        let pipeline = pipeline(configuration, &documents);
        let statuses = ["shop/together", "shop/apart", "shop/fallback"].map(|name| pipeline.status("HTTPRoute", name));
        let reported = statuses
            .each_ref()
            .map(|status| status.to_string().contains("BackendPriorityIneffective"));
        assert_eq!(reported, wanted, "{statuses:#?}");
        let explained = pipeline.explain("HTTPRoute", "shop", "apart").to_string();
        assert!(
            explained.contains("EGX-2220") && explained.contains("a backendRef has filters"),
            "{explained}"
        );
    }
}

#[test]
fn a_backend_without_endpoints_is_a_finding() {
    let documents = [
        backend("used", ""),
        backend("unused", "type: Endpoints"),
        route("a", "", &backend_ref("used")),
    ];
    let pipeline = pipeline("", &documents);
    for (kind, name) in [("HTTPRoute", "a"), ("Backend", "used"), ("Backend", "unused")] {
        let explained = pipeline.explain(kind, "shop", name).to_string();
        assert!(explained.contains("the Backend has no endpoints"), "{explained}");
    }
}

#[test]
fn kubernetes_service_backend_uses_the_service_endpoints_with_its_tls() {
    let spec = "type: KubernetesService, kubernetesService: {name: cart, port: 80}, tls: {insecureSkipVerify: true}";
    let pipeline = pipeline("", &[backend("secure", spec), route("a", "", &backend_ref("secure"))]);
    let proxy = pipeline.proxy("infra/edge");
    assert_eq!(proxy.endpoints("httproute/shop/a/rule/0"), ["10.0.0.1:8080"]);
    assert!(
        proxy
            .cluster("httproute/shop/a/rule/0")
            .to_string()
            .contains("UpstreamTlsContext")
    );
    let explained = pipeline.explain("Service", "shop", "cart").to_string();
    assert!(
        explained.contains("shop/secure") && explained.contains("sent to 1 endpoint"),
        "{explained}"
    );
}
