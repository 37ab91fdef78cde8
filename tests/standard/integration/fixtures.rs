//! The fixtures of `tests/standard/pipeline` give what the agent serves and what the plugin prints.

use gateway_pipeline_tests::checkout::{TO_CART, checkout, route_policy};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_tests::agent::Agent;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::manifests::{GATEWAY, file, service};
use gateway_xds::table::ResourceType;

use crate::features::offline;

/// Manifests that give a resource of each type that proxies subscribe to.
fn manifests() -> String {
    file(&[
        &GATEWAY.replace(
            "protocol: HTTP,",
            "protocol: HTTPS, tls: {certificateRefs: [{name: shop}]},",
        ),
        &secret("infra", "shop", &TestCa::new().certificate("shop.example.com")),
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &checkout(TO_CART),
        &route_policy("SecurityPolicy", "cors: {allowOrigins: ['*']}"),
    ])
}

#[tokio::test]
async fn pipeline_fixture_has_the_resources_and_statuses_of_an_agent() {
    let manifests = manifests();
    let agent = Agent::start(&[&manifests]).await;
    let pipeline = Pipeline::new(&[&manifests]);
    let sent = agent.proxy("infra/edge").await;
    let translated = pipeline.proxy("infra/edge");
    assert_eq!(sent.names(ResourceType::Secret), ["infra/shop"]);
    for kind in ResourceType::ALL {
        assert_eq!(translated.text(kind), sent.text(kind));
    }
    for (kind, name) in [
        ("Gateway", "infra/edge"),
        ("HTTPRoute", "shop/checkout"),
        ("SecurityPolicy", "shop/route"),
    ] {
        let status = agent.status(kind, name);
        assert!(status.is_object(), "{kind} {name} has no status");
        assert_eq!(pipeline.status(kind, name), status);
    }
}

#[test]
fn translated_fixture_has_the_document_of_the_translate_command() {
    let manifests = manifests();
    let printed = offline::translated(&[], &manifests);
    let translated = gateway_pipeline_tests::translated::translated(&manifests);
    assert_eq!(printed.responses(), [None]);
    assert_eq!(translated.document, printed.document);
}
