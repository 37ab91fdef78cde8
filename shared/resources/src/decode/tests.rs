//! Tests of decoding valid and invalid manifests, and of their findings.

use gateway_api::any_object::AnyObject;

use super::typed::{CAPITALIZED, UNKNOWN_FIELD, UNKNOWN_FIELD_FAILS_CLOSED, UNQUOTED};
use super::*;

const VALID_NAMESPACE: &str = "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: good\n";

/// (line, path, message) of each finding.
fn summarize(findings: &[ManifestFinding]) -> Vec<(usize, &str, &str)> {
    findings
        .iter()
        .map(|finding| (finding.line, finding.path.as_str(), finding.message.as_str()))
        .collect()
}

#[test]
fn an_unknown_field_is_a_warning_with_its_line() {
    let text = "# a comment\n---\napiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata:\n  name: r\n  namespace: shop\n\
                spec:\n  rules:\n  - backendRefs:\n    - name: a\n      prot: 80\n  colour: red\n";
    let decoded = manifests("r.yaml", text);
    assert_eq!(
        summarize(&decoded.warnings),
        [
            (12, "spec.rules[0].backendRefs[0].prot", UNKNOWN_FIELD_FAILS_CLOSED),
            (13, "spec.colour", UNKNOWN_FIELD_FAILS_CLOSED)
        ]
    );
    assert_eq!(decoded.errors, []);
    let [object] = decoded.objects.as_slice() else { panic!() };
    assert_eq!((object.line, object.document), (3, 0));
    assert_eq!(
        decoded.warnings[1].to_string(),
        format!("r.yaml:13: HTTPRoute shop/r: spec.colour: {UNKNOWN_FIELD_FAILS_CLOSED}")
    );
}

#[test]
fn wrong_type_is_an_error_with_its_line_and_other_objects_are_kept() {
    let text = format!(
        "{VALID_NAMESPACE}---\napiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {{name: g}}\nspec:\n  \
         gatewayClassName: eg\n  listeners:\n  - name: http\n    protocol: HTTP\n    port: eighty\n---\n{VALID_NAMESPACE}"
    );
    let decoded = manifests("g.yaml", &text);
    let [error] = decoded.errors.as_slice() else {
        panic!("{:?}", decoded.errors)
    };
    assert_eq!(
        (error.line, error.document, error.path.as_str()),
        (14, 1, "spec.listeners[0].port")
    );
    assert_eq!(
        error.message,
        "must be an integer in the allowed range, not string \"eighty\""
    );
    assert_eq!(error.object.as_deref(), Some("Gateway g"));
    assert_eq!(decoded.objects.len(), 2);
    assert_eq!(decoded.objects[1].document, 2);
}

#[test]
fn unsupported_kind_group_or_version_is_reported_with_a_suggestion() {
    let object = |api_version: &str, kind: &str| {
        format!("apiVersion: {api_version}\nkind: {kind}\nmetadata: {{name: x}}\n---\n")
    };
    let text = [
        object("apps/v1", "Deployment"),
        object("example.com/v1", "Thing"),
        object("gateway.networking.k8s.io/v1alpha9", "HTTPRoute"),
        object("networking.k8s.io/v1", "Gateway"),
        object("gateway.networking.k8s.io/v1", "HttpRoute"),
        object("gateway.envoyproxy.io/v1alpha1", "SecurtyPolicy"),
        object("v1", "NameSpace"),
    ]
    .concat();
    let decoded = manifests("k.yaml", &text);
    let messages: Vec<_> = decoded
        .warnings
        .iter()
        .map(|finding| finding.message.as_str())
        .collect();
    assert_eq!(
        messages,
        [
            "HTTPRoute is not supported in version \"v1alpha9\", so the object is ignored; use v1 or v1beta1",
            "Gateway of \"networking.k8s.io/v1\" is not supported, so the object is ignored; did you mean apiVersion \
             gateway.networking.k8s.io/v1?",
            "unknown kind HttpRoute of \"gateway.networking.k8s.io/v1\", so the object is ignored; did you mean HTTPRoute?",
            "unknown kind SecurtyPolicy of \"gateway.envoyproxy.io/v1alpha1\", so the object is ignored; did you mean \
             SecurityPolicy?",
            "unknown kind NameSpace of \"v1\", so the object is ignored; did you mean Namespace?",
        ]
    );
    assert!(decoded.errors.is_empty() && decoded.objects.is_empty());
    let refused: Vec<usize> = applied("k.yaml", &text)
        .errors
        .iter()
        .map(|finding| finding.line)
        .collect();
    assert_eq!(
        refused,
        [9, 13, 17, 21, 25],
        "a cluster refuses unknown kinds, groups and versions"
    );
}

#[test]
fn yaml_syntax_error_affects_only_its_document() {
    let decoded = manifests(
        "b.yaml",
        &format!("{VALID_NAMESPACE}---\na: [1,\nb: }}\n---\n{VALID_NAMESPACE}---\njust text\n"),
    );
    assert_eq!(decoded.objects.len(), 2);
    assert_eq!(decoded.errors.len(), 2);
    assert!(
        decoded.errors[0].message.starts_with("not YAML: "),
        "{}",
        decoded.errors[0]
    );
    assert_eq!(decoded.errors[0].line, 7);
    assert_eq!(decoded.errors[1].line, 14);
}

#[test]
fn yaml_syntax_error_is_reported_at_the_line_where_it_begins() {
    let line = |text: &str| {
        let decoded = manifests("b.yaml", &format!("{VALID_NAMESPACE}---\n{text}"));
        let message = decoded.errors[0].message.clone();
        (decoded.errors[0].line - VALID_NAMESPACE.lines().count() - 1, message)
    };
    let colon = "a: b\nhostnames [x]\nrules:\n- a: b\n";
    assert_eq!(line(colon), (2, "not YAML: could not find expected ':'".to_owned()));
    let (quote, message) = line("a: b\nc: 'd\ne: f\n");
    assert!(quote == 2 && !message.contains(" line "), "{quote} {message}");
    for (text, at, word) in [
        ("a: b\nspec:\n\tc: d\n", 3, "tab"),
        ("a: b\nkind:\u{a0}Gateway\nmetadata: {name: a}\n", 2, "non-breaking"),
        ("a: b\n```\n", 2, "Markdown"),
    ] {
        let (line, message) = line(text);
        assert!(line == at && message.contains(word), "{text}: {line} {message}");
    }
}

#[test]
fn binary_or_misencoded_file_is_an_error_and_empty_file_a_warning() {
    let decoded = bytes("x.png", b"\x89PNG\n\x00");
    assert_eq!(
        summarize(&decoded.errors),
        [(2, "", "this is a binary file, not a manifest: it has a zero byte here")]
    );
    assert!(
        bytes("powershell.yaml", b"\xff\xfea\0:").errors[0]
            .message
            .contains("UTF-16")
    );
    assert_eq!(bytes("latin.yaml", b"a: b\nc: \xe9\n").errors[0].line, 2);
    assert_eq!(
        summarize(&bytes("e.yaml", b"").warnings),
        [(1, "", "the file contains no objects")]
    );
}

#[test]
fn nested_json_lists_are_flattened_and_findings_have_item_paths() {
    let text = r#"{"apiVersion":"v1","kind":"List","items":[
	{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a"},"data":{"k":"dg=="}},
	{"apiVersion":"v1","kind":"Secret","metadata":{"name":"b"},"data":{"k":"?"}},
	{"apiVersion":"v1","kind":"ServiceList","items":[{"metadata":{"name":"s"},"spec":{"color":1}}]}
]}"#;
    let decoded = manifests("l.json", text);
    assert_eq!(decoded.objects.len(), 2, "{:?}", decoded.errors);
    assert!(matches!(&decoded.objects[0].object, AnyObject::Secret(secret) if secret.value("k") == Some(b"v")));
    assert_eq!(
        summarize(&decoded.warnings),
        [(4, "items[2].items[0].spec.color", UNKNOWN_FIELD)]
    );
    let [error] = decoded.errors.as_slice() else { panic!() };
    assert_eq!((error.line, error.path.as_str()), (3, "items[1].data.k"));
}

#[test]
fn managed_fields_and_null_values_decode_without_findings() {
    let text = "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata:\n  name: g\n  creationTimestamp: null\n  \
                managedFields:\n  - manager: kubectl\nspec:\n  gatewayClassName: eg\n  listeners: null\n";
    let decoded = manifests("g.yaml", text);
    assert!(decoded.warnings.is_empty() && decoded.errors.is_empty(), "{decoded:?}");
    assert_eq!(decoded.objects.len(), 1);
}

#[test]
fn bare_number_quantity_becomes_a_string_and_patch_keeps_nulls() {
    let text = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyProxy\nmetadata: {name: p}\nspec:\n  provider:\n    \
                type: Kubernetes\n    kubernetes:\n      envoyDeployment:\n        container:\n          resources:\n            \
                limits: {cpu: 2, memory: 1Gi}\n        patch: {value: {spec: {replicas: null}}}\n";
    let decoded = manifests("p.yaml", text);
    assert!(decoded.warnings.is_empty() && decoded.errors.is_empty(), "{decoded:?}");
    let json = decoded.objects[0].object.manifest().unwrap();
    let deployment = &json["spec"]["provider"]["kubernetes"]["envoyDeployment"];
    assert_eq!(deployment["container"]["resources"]["limits"]["cpu"], "2");
    assert_eq!(
        deployment["patch"]["value"]["spec"],
        serde_json::json!({"replicas": null})
    );
}

#[test]
fn an_alias_bomb_is_refused() {
    let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..12 {
        let above = format!("*a{}, ", level - 1).repeat(10);
        text.push_str(&format!("a{level}: &a{level} [{above}]\n"));
    }
    let decoded = manifests("bomb.yaml", &text);
    assert!(
        decoded.errors[0]
            .message
            .contains("repeated more than the limit of 100 times"),
        "{:?}",
        decoded.errors
    );
}

#[test]
fn file_with_ten_thousand_documents_decodes_with_correct_lines() {
    let mut text = String::new();
    for index in 0..10_000 {
        text.push_str(&format!(
            "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: n{index}\n  odd: 1\n---\n"
        ));
    }
    let decoded = manifests("many.yaml", &text);
    assert_eq!(decoded.objects.len(), 10_000);
    assert_eq!(decoded.warnings.len(), 10_000);
    assert_eq!(
        (decoded.warnings[9_999].line, decoded.warnings[9_999].document),
        (9_999 * 6 + 5, 9_999)
    );
}

#[test]
fn unquoted_label_value_is_read_as_string_with_a_warning() {
    let text =
        "apiVersion: v1\nkind: Service\nmetadata:\n  name: s\n  labels: {app.kubernetes.io/version: 2, live: true}\n";
    let decoded = manifests("s.yaml", text);
    assert_eq!(
        summarize(&decoded.warnings),
        [
            (5, "metadata.labels.app.kubernetes.io/version", UNQUOTED),
            (5, "metadata.labels.live", UNQUOTED)
        ]
    );
    assert_eq!(
        decoded.objects[0]
            .object
            .metadata()
            .labels
            .get("app.kubernetes.io/version"),
        Some("2")
    );
}

#[test]
fn capitalized_field_name_is_read_as_lowercase_with_a_warning() {
    let text = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: Backend\nmetadata: {name: b, namespace: n}\nspec:\n  \
                AppProtocols: [gateway.envoyproxy.io/h2c]\n  Nonsense: 1\n";
    let decoded = manifests("b.yaml", text);
    assert_eq!(
        summarize(&decoded.warnings),
        [
            (6, "spec.Nonsense", UNKNOWN_FIELD_FAILS_CLOSED),
            (5, "spec.AppProtocols", CAPITALIZED)
        ]
    );
    let json = decoded.objects[0].object.manifest().unwrap();
    assert_eq!(json["spec"]["appProtocols"][0], "gateway.envoyproxy.io/h2c");
}

#[test]
fn applied_manifest_is_pruned_defaulted_and_validated() {
    let text = "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: r, namespace: n}\nspec:\n  \
                hostname: [a.example]\n  rules:\n  - backendRefs:\n    - {name: cart, port: 80}\n";
    let matches = |decoded: &DecodedFile| {
        let [
            DecodedObject {
                object: AnyObject::HttpRoute(route),
                ..
            },
        ] = decoded.objects.as_slice()
        else {
            panic!()
        };
        route.spec.rules[0].matches.len()
    };
    let decoded = applied("r.yaml", text);
    let ignored = "unknown field, it is ignored, as it would be in a cluster; did you mean hostnames?";
    assert_eq!(summarize(&decoded.warnings), [(5, "spec.hostname", ignored)]);
    assert_eq!((matches(&decoded), matches(&manifests("r.yaml", text))), (1, 0));

    let refused = applied("r.yaml", &text.replace("port: 80", "port: eighty"));
    let wrong = "must be an integer, not \"eighty\"";
    assert_eq!(
        summarize(&refused.errors),
        [(8, "spec.rules[0].backendRefs[0].port", wrong)]
    );
    assert!(refused.objects.is_empty());
}

#[test]
fn policy_gets_crd_defaults_and_invalid_policy_is_kept_with_its_errors() {
    let policy = |spec: &str| {
        let text = format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\nmetadata: {{name: p, namespace: shop}}\nspec:\n  {spec}\n"
        );
        let decoded = applied("p.yaml", &text);
        let Some(DecodedObject {
            object: AnyObject::Raw(policy),
            refused,
            ..
        }) = decoded.objects.into_iter().next()
        else {
            panic!("{:?}", decoded.errors)
        };
        let refusals = policy
            .refusals
            .iter()
            .map(|refusal| refusal.path.clone())
            .collect::<Vec<_>>();
        assert_eq!(refused.len(), refusals.len());
        (policy, refusals)
    };
    let target = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]";
    let (good, refusals) = policy(&format!(
        "{target}\n  healthCheck: {{active: {{type: TCP, interval: 2s, tcp: {{}}}}}}"
    ));
    assert_eq!(
        (good.spec.pointer("/healthCheck/active/timeout"), refusals.len()),
        (Some(&"1s".into()), 0)
    );
    let (_, refusals) = policy(&format!(
        "{target}\n  timout: {{}}\n  loadBalancer: {{type: RoundRobbin}}"
    ));
    assert_eq!(refusals, ["spec.timout", "spec.loadBalancer.type"]);
    // The intended kind is unknown, so objects of every kind with that name fail closed.
    let (mistyped, refusals) = policy(&target.replace("HTTPRoute", "HttpRoute"));
    assert!(!refusals.is_empty() && mistyped.targets.len() > 5, "{refusals:?}");
}

#[test]
fn configuration_reference_examples_decode_without_warnings() {
    let page = include_str!("../../../../docs/reference/configuration.md");
    let examples: Vec<&str> = page
        .split("```yaml\n")
        .skip(1)
        .filter_map(|rest| rest.split("```").next())
        .collect();
    assert!(!examples.is_empty());
    for example in examples {
        let read = config("docs/reference/configuration.md", example);
        assert!(read.is_ok_and(|read| read.warnings.is_empty()), "{example}");
    }
}
