//! What a support bundle keeps of objects, responses and logs.

use gateway_api::kinds::ObjectKind;
use serde_json::{Value, json};

use super::allowed::{Treatment, map_treatment, normalize_field, treatment};
use super::placeholders::Placeholders;
use super::{fields, logs, messages, objects};

fn redacted(kind: ObjectKind, manifest: Value, placeholders: &mut Placeholders) -> Value {
    let mut all = vec![(kind, manifest)];
    objects::redact(&mut all, placeholders);
    all.pop().map(|(_, manifest)| manifest).unwrap_or_default()
}

fn redacted_spec(mut spec: Value) -> Value {
    fields::redact(&mut spec, &mut Placeholders::default());
    spec
}

#[test]
fn redacted_route_keeps_its_structure_and_equal_values_share_a_placeholder() {
    let route = |annotations: Value, [first, second, third]: [&str; 3]| {
        json!({
            "kind": "HTTPRoute",
            "metadata": {"name": "r", "labels": {"team": "shop"}, "annotations": annotations},
            "spec": {"hostnames": ["a.example"], "rules": [{
                "matches": [{
                    "path": {"type": "Exact", "value": "/cart"},
                    "headers": [{"name": "x-from", "value": first}, {"name": "Accept", "value": "text/html"}],
                    "queryParams": [{"name": "sig", "value": second}, {"name": "beta", "value": "true"}],
                }],
                "filters": [{"requestHeaderModifier": {"set": [
                    {"name": "x-to", "value": first}, {"name": "x-ip", "value": "%DOWNSTREAM_REMOTE_ADDRESS%"},
                ]}}],
                "timeouts": {"request": "3s"},
                "fieldOfTomorrow": third,
            }]},
        })
    };
    let suppress = "explain.kubectl-gateway.io/suppress";
    let mut written = route(
        json!({"ci/a": "one", super::LAST_APPLIED: "{}", suppress: "EGX-1"}),
        ["two", "three", "four"],
    );
    written["metadata"]["managedFields"] = json!([1]);
    let wanted = route(
        json!({"ci/a": "redacted-1", suppress: "EGX-1"}),
        ["redacted-2", "redacted-3", "redacted-4"],
    );
    assert_eq!(
        redacted(ObjectKind::HttpRoute, written, &mut Placeholders::default()),
        wanted
    );
}

#[test]
fn free_text_is_redacted_and_stays_as_valid_as_it_was() {
    let script = "function envoy_on_request(h) h:headers():add('k', 'hush') end";
    for (written, wanted) in [
        (
            json!({"lua": [{"inline": script}]}),
            json!({"lua": [{"inline": "-- redacted-1\nfunction envoy_on_request(handle) end\n"}]}),
        ),
        (
            json!({"lua": [{"inline": "hush hush"}]}),
            json!({"lua": [{"inline": "redacted-1"}]}),
        ),
        (
            json!({"set": [{"name": "a", "value": "5% hush"}]}),
            json!({"set": [{"name": "a", "value": "redacted-1%"}]}),
        ),
        (
            json!({"cel": "request.path == 'hush'"}),
            json!({"cel": "'redacted-1' != ''"}),
        ),
        (
            json!({"config": {"name": "hush", "pin": 123_456}}),
            json!({"config": {"name": "redacted-1", "pin": 0}}),
        ),
        (
            json!({"env": [{"name": "A", "value": "hush"}]}),
            json!({"env": [{"name": "A", "value": "redacted-1"}]}),
        ),
        (
            json!({"args": ["--key", "hush", "--key=hush"]}),
            json!({"args": ["--key", "redacted-1", "redacted-2"]}),
        ),
        (
            json!({"url": "https://u:a/b@h/m.wasm?sig=hush"}),
            json!({"url": "https://redacted-1@h/m.wasm?redacted-2"}),
        ),
        (
            json!({"url": "oci://h:5000/m@sha256:ab"}),
            json!({"url": "oci://h:5000/m@sha256:ab"}),
        ),
        (
            json!({"url": "u:hush@redis:6379"}),
            json!({"url": "redacted-1@redis:6379"}),
        ),
        (
            json!({"credentials": [{"key": "hush"}]}),
            json!({"credentials": [{"key": "redacted-1"}]}),
        ),
        (
            json!({"bootstrap": {"value": "node: {cluster: c}\nx: {inline_string: hush} # hush"}}),
            json!({"bootstrap": {"value": "node:\n  cluster: c\nx:\n  inline_string: redacted-1\n"}}),
        ),
        (
            json!([{"op": "add", "path": "/lb_policy", "value": "RANDOM"}, {"op": "add", "path": "/annotations/name", "value": "hush"}]),
            json!([{"op": "add", "path": "/lb_policy", "value": "RANDOM"}, {"op": "add", "path": "/annotations/name", "value": "redacted-1"}]),
        ),
    ] {
        assert_eq!(redacted_spec(written), wanted);
    }
}

#[test]
fn a_config_map_keeps_only_certificates_and_public_keys() {
    let certificate = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    let both = format!("# hush\n{certificate}-----BEGIN PRIVATE KEY-----\nhush\n-----END PRIVATE KEY-----\n");
    let keys = r#"{"keys": [{"kty": "RSA", "n": "1", "d": "hush"}, {"kty": "oct", "k": "hush"}], "note": "hush"}"#;
    let map = json!({"data": {"DB": "hush", "ca.crt": both, "jwks": keys}, "binaryData": {"b": "aHVzaA=="}});
    let keys = r#"{"keys":[{"kty":"RSA","n":"1"},{"kty":"oct","k":"cmVkYWN0ZWQ"}]}"#;
    assert_eq!(
        redacted(ObjectKind::ConfigMap, map, &mut Placeholders::default()),
        json!({"data": {"DB": "redacted-1", "ca.crt": certificate, "jwks": keys}, "binaryData": {"b": "cmVkYWN0ZWQ="}})
    );
}

#[test]
fn a_secret_that_can_not_be_read_is_left_out() {
    let secret = json!({"kind": "Secret", "metadata": {"name": "s"}, "data": {"a": 7}});
    assert_eq!(
        redacted(ObjectKind::Secret, secret, &mut Placeholders::default()),
        Value::Null
    );
}

/// A redacted enum value or quantity would make its object unreadable.
#[test]
fn every_enum_and_quantity_of_our_crds_is_kept() {
    fn check(schema: &Value, parent: &str, field: &str, lost: &mut Vec<String>) {
        if let Some(items) = schema.get("items") {
            return check(items, parent, field, lost);
        }
        if map_treatment(parent, field).is_some() && schema.get("additionalProperties").is_some() {
            return;
        }
        for (name, inner) in schema["properties"].as_object().into_iter().flatten() {
            check(inner, field, &normalize_field(name), lost);
        }
        let is_typed = schema["enum"][0].is_string() || schema["x-kubernetes-int-or-string"] == true;
        if is_typed && !matches!(treatment(parent, field, ""), Treatment::Kept | Treatment::Cel) {
            lost.push(format!("{parent}.{field}"));
        }
    }
    let mut lost = Vec::new();
    for schema in ObjectKind::ALL
        .iter()
        .filter_map(|kind| gateway_resources::crds::schema_of(kind.names().kind))
    {
        check(&schema["properties"]["spec"], "", "", &mut lost);
    }
    assert_eq!(lost, [""; 0]);
}

#[test]
fn agent_response_quotes_no_redacted_value() {
    let mut placeholders = Placeholders::default();
    let set = json!([{"name": "a", "value": "open sesame"}, {"name": "b", "value": "production"}, {"name": "c", "value": "x\tK3yK3y"}]);
    redacted(
        ObjectKind::HttpRoute,
        json!({"metadata": {"namespace": "production"}, "spec": {"set": set}}),
        &mut placeholders,
    );
    let patch = |path: &str, value: &str| json!({"operations": [{"op": "replace", "path": path, "value": value}]});
    let mut response = json!({
        "what": "a.example PathPrefix /, method GET, header x-a open sesame, header accept a/b, query q ~ ne,w, cookie c",
        "cause": r#"sends open sesame and K3yK3y to production, not "production" or "previous value""#,
        "fix": [
            {"text": "set it to 100%% secret", "patch": patch("/spec/set/0/value", "100%% secret")},
            {"text": "set it to web", "patch": patch("/spec/backendRefs/0/name", "web")},
        ],
    });
    messages::redact(&mut response, &mut placeholders);
    let wanted = json!({
        "what": "a.example PathPrefix /, method GET, header x-a redacted-1, header accept a/b, query q ~ redacted-4, cookie c",
        "cause": r#"sends redacted-1 and redacted to production, not "production" or "redacted""#,
        "fix": [{"text": "set it to redacted-5"}, {"text": "set it to web", "patch": patch("/spec/backendRefs/0/name", "web")}],
    });
    assert_eq!(response, wanted);
}

#[test]
fn logs_keep_no_query_and_no_header() {
    let log = r#"'cookie', 'hush'
[12:00][7][trace][http] completed header: key=cookie value=hush
value: "hush"
{"path":"/s?f={\"a\":1}&t=hush","x-from":"hush","pin":123456,"response_code":302}
[12:01] "GET /s?q="a"&t=hush HTTP/1.1" 200 - "hush"
a format of its own: hush
[12:02][7][warning][lua] script log: hush
[12:02][7][critical][backtrace] Caught Segmentation fault
    'x-key', 'hush'
"#;
    let wanted = r#"{"path":"/s?redacted","x-from":"redacted","pin":"redacted","response_code":302}
[12:01] "GET /s?redacted HTTP/1.1" 200
[12:02][7][critical][backtrace] Caught Segmentation fault
"#;
    assert_eq!(logs::of_proxy(log, &Placeholders::default()), wanted);

    let log = r#"12:00 WARN rejected problem="header value \"hushhush\" is invalid"
12:01 {"level":"WARN","message":"header value \"hushhush\" is invalid"}
"#;
    assert_eq!(
        logs::of_agent(log, &mut Placeholders::default()),
        log.replace("hushhush", "redacted")
    );
}

#[test]
fn align_adopts_redacted_values_from_the_bundle_and_keeps_other_changes() {
    let route = |value: &str, path: &str| json!({"spec": {"headers": [{"name": "a", "value": value}], "path": {"value": path}}});
    for recorded in ["redacted-7", "redacted"] {
        let mut manifest = route("hush", "/new");
        assert!(objects::align(
            ObjectKind::HttpRoute,
            &mut manifest,
            &route(recorded, "/old")
        ));
        assert_eq!(manifest, route(recorded, "/new"));
    }
    let mut manifest = route("hush", "/new");
    assert!(!objects::align(
        ObjectKind::HttpRoute,
        &mut manifest,
        &route("true", "/old")
    ));
    assert_eq!(manifest, route("hush", "/new"));
}
