//! The errors that `explain` distinguishes. Each test checks the first broken layer, the finding code, and that the
//! suggested fix works.

use gateway_plugin_input::exit::Exit;
use gateway_tests::oidc::{ANN_TOKEN, JWKS};
use serde_json::Value;

use crate::plugin::run_plugin_utf8;

/// Valid manifests.
const GOOD: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - name: http
    port: 80
    protocol: HTTP
    hostname: '*.example.com'
    allowedRoutes: {namespaces: {from: All}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs:
  - {name: edge, namespace: infra, sectionName: http, port: 80}
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: PathPrefix, value: /cart}}]
    backendRefs:
    - {name: cart, port: 8080}
---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec:
  clusterIP: 10.0.0.7
  ports: [{name: http, port: 8080, targetPort: 8080, protocol: TCP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 8080, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: Namespace
metadata: {name: infra, labels: {kubernetes.io/metadata.name: infra}}
";

/// Runs the plugin with `manifests` on stdin.
fn run(words: &[&str], manifests: &str) -> (Exit, String, String) {
    run_plugin_utf8(&[words, &["-f", "-"]].concat(), manifests.as_bytes())
}

/// `GOOD` with `pairs` replaced in turn; each has to be there.
fn with_replacements(manifests: &str, pairs: &[(&str, &str)]) -> String {
    pairs.iter().fold(manifests.to_owned(), |text, (from, to)| {
        assert!(text.contains(from), "{from:?} isn't in the manifests");
        text.replace(from, to)
    })
}

/// One configuration error, and the expected report.
struct BrokenCase {
    /// Replacements that break `GOOD`.
    broken: &'static [(&'static str, &'static str)],
    /// The first broken layer.
    layer: &'static str,
    /// The finding's code.
    code: &'static str,
    /// Text that the cause must contain.
    cause: &'static str,
    /// Text that the fix must contain.
    fix: &'static str,
    /// Replacements that apply a manual fix. If there are none, the test runs `--fix=apply`.
    fixed: &'static [(&'static str, &'static str)],
}

impl BrokenCase {
    /// Checks the report on `object`, before and after the fix.
    fn check_on(&self, object: &[&str]) {
        let broken = with_replacements(GOOD, self.broken);
        let mut words = vec!["explain"];
        words.extend(object);
        let (exit, text, err) = run(&words, &broken);
        assert_eq!(exit, Exit::Problem, "{text}{err}");
        words.extend(["-o", "json"]);
        let (_, json, _) = run(&words, &broken);
        let report: Value = serde_json::from_str(&json).unwrap();
        let layers = report.get("layers").and_then(Value::as_array).unwrap();
        let first = layers
            .iter()
            .find(|layer| layer.get("verdict").unwrap() == "no")
            .unwrap();
        assert_eq!(first.get("name").unwrap(), self.layer, "{text}");
        let finding = first
            .pointer("/findings/0")
            .unwrap_or_else(|| panic!("no finding\n{text}"));
        assert_eq!(finding.get("code").unwrap(), self.code, "{text}");
        let cause = finding.get("cause").and_then(Value::as_str).unwrap();
        assert!(
            cause.contains(self.cause),
            "cause {cause:?} lacks {:?}\n{text}",
            self.cause
        );
        let fix = finding.get("fix").unwrap().to_string().replace("\\\"", "\"");
        assert!(fix.contains(self.fix), "fix {fix} lacks {:?}\n{text}", self.fix);
        let later = layers.iter().skip_while(|layer| *layer != first).skip(1);
        assert!(
            later.clone().all(|layer| layer.get("verdict").unwrap() == "notReached"),
            "{text}"
        );

        words.truncate(words.len() - 2);
        let fixed = if self.fixed.is_empty() {
            let (exit, fixed, err) = run(&[words.as_slice(), &["--fix=apply"]].concat(), &broken);
            assert_eq!(exit, Exit::Success, "the fix can't be applied:\n{text}{err}");
            fixed
        } else {
            with_replacements(&broken, self.fixed)
        };
        let (exit, text, err) = run(&words, &fixed);
        assert_eq!(exit, Exit::Success, "the fix doesn't work:\n{text}{err}");
    }

    fn check(&self) {
        self.check_on(&["httproute/checkout", "-n", "shop"]);
    }
}

#[test]
fn explain_shows_every_layer_of_a_valid_route() {
    let (exit, text, err) = run(&["explain", "httproute/checkout", "-n", "shop"], GOOD);
    assert_eq!((exit, err.as_str()), (Exit::Success, ""), "{text}");
    let version = text
        .split("snapshot     ")
        .nth(1)
        .and_then(|rest| rest.get(..8))
        .unwrap()
        .to_owned();
    let want = "\
✓ HTTPRoute shop/checkout is valid, based on files only

HTTPRoute shop/checkout (stdin:18)
✓ attachment   infra/edge, listener http (80): shop.example.com
✓ IR           infra/edge: 1 route to 1 destination with 1 endpoint
    URL        http://shop.example.com/cart -> cart:8080
✓ snapshot     VERSION: route configuration infra/edge/http, cluster
               httproute/shop/checkout/rule/0
? delivery     unknown, because only files were read
? traffic      unknown, because only files were read
";
    assert_eq!(text.replace(&version, "VERSION"), want);
}

/// `manifests` with an annotation on the Route that suppresses `code`.
fn suppressing(code: &str, manifests: &str) -> String {
    let annotated = format!("{{name: checkout, annotations: {{explain.kubectl-gateway.io/suppress: {code}}},");
    with_replacements(manifests, &[("{name: checkout,", &annotated)])
}

#[test]
fn suppressed_warning_stays_visible_and_fails_no_command() {
    let warned = with_replacements(GOOD, &[("value: /cart", "value: '/cart/*'")]);
    let acknowledged = suppressing("EGX-2213", &warned);
    for command in ["explain", "status"] {
        let words = [command, "httproute/checkout", "-n", "shop", "--fail-on", "warning"];
        assert_eq!(run(&words, &warned).0, Exit::Problem);
        let (exit, text, _) = run(&words, &acknowledged);
        assert_eq!(exit, Exit::Success, "{text}");
        assert!(text.contains("EGX-2213 is acknowledged"), "{text}");
    }

    assert!(run(&["graph", "-A"], &warned).1.contains('‼'));
    assert!(!run(&["graph", "-A"], &acknowledged).1.contains('‼'));
    let (_, text, _) = run(&["analyze"], &acknowledged);
    assert!(text.contains("suppressed: 1 of EGX-2213"), "{text}");
}

#[test]
fn route_that_is_not_served_stays_broken_when_its_error_is_suppressed() {
    let broken = with_replacements(GOOD, &[("[shop.example.com]", "[shop.example.org]")]);
    let words = ["explain", "httproute/checkout", "-n", "shop"];
    let (exit, text, _) = run(&words, &suppressing("EGX-1203", &broken));
    assert_eq!(exit, Exit::Problem, "{text}");
    assert!(
        text.starts_with("✗ HTTPRoute shop/checkout is not attached: "),
        "{text}"
    );
}

#[test]
fn explain_reports_and_fixes_a_class_of_a_misspelled_controller() {
    BrokenCase {
        broken: &[("gatewayclass-controller}", "gatewayclass-controler}")],
        layer: "attachment",
        code: "EGX-1104",
        cause: "looks like a misspelling of",
        fix: "spec.controllerName: gateway.envoyproxy.io/gatewayclass-controller",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_missing_gateway_class() {
    BrokenCase {
        broken: &[("gatewayClassName: eg", "gatewayClassName: nginx")],
        layer: "attachment",
        code: "EGX-1105",
        cause: "refers to GatewayClass nginx, which doesn't exist",
        fix: "spec.gatewayClassName: eg",
        fixed: &[("gatewayClassName: nginx", "gatewayClassName: eg")],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_misspelled_gateway_name() {
    BrokenCase {
        broken: &[(
            "{name: edge, namespace: infra, sectionName",
            "{name: egde, namespace: infra, sectionName",
        )],
        layer: "attachment",
        code: "EGX-1103",
        cause: "there is no Gateway infra/egde",
        fix: "did you mean edge?",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_parent_ref_without_namespace() {
    BrokenCase {
        broken: &[("{name: edge, namespace: infra, sectionName", "{name: edge, sectionName")],
        layer: "attachment",
        code: "EGX-1103",
        cause: "there is no Gateway shop/edge",
        fix: "spec.parentRefs[0].namespace: infra",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_wrong_section_name() {
    BrokenCase {
        broken: &[("sectionName: http,", "sectionName: htpp,")],
        layer: "attachment",
        code: "EGX-1201",
        cause: "Gateway infra/edge has no listener htpp",
        fix: "spec.parentRefs[0].sectionName: http",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_wrong_parent_port() {
    BrokenCase {
        broken: &[("sectionName: http, port: 80}", "sectionName: http, port: 8080}")],
        layer: "attachment",
        code: "EGX-1202",
        cause: "listener http of infra/edge doesn't have port 8080",
        fix: "spec.parentRefs[0].port: 80`",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_namespace_the_listener_does_not_allow() {
    BrokenCase {
        broken: &[("{from: All}", "{from: Same}")],
        layer: "attachment",
        code: "EGX-1204",
        cause: "doesn't allow Routes from namespace shop",
        fix: "spec.listeners[0].allowedRoutes.namespaces: {from: Selector, selector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [infra, shop]}]}}",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_namespace_without_the_selected_label() {
    BrokenCase {
        broken: &[("{from: All}", "{from: Selector, selector: {matchLabels: {team: web}}}")],
        layer: "attachment",
        code: "EGX-1204",
        cause: "doesn't allow Routes from namespace shop",
        fix: "set `metadata.labels.team: web` in Namespace shop",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_a_namespace_excluded_by_its_name_label() {
    BrokenCase {
        broken: &[(
            "{from: All}",
            "{from: Selector, selector: {matchLabels: {kubernetes.io/metadata.name: web}}}",
        )],
        layer: "attachment",
        code: "EGX-1204",
        cause: "doesn't allow Routes from namespace shop",
        fix: "move the Route to an allowed namespace, or change `spec.listeners[0].allowedRoutes.namespaces`",
        fixed: &[("metadata.name: web", "metadata.name: shop")],
    }
    .check();
}

#[test]
fn explain_reports_a_namespace_excluded_by_a_name_expression() {
    BrokenCase {
        broken: &[(
            "{from: All}",
            "{from: Selector, selector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [web]}]}}",
        )],
        layer: "attachment",
        code: "EGX-1204",
        cause: "doesn't allow Routes from namespace shop",
        fix: "move the Route to an allowed namespace, or change `spec.listeners[0].allowedRoutes.namespaces`",
        fixed: &[("values: [web]", "values: [web, shop]")],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_route_kind_the_listener_does_not_allow() {
    BrokenCase {
        broken: &[(
            "{namespaces: {from: All}}",
            "{namespaces: {from: All}, kinds: [{kind: GRPCRoute}]}",
        )],
        layer: "attachment",
        code: "EGX-1205",
        cause: "listener http of infra/edge doesn't allow the kind HTTPRoute",
        fix: "add `{kind: HTTPRoute}` to `spec.listeners[0].allowedRoutes.kinds`",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_a_global_rate_limit_without_the_rate_limit_service() {
    BrokenCase {
        broken: &[(
            "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}",
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\nmetadata: {name: limit, namespace: infra}\n\
             spec:\n  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]\n  \
             rateLimit: {type: Global, global: {rules: [{limit: {requests: 5, unit: Hour}}]}}\n---\n\
             apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}",
        )],
        layer: "IR",
        code: "EGX-2211",
        cause: "requires the rate limit service: set rateLimit in the EnvoyGateway configuration",
        fix: "set `rateLimit` in the EnvoyGateway configuration",
        fixed: &[("rateLimit: {type: Global, global: {rules: [{limit: {requests: 5, unit: Hour}}]}}", "timeout: {http: {requestTimeout: 5s}}")],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_hostnames_that_do_not_intersect() {
    BrokenCase {
        broken: &[("[shop.example.com]", "[shop.example.org]")],
        layer: "attachment",
        code: "EGX-1203",
        cause: "the Route is for shop.example.org, but listener http of infra/edge is for *.example.com",
        fix: "spec.hostnames: [shop.example.com]",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_listener_conflict() {
    BrokenCase {
        broken: &[(
            "    allowedRoutes: {namespaces: {from: All}}",
            "    allowedRoutes: {namespaces: {from: All}}\n  - {name: raw, port: 80, protocol: TCP}",
        )],
        layer: "attachment",
        code: "EGX-1206",
        cause: "listener http",
        fix: "spec.listeners[1].port: 8080",
        fixed: &[("name: raw, port: 80,", "name: raw, port: 8080,")],
    }
    .check();
}

#[test]
fn explain_reports_a_missing_certificate_secret() {
    let key = rcgen::generate_simple_self_signed(["shop.example.com".to_owned()]).unwrap();
    let secret = serde_json::json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
        "metadata": {"name": "shop-cert", "namespace": "infra"},
        "stringData": {"tls.crt": key.cert.pem(), "tls.key": key.signing_key.serialize_pem()},
    });
    let secret: &'static str =
        Box::leak(format!("---\n{secret}\n---\napiVersion: v1\nkind: Service\n").into_boxed_str());
    BrokenCase {
        broken: &[
            (
                "    port: 80\n    protocol: HTTP\n",
                "    port: 443\n    protocol: HTTPS\n    tls: {certificateRefs: [{name: shop-cert}]}\n",
            ),
            ("sectionName: http, port: 80}", "sectionName: http, port: 443}"),
        ],
        layer: "IR",
        code: "EGX-2101",
        cause: "listener http",
        fix: "kubectl create secret tls shop-cert -n infra",
        fixed: Box::leak(vec![("---\napiVersion: v1\nkind: Service\n", secret)].into_boxed_slice()),
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_missing_reference_grant() {
    BrokenCase {
        broken: &[
            ("{name: cart, port: 8080}", "{name: cart, namespace: infra, port: 8080}"),
            ("{name: cart, namespace: shop}", "{name: cart, namespace: infra}"),
            ("{name: cart-1, namespace: shop,", "{name: cart-1, namespace: infra,"),
        ],
        layer: "attachment",
        code: "EGX-1301",
        cause: "infra",
        fix: "create a ReferenceGrant (gateway.networking.k8s.io/v1) in namespace infra",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_and_fixes_a_misspelled_service_name() {
    BrokenCase {
        broken: &[("{name: cart, port: 8080}", "{name: crat, port: 8080}")],
        layer: "IR",
        code: "EGX-2201",
        cause: "crat",
        fix: "did you mean Service cart?",
        fixed: &[],
    }
    .check();
}

#[test]
fn explain_reports_a_service_without_ready_endpoints() {
    BrokenCase {
        broken: &[("ready: true", "ready: false")],
        layer: "IR",
        code: "EGX-2203",
        cause: "cart",
        fix: "check why no pod of Service shop/cart is ready",
        fixed: &[("ready: false", "ready: true")],
    }
    .check();
}

#[test]
fn explain_suggests_a_similar_name_for_a_missing_object() {
    BrokenCase {
        broken: &[("{name: checkout, namespace: shop}", "{name: chekout, namespace: shop}")],
        layer: "attachment",
        code: "EGX-9101",
        cause: "HTTPRoute shop/checkout",
        fix: "kubectl gateway explain httproute/chekout -n shop",
        fixed: &[("chekout", "checkout")],
    }
    .check();
}

#[test]
fn explain_reports_the_decode_error_of_an_invalid_object() {
    let broken = with_replacements(
        GOOD,
        &[("  hostnames: [shop.example.com]\n", "  hostnames: {shop: example}\n")],
    );
    let (exit, text, err) = run(&["explain", "httproute/checkout", "-n", "shop"], &broken);
    assert_eq!(exit, Exit::BadInput, "{text}{err}");
    assert!(err.contains("error: stdin:"), "{err}");
    assert!(text.contains("EGX-9102"), "{text}");
    assert!(text.contains("hostnames"), "{text}");
}

#[test]
fn explain_covers_gateways_and_gateway_classes() {
    for object in [&["gateway/edge", "-n", "infra"][..], &["gatewayclass/eg"]] {
        let mut words = vec!["explain"];
        words.extend(object);
        let (exit, text, err) = run(&words, GOOD);
        assert_eq!((exit, err.as_str()), (Exit::Success, ""), "{text}");
        assert!(
            text.contains("✓ attachment") && text.contains("✓ IR") && text.contains("✓ snapshot"),
            "{text}"
        );
    }
    let foreign = with_replacements(
        GOOD,
        &[("gateway.envoyproxy.io/gatewayclass-controller", "example.com/other")],
    );
    let (exit, text, _) = run(&["explain", "gc", "eg"], &foreign);
    assert_eq!(exit, Exit::Success);
    assert!(text.contains("✓ attachment   managed by example.com/other"), "{text}");
}

#[test]
fn status_lists_one_object_per_line_with_broken_ones_first() {
    let broken = with_replacements(GOOD, &[("[shop.example.com]", "[shop.example.org]")]);
    let (exit, text, err) = run(&["status"], &broken);
    assert_eq!((exit, err.as_str()), (Exit::Problem, ""), "{text}");
    let lines: Vec<&str> = text.lines().collect();
    assert!(lines.first().unwrap().starts_with("KIND"), "{text}");
    let first = lines.get(1).unwrap();
    assert!(
        first.contains("checkout") && first.contains("✗ attachment") && first.contains("(EGX-1203)"),
        "{text}"
    );
    assert_eq!(*lines.last().unwrap(), "3 objects: 2 valid, 1 broken", "{text}");
    let foreign = with_replacements(
        GOOD,
        &[("gateway.envoyproxy.io/gatewayclass-controller", "example.com/other")],
    );
    let (exit, text, err) = run(&["status"], &foreign);
    assert_eq!(exit, Exit::Success, "{text}");
    assert!(
        err.contains("the policies and filters of example.com/other") && text.ends_with("3 objects: 3 valid\n"),
        "{text}{err}"
    );
    let (exit, text, _) = run(&["status", "gateways", "-o", "name"], &broken);
    assert_eq!((exit, text.as_str()), (Exit::Success, "gateway/edge\n"));
    let (exit, text, _) = run(&["status", "-l", "team=web"], &broken);
    assert_eq!((exit, text.as_str()), (Exit::Success, ""));
}

/// A TLS, a TCP and a UDP route, each on its own listener. The Service of the last one doesn't exist.
const L4_ROUTES: &str = "\
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: streams, namespace: shop}
spec:
  gatewayClassName: eg
  listeners:
  - {name: tls, port: 8443, protocol: TLS, hostname: db.example.com, tls: {mode: Passthrough}}
  - {name: tcp, port: 9000, protocol: TCP}
  - {name: udp, port: 9001, protocol: UDP}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata: {name: secret, namespace: shop}
spec:
  parentRefs: [{name: streams, sectionName: tls}]
  hostnames: [db.example.com]
  rules: [{backendRefs: [{name: cart, port: 8080}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: plain, namespace: shop}
spec:
  parentRefs: [{name: streams, sectionName: tcp}]
  rules: [{backendRefs: [{name: cart, port: 8080}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: UDPRoute
metadata: {name: names, namespace: shop}
spec:
  parentRefs: [{name: streams, sectionName: udp}]
  rules: [{backendRefs: [{name: nowhere, port: 53}]}]
";

#[test]
fn explain_and_status_cover_tls_tcp_and_udp_routes() {
    let manifests = format!("{GOOD}{L4_ROUTES}");
    for (object, listener, cluster) in [
        ("tlsroute/secret", "shop/streams/tls", "tlsroute/shop/secret/rule/-1"),
        ("tcproute/plain", "shop/streams/tcp", "tcproute/shop/plain/rule/-1"),
    ] {
        let (_, text, err) = run(&["explain", object, "-n", "shop", "-o", "json"], &manifests);
        let report: Value = serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text}{err}"));
        let became = report.pointer("/became/0").unwrap_or_else(|| panic!("{text}"));
        assert_eq!(became["clusters"], serde_json::json!([cluster]), "{text}");
        let listeners = became["listeners"].as_array().unwrap();
        assert_eq!(listeners.len(), 1, "{listener}: {text}");
    }
    let (exit, text, _) = run(&["explain", "udproute/names", "-n", "shop"], &manifests);
    assert_eq!(exit, Exit::Problem, "{text}");
    assert!(text.contains("nowhere"), "{text}");
    let (_, text, err) = run(&["status", "-A"], &manifests);
    for object in ["TLSRoute", "TCPRoute", "UDPRoute"] {
        assert!(text.contains(object), "{text}{err}");
    }
}

/// Backends that can't share a cluster have one each, and `explain` looks for those.
#[test]
fn layer4_route_without_a_valid_backend_is_found_in_a_listener_of_another_name() {
    let listeners = "  listeners:
  - {name: first, hostname: a.example.com, port: 443, protocol: TLS, tls: {mode: Passthrough}}
  - {name: tls, hostname: b.example.com, port: 443, protocol: TLS, tls: {mode: Passthrough}}
  - {name: tcp, port: 9000, protocol: TCP}
  - {name: udp, port: 9001, protocol: UDP}
";
    let mut manifests = with_replacements(GOOD, &[("  listeners:\n", listeners)]);
    for (kind, section) in [("TLSRoute", "tls"), ("TCPRoute", "tcp"), ("UDPRoute", "udp")] {
        manifests += &format!(
            "---
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: {kind}
metadata: {{name: stream, namespace: infra}}
spec: {{parentRefs: [{{name: edge, sectionName: {section}}}], rules: [{{backendRefs: [{{name: missing, port: 1}}]}}]}}
"
        );
    }
    let config = tempfile::NamedTempFile::new().unwrap();
    for flags in ["", "XDSNameSchemeV2"] {
        let header = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway";
        std::fs::write(&config, format!("{header}\nruntimeFlags: {{enabled: [{flags}]}}")).unwrap();
        let (_, out, err) = run(
            &["analyze", "-o", "json", "--config", config.path().to_str().unwrap()],
            &manifests,
        );
        assert_eq!(
            (out.matches("EGX-2201").count(), out.matches("EGX-3102").count()),
            (3, 0),
            "{out}{err}"
        );
    }
}

#[test]
fn explain_finds_per_backend_clusters_in_the_snapshot() {
    let backend = |name: &str, endpoint: &str| {
        format!(
            "---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: Backend\nmetadata: {{name: {name}, namespace: shop}}\n\
             spec: {{endpoints: [{endpoint}]}}\n"
        )
    };
    let reference = "{group: gateway.envoyproxy.io, kind: Backend, name: far}";
    let beside = with_replacements(
        GOOD,
        &[(
            "    - {name: cart, port: 8080}",
            &format!("    - {{name: cart, port: 8080}}\n    - {reference}"),
        )],
    );
    let switch =
        "---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\nextensionApis: {enableBackend: true}\n";
    for endpoint in [
        "{fqdn: {hostname: far.example.com, port: 80}}",
        "{ip: {address: 192.0.2.1, port: 80}}",
    ] {
        let manifests = format!("{beside}{}{switch}", backend("far", endpoint));
        let (exit, out, err) = run(
            &["explain", "httproute/checkout", "-n", "shop", "-o", "json"],
            &manifests,
        );
        let report: Value = serde_json::from_str(&out).unwrap();
        assert_eq!(
            report.pointer("/layers/2/verdict"),
            Some(&Value::from("yes")),
            "{endpoint}: {out}{err}"
        );
        assert_eq!(exit, Exit::Success, "{endpoint}: {out}{err}");
    }
}

#[test]
fn fix_apply_prints_stdin_manifests_once_for_any_number_of_fixes() {
    let words = [
        "explain",
        "httproute/checkout",
        "httproute/second",
        "-n",
        "shop",
        "--fix=apply",
    ];
    let route = GOOD
        .split("---\n")
        .find(|document| document.contains("kind: HTTPRoute"))
        .unwrap();
    let good = format!(
        "{GOOD}---\n{}",
        route.replace("checkout", "second").replace("/cart", "/second")
    );
    for manifests in [good.clone(), good.replace("sectionName: http", "sectionName: htp")] {
        let (exit, fixed, err) = run(&words, &manifests);
        assert_eq!((exit, fixed), (Exit::Success, good.clone()), "{err}");
    }
}

/// `GOOD` with a second parent for its Route: a Gateway of `class`, beside the class `other` of `controller`.
fn with_second_parent(class: &str, controller: &str) -> String {
    let on_both = with_replacements(GOOD, &[("  parentRefs:\n", "  parentRefs:\n  - {name: old}\n")]);
    format!(
        "{on_both}---\napiVersion: gateway.networking.k8s.io/v1\nkind: GatewayClass\nmetadata: {{name: other}}\n\
         spec: {{controllerName: {controller}}}\n\
         ---\napiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {{name: old, namespace: shop}}\n\
         spec: {{gatewayClassName: {class}, listeners: [{{name: http, port: 80, protocol: HTTP}}]}}\n"
    )
}

/// The text without its line breaks and indentation.
fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn second_parent_of_another_controller_or_a_mesh_is_not_an_error() {
    let in_mesh = with_replacements(
        GOOD,
        &[(
            "  parentRefs:\n",
            "  parentRefs:\n  - {group: '', kind: Service, name: cart}\n",
        )],
    );
    for (manifests, words) in [
        (
            with_second_parent("other", "example.com/other"),
            "Gateway shop/old is managed by example.com/other",
        ),
        (in_mesh, "Service cart is left to a service mesh"),
    ] {
        let (exit, out, err) = run(&["explain", "httproute/checkout", "-n", "shop"], &manifests);
        assert!(exit == Exit::Success && unwrapped(&out).contains(words), "{out}{err}");
        for command in [
            &["status", "-A"][..],
            &["graph", "-A"],
            &["explain", "service/cart", "-n", "shop"],
        ] {
            let (exit, out, err) = run(command, &manifests);
            assert_eq!(exit, Exit::Success, "{command:?}: {out}{err}");
        }
    }
}

#[test]
fn route_with_two_parents_reports_an_error_of_either() {
    let foreign = with_second_parent("other", "example.com/other");
    for (manifests, code) in [
        (with_second_parent("othr", "example.com/other"), "EGX-1105"),
        (
            with_second_parent("other", "gateway.envoyproxy.io/gatewayclass-controler"),
            "EGX-1104",
        ),
        (
            with_replacements(&foreign, &[("sectionName: http", "sectionName: htp")]),
            "EGX-1201",
        ),
        (
            with_replacements(&foreign, &[("- {name: edge,", "- {name: edg,")]),
            "EGX-1103",
        ),
    ] {
        let (exit, out, err) = run(&["explain", "httproute/checkout", "-n", "shop"], &manifests);
        assert!(exit == Exit::Problem && out.contains(code), "{code}: {out}{err}");
        let (exit, out, err) = run(&["graph", "-A"], &manifests);
        assert_eq!(exit, Exit::Problem, "{code}: {out}{err}");
    }
}

#[test]
fn trace_describes_default_and_selective_local_rate_limits() {
    let for_ann = "{clientSelectors: [{headers: [{name: x-user, value: ann}]}], limit: {requests: 3, unit: Hour}}";
    let for_others = "{limit: {requests: 2, unit: Minute}}";
    for (rules, words) in [
        (
            vec![for_others],
            "allows 2 requests a minute, and returns 429 above that; each proxy, listener, hostname and match",
        ),
        (vec![for_ann], "allows 3 requests an hour if a rule selects them, and"),
        (
            vec![for_ann, for_others],
            "an hour if a rule selects them, otherwise 2 requests a minute, and",
        ),
    ] {
        let manifests = format!(
            "{GOOD}---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\n\
             metadata: {{name: limits, namespace: shop}}\nspec:\n  \
             targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}}]\n  \
             rateLimit: {{local: {{rules: [{}]}}}}\n",
            rules.join(", ")
        );
        let (_, out, err) = run(&["trace", "http://shop.example.com/cart"], &manifests);
        assert!(unwrapped(&out).contains(words), "{out}{err}");
    }
}

/// The valid manifests, with a first rule that has `condition` and redirects.
fn with_redirect_if(condition: &str) -> String {
    let rule = format!(
        "  rules:\n  - matches: [{{path: {{value: /cart}}, {condition}}}]\n    \
         filters: [{{type: RequestRedirect, requestRedirect: {{hostname: other.example.org}}}}]\n"
    );
    with_replacements(GOOD, &[("  rules:\n", &rule)])
}

#[test]
fn trace_is_undetermined_without_a_fix_if_a_match_needs_a_header_that_envoy_sets() {
    let manifests = with_redirect_if("headers: [{name: x-request-id, type: RegularExpression, value: 'a.*'}]");
    let (exit, out, err) = run(&["trace", "http://shop.example.com/cart"], &manifests);
    assert_eq!(exit, Exit::Undetermined, "{out}{err}");
    let text = unwrapped(&out);
    assert!(
        text.contains("? undetermined") && text.contains("depends on the header x-request-id"),
        "{out}"
    );
    assert!(!text.contains('✓') && !out.contains("\nfix"), "{out}");
}

#[test]
fn trace_follows_a_claim_to_another_route_and_is_undetermined_if_that_has_other_protections() {
    let moved = format!(
        "{GOOD}---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {{name: tokens, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}}]
  jwt:
    providers:
    - name: login
      localJWKS: {{type: Inline, inline: '{JWKS}'}}
      claimToHeaders: [{{claim: team, header: x-team}}]
      recomputeRoute: true
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: staff, namespace: shop}}
spec:
  parentRefs: [{{name: edge, namespace: infra}}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{{path: {{value: /cart}}, headers: [{{name: x-team, value: shop}}]}}]
    backendRefs: [{{name: cart, port: 8080}}]
"
    );
    let protection = "---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: staff, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: staff}]
  authorization: {defaultAction: Deny}
";
    let token = format!("authorization: Bearer {ANN_TOKEN}");
    let words = ["trace", "http://shop.example.com/cart", "-H", &token];
    for (more, expected) in [("", Exit::Success), (protection, Exit::Undetermined)] {
        let (exit, out, err) = run(&words, &format!("{moved}{more}"));
        assert!(exit == expected && out.contains("HTTPRoute shop/staff"), "{out}{err}");
    }
}

#[test]
fn trace_does_not_match_a_header_that_envoy_removes() {
    let manifests = with_redirect_if("headers: [{name: x-forwarded-client-cert, value: ann}]");
    let words = [
        "trace",
        "http://shop.example.com/cart",
        "-H",
        "x-forwarded-client-cert: ann",
    ];
    let (exit, out, err) = run(&words, &manifests);
    assert!(
        exit == Exit::Success && out.contains("the response of Service shop/cart"),
        "{out}{err}"
    );
}

#[test]
fn trace_takes_the_method_as_curl_does() {
    let (_, out, err) = run(
        &["trace", "-X", "POST", "http://shop.example.com/cart"],
        &with_redirect_if("method: POST"),
    );
    let text = unwrapped(&out);
    assert!(text.contains("302 from Envoy"), "{out}{err}");
    assert!(
        text.contains("more matches on the method and headers outrank it"),
        "{out}"
    );
}

#[test]
fn trace_says_that_an_exact_header_match_outranks_a_regular_expression() {
    let by_expression = "value: /cart}, headers: [{name: x-org, type: RegularExpression, value: '.*'}]}]";
    let by_value = with_redirect_if("headers: [{name: x-org, value: test}]");
    let manifests = with_replacements(&by_value, &[("value: /cart}}]", by_expression)]);
    let (_, out, err) = run(
        &["trace", "http://shop.example.com/cart", "-H", "x-org: test"],
        &manifests,
    );
    assert!(
        unwrapped(&out).contains("an exact header match outranks a regular expression"),
        "{out}{err}"
    );
}

#[test]
fn trace_of_a_host_with_a_trailing_dot_names_the_field_that_strips_it() {
    let (exit, out, err) = run(&["trace", "http://shop.example.com./cart"], GOOD);
    assert!(
        exit == Exit::Problem && out.contains("spec.headers.host.stripTrailingHostDot"),
        "{out}{err}"
    );
}

#[test]
fn trace_names_each_backend_of_a_split_that_has_no_cluster() {
    let backends =
        "    - {name: cart, port: 8080, weight: 2}\n    - {name: idle, port: 80}\n    - {name: gone, port: 80}\n";
    let manifests = with_replacements(GOOD, &[("    - {name: cart, port: 8080}\n", backends)]);
    let idle = "apiVersion: v1\nkind: Service\nmetadata: {name: idle, namespace: shop}\nspec: {ports: [{name: http, port: 80}]}\n\
                ---\napiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\naddressType: IPv4\nendpoints: []\n\
                metadata: {name: idle, namespace: shop, labels: {kubernetes.io/service-name: idle}}\n";
    let (_, out, err) = run(
        &["trace", "http://shop.example.com/cart"],
        &format!("{manifests}---\n{idle}"),
    );
    for line in [
        "25 % to Service shop/idle:80: no endpoint is ready",
        "25 % to Service shop/gone:80: the backend doesn't exist",
    ] {
        assert!(unwrapped(&out).contains(line), "{out}{err}");
    }
}
