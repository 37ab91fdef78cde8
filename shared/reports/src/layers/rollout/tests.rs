//! Tests of the findings for proxies that do not start.

use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::status::rollout::{FailureReason, RolloutFailure, StuckRollout};
use gateway_evidence::live::{FleetEvidence, InfraFacts, LiveEvidence, MaybeKnown, SnapshotFacts};
use gateway_findings::query::ExplainKind;
use gateway_findings::report::Finding;
use gateway_fixtures::{translate, with_class};
use gateway_resources::decode;

use crate::facts::ExplainContext;
use crate::facts::sources::Sources;
use crate::layers;

const IMAGE: &str = "spec.provider.kubernetes.envoyDeployment.container.image";
const MANIFESTS: &str = "\
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: edge, namespace: shop}
spec: {provider: {type: Kubernetes, kubernetes: {envoyDeployment: {container: {image: mirror.example/envoy:v1.40.9}}}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: eg
  listeners: [{name: http, port: 80, protocol: HTTP}]
  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: edge, namespace: shop}
spec: {parentRefs: [{name: edge}], rules: [{}]}
";

/// The finding with `code` of the object `shop/edge` of `kind`, when its fleet has `failure`.
fn finding(kind: ExplainKind, failure: &RolloutFailure, code: &str) -> Option<Finding> {
    let outcome = translate(decode::applied("f", &with_class(MANIFESTS)));
    let sources = Sources::default();
    let trouble = Some(failure.to_string());
    let rollout = Some(failure.clone());
    let fleet = FleetEvidence {
        snapshot: MaybeKnown::Is(SnapshotFacts {
            table: Default::default(),
            held_back: None,
        }),
        proxies: MaybeKnown::Is(Vec::new()),
        infra: MaybeKnown::Is(InfraFacts {
            wanted: 2,
            trouble,
            rollout,
            ..InfraFacts::default()
        }),
    };
    let live = LiveEvidence {
        fleets: [(Arc::from("shop/edge"), fleet)].into(),
        ..LiveEvidence::default()
    };
    let layers = layers(
        &ExplainContext::new(&outcome, &sources, Some(&live)),
        kind,
        &ObjectKey::new("shop", "edge"),
    );
    layers
        .into_iter()
        .flat_map(|layer| layer.findings)
        .find(|finding| finding.code == code)
}

fn failure(reason: FailureReason, field: &str) -> RolloutFailure {
    RolloutFailure {
        fields: vec![field.to_owned()],
        ..RolloutFailure::new(reason, "the cause")
    }
}

#[test]
fn proxy_that_does_not_start_is_reported_at_the_envoy_proxys_field_without_network_advice() {
    for code in ["EGX-4101", "EGX-6101"] {
        let found = finding(ExplainKind::Gateway, &failure(FailureReason::ImagePull, IMAGE), code).unwrap();
        assert_eq!(
            (found.object.kind.as_str(), found.path.as_deref()),
            ("EnvoyProxy", Some(IMAGE))
        );
        assert!(
            found.cause.ends_with("the cause") && !format!("{found:?}").contains("xDS port"),
            "{found:?}"
        );
    }
    let unset = finding(
        ExplainKind::Gateway,
        &failure(FailureReason::OutOfMemory, "spec.a"),
        "EGX-4101",
    )
    .unwrap();
    assert!(
        unset.path.is_none() && format!("{:?}", unset.fix).contains("can set `spec.a`"),
        "{unset:?}"
    );
}

#[test]
fn stuck_rollout_warns_on_the_gateway_and_its_envoy_proxy_and_not_on_routes() {
    let stuck = Some(StuckRollout { current: 0, desired: 2 });
    let failure = RolloutFailure {
        stuck,
        ..failure(FailureReason::ImagePull, IMAGE)
    };
    for kind in [ExplainKind::Gateway, ExplainKind::Used(ObjectKind::EnvoyProxy)] {
        let found = finding(kind, &failure, "EGX-6108").unwrap();
        assert!(
            found
                .cause
                .contains("0 of 2 proxies run the current template: the cause"),
            "{found:?}"
        );
    }
    assert_eq!(
        finding(ExplainKind::parse("httproute").unwrap(), &failure, "EGX-6108"),
        None
    );
}
