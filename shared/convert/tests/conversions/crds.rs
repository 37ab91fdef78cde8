//! Conversions for the CRDs of an earlier version of Gateway API.

use gateway_convert::conversion::{Conversion, convert};
use gateway_convert::decisions::review;
use gateway_convert::options::Options;
use serde_json::{Value, json};

use crate::installations::{app, controller, undecided};
use crate::{assert_holds, checked, config, ingress, input_of, note, objects_of, outcome, proof_of, with_tls};

fn for_version_1_2(objects: &[Value]) -> Conversion {
    let mut input = input_of(objects);
    input.set_gateway_api_minor(2);
    convert(&input, &Options::default()).unwrap()
}

fn passthrough() -> [Value; 2] {
    let app = with_tls(ingress("app", "a.example.com/", &[("ssl-passthrough", "true")]));
    [app, controller("v1.15.1", &["--enable-ssl-passthrough"])]
}

#[test]
fn output_for_unknown_crds_names_version_1_5_only_if_it_needs_that() {
    let plain = checked(&[app()]);
    assert_eq!(objects_of(&plain, "Gateway")[0]["spec"].get("allowedListeners"), None);
    assert!(plain.summary.prerequisites.is_empty());

    let redirected = ingress("app", "a.example.com/", &[("force-ssl-redirect", "true")]);
    for object in [with_tls(app()), redirected] {
        assert!(checked(&[object]).summary.prerequisites[0].contains("Gateway API 1.5"));
    }
}

#[test]
fn certificates_and_redirects_work_without_listener_sets_and_status_308() {
    let conversion = for_version_1_2(&[
        with_tls(ingress("app", "a.example.com/", &[("from-to-www-redirect", "true")])),
        with_tls(ingress("mutual", "b.example.com/", &[("auth-tls-secret", "mutual/ca")])),
        with_tls(ingress("wide", "*.example.com/a", &[])),
    ]);
    assert_holds(&proof_of(&conversion));
    assert_eq!(outcome(&conversion, "https://a.example.com/"), "/ at app/app:80");
    for manifest in &conversion.manifests {
        let text = manifest.object.to_string();
        for newer in ["ListenerSet", "allowedListeners", "requestRedirect"] {
            assert!(!text.contains(newer), "{text}");
        }
    }
}

#[test]
fn passthrough_without_tls_routes_returns_500() {
    let conversion = for_version_1_2(&passthrough());
    assert_holds(&proof_of(&conversion));
    assert!(note(&conversion, "app", "ssl-passthrough").returns_500);
    assert_eq!(outcome(&conversion, "https://a.example.com/"), "500");
}

#[test]
fn more_certificates_than_a_gateway_has_listeners_need_a_decision_that_cannot_be_accepted() {
    for (hosts, expected) in [(63, &[][..]), (64, &["CRDs"])] {
        let mut objects = vec![config(json!({}))];
        for index in 0..hosts {
            objects.push(with_tls(ingress(&format!("i{index}"), &format!("h{index}.test/"), &[])));
        }
        let mut conversion = for_version_1_2(&objects);
        assert_eq!(undecided(&conversion.summary.input), expected);
        assert_eq!(review(&mut conversion, &[]), []);
    }
}

#[test]
fn schemas_of_the_cluster_choose_the_versions_and_report_missing_kinds_and_fields() {
    let mut input = input_of(&passthrough());
    for (version, kind) in [("v1", "Gateway"), ("v1alpha2", "TLSRoute")] {
        let schema = json!({
            "type": "object",
            "properties": {"spec": {"type": "object", "properties": {"gatewayClassName": {"type": "string"}}}},
            "x-kubernetes-group-version-kind": [{"group": "gateway.networking.k8s.io", "version": version, "kind": kind}],
        });
        input.add_openapi(&json!({"components": {"schemas": {kind: schema}}}));
    }
    let conversion = convert(&input, &Options::default()).unwrap();
    assert_holds(&proof_of(&conversion));
    assert_eq!(
        objects_of(&conversion, "TLSRoute")[0]["apiVersion"],
        "gateway.networking.k8s.io/v1alpha2"
    );
    assert_eq!(undecided(&conversion.summary.input), ["CRDs"]);
    let notes = json!(conversion.summary.input).to_string();
    for refusal in [
        "Gateway has no field spec.listeners",
        "no HTTPRoute",
        "no SecurityPolicy",
    ] {
        assert!(notes.contains(refusal), "{notes}");
    }
}
