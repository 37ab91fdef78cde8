//! The decisions that an owner can accept, and the settings that the agent must have.

use gateway_plugin_input::exit::Exit;

use super::{CONTROLLER, convert, ingress};

fn agent_with(settings: &str) -> String {
    format!("apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\n{settings}\n")
}

/// The IDs that `summary` offers, as one value for `--accept`.
fn offered(summary: &str) -> String {
    let offers = summary.lines().filter_map(|line| line.strip_prefix("  --accept "));
    Vec::from_iter(offers.filter_map(|offer| offer.split(' ').next())).join(",")
}

#[test]
fn accepted_decision_changes_the_exit_code_but_no_manifest_and_covers_no_further_ingress() {
    let unconvertible = ["auth-type: digest", "auth-secret: users"];
    let cart = ingress("cart", &unconvertible);
    let (exit, manifests, summary) = convert(&[&cart, CONTROLLER], &[]);
    assert_eq!(exit, Exit::Problem);
    assert!(manifests.contains("statusCode: 500"), "{manifests}");
    let ids = offered(&summary);

    let accepted = convert(&[&cart, CONTROLLER], &["--accept", &ids, "--all"]);
    assert_eq!((accepted.0, accepted.1), (Exit::Success, manifests));
    assert!(accepted.2.contains("0 ready, 1 accepted with 500"), "{}", accepted.2);

    let grown = convert(
        &[&cart, &ingress("admin", &unconvertible), CONTROLLER],
        &["--accept", &ids],
    );
    assert_eq!(grown.0, Exit::Problem);
    assert!(grown.2.contains("matches no decision"), "{}", grown.2);
}

#[test]
fn output_that_needs_a_setting_that_is_off_exits_with_1_and_cannot_be_accepted() {
    let public_login = "auth-url: https://login.example.com/auth";
    let watch = "provider: {type: Kubernetes, kubernetes: {watch: {type: Namespaces, namespaces: [default]}}}";
    for (annotation, settings, named) in [
        (
            public_login,
            "extensionApis: {enableLua: true, enableExtensionBackends: true}",
            "enableBackend",
        ),
        (
            public_login,
            "extensionApis: {enableLua: true, enableBackend: true}",
            "enableExtensionBackends",
        ),
        ("backend-protocol: HTTPS", "", "enableBackend"),
        ("ssl-redirect: 'false'", watch, "provider.kubernetes.watch"),
    ] {
        let (exit, _, summary) = convert(
            &[&ingress("cart", &[annotation]), CONTROLLER, &agent_with(settings)],
            &[],
        );
        assert_eq!(exit, Exit::Problem, "{summary}");
        assert!(summary.contains(named) && offered(&summary).is_empty(), "{summary}");
    }
}

#[test]
fn agent_with_the_settings_needs_no_decision_and_names_the_controller_of_the_class() {
    let agent = agent_with("extensionApis: {enableBackend: true}\ngateway: {controllerName: example.com/edge}");
    let (exit, manifests, summary) = convert(
        &[&ingress("cart", &["backend-protocol: HTTPS"]), CONTROLLER, &agent],
        &[],
    );
    assert_eq!(exit, Exit::Success, "{summary}");
    assert!(!summary.contains("enableBackend"), "{summary}");
    assert!(manifests.contains("controllerName: example.com/edge"), "{manifests}");
}

#[test]
fn invalid_id_or_version_is_a_usage_error() {
    for flag in [
        "--accept=all",
        "--gateway-api-version=1.1",
        "--gateway-api-version=latest",
    ] {
        assert_eq!(convert(&[&ingress("cart", &[])], &[flag]).0, Exit::Usage, "{flag}");
    }
}

#[test]
fn decision_gets_another_id_when_its_annotation_gets_another_value() {
    let id_for = |annotation| offered(&convert(&[&ingress("cart", &[annotation]), CONTROLLER], &[]).2);
    assert_ne!(
        id_for("mirror-target: https://a.example.com/"),
        id_for("mirror-target: https://b.example.com/")
    );
}
