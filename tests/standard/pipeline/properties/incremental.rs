//! Properties of the whole pipeline: an incremental result equals one from an empty cache, the order of the inputs
//! changes nothing, and one broken object leaves the others alone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::AdmissionError;
use gateway_api::raw_object::{PolicyTarget, TargetKind};
use gateway_ir::build_report::XdsBuildReport;
use gateway_pipeline::{self as pipeline, Cache, PipelineOutput};
use gateway_pipeline_tests::certificates::{CertAndKey, TestCa, secret};
use gateway_pipeline_tests::{invariants, wire};
use gateway_resources::{Resources, decode};
use gateway_translate::decision::ParentOutcome;
use gateway_translate::status::object::{HeldFleets, Statuses, object_statuses};
use proptest::prelude::*;
use proptest::sample::Index;

/// One of a small universe of objects, in one of several variants, so that histories collide often.
#[derive(Clone, Debug)]
struct Change {
    object: u8,
    variant: u8,
    remove: bool,
    /// The one fleet whose proxies reject it.
    rejected_by: Option<&'static str>,
}

/// The delivery state of a translation that no proxy receives.
static NOTHING_SERVED: XdsBuildReport = XdsBuildReport {
    patched: Vec::new(),
    refused: Vec::new(),
};

fn change() -> impl Strategy<Value = Change> {
    let rejected_by = prop::option::weighted(0.2, prop::sample::select(&["infra/gw1", "infra/gw2"][..]));
    (0..OBJECTS, any::<u8>(), prop::bool::weighted(0.25), rejected_by).prop_map(
        |(object, variant, remove, rejected_by)| Change {
            object,
            variant,
            remove,
            rejected_by,
        },
    )
}

const OBJECTS: u8 = 56;

/// Two certificates with their keys; the same ones as long as the process runs.
static PAIRS: LazyLock<[CertAndKey; 2]> =
    LazyLock::new(|| ["shop.example.com", "a.example.com"].map(|host| TestCa::new().certificate(host)));

/// A configuration that enables every kind in the universe.
fn config() -> Config {
    Config {
        backend_enabled: true,
        envoy_patch_policy_enabled: true,
        ..Config::default()
    }
}

/// The object `number` of the universe in one of its variants.
fn object(number: u8, variant: u8) -> AnyObject {
    let v = usize::from(variant);
    let pick = |choices: &[&'static str], shift: usize| choices[(v >> shift) % choices.len()];
    let text = match number {
        0 => format!(
            r#"{{"apiVersion":"gateway.networking.k8s.io/v1","kind":"GatewayClass","metadata":{{"name":"eg"}},"spec":{{"controllerName":"{}"{}}}}}"#,
            pick(
                &[
                    "gateway.envoyproxy.io/gatewayclass-controller",
                    "gateway.envoyproxy.io/gatewayclass-controller",
                    "example.com/other"
                ],
                0
            ),
            pick(
                &[
                    "",
                    "",
                    r#","parametersRef":{"group":"gateway.envoyproxy.io","kind":"EnvoyProxy","name":"settings","namespace":"infra"}"#
                ],
                1
            ),
        ),
        1 | 2 => format!(
            r#"{{"apiVersion":"gateway.networking.k8s.io/v1","kind":"Gateway","metadata":{{"name":"gw{number}","namespace":"infra","generation":{v}}},"spec":{{"gatewayClassName":"{}","listeners":[{{"name":"a","protocol":"HTTP","port":{},"hostname":"{}","allowedRoutes":{{"namespaces":{}}}}},{{"name":"b","protocol":"{}","port":8080}},{{"name":"c","protocol":"TLS","port":8443,"hostname":"*.example.com","tls":{{"mode":"Passthrough"}},"allowedRoutes":{{"namespaces":{{"from":"All"}}}}}},{{"name":"d","protocol":"{}","port":5353,"allowedRoutes":{{"namespaces":{{"from":"All"}}}}}},{{"name":"e","protocol":"HTTPS","port":9443,"hostname":"{}","tls":{{"certificateRefs":[{}]}},"allowedRoutes":{{"namespaces":{{"from":"All"}}}}}}],"allowedListeners":{{"namespaces":{}}}{}}}}}"#,
            pick(&["eg", "eg", "eg", "absent"], 0),
            pick(&["80", "80", "8080"], 2),
            pick(&["*.example.com", "shop.example.com", "other.org"], 3),
            pick(
                &[
                    r#"{"from":"All"}"#,
                    r#"{"from":"Same"}"#,
                    r#"{"from":"Selector","selector":{"matchLabels":{"team":"x"}}}"#
                ],
                4
            ),
            pick(&["HTTP", "HTTP", "TCP", "BOGUS"], 5),
            pick(&["TCP", "UDP"], 6),
            pick(&["*", "shop.example.com"], 7),
            pick(
                &[
                    r#"{"name":"one"}"#,
                    r#"{"name":"one"},{"name":"two"}"#,
                    r#"{"name":"two","namespace":"apps"}"#
                ],
                1
            ),
            pick(
                &[
                    r#"{"from":"All"}"#,
                    r#"{"from":"Same"}"#,
                    r#"{"from":"Selector","selector":{"matchLabels":{"team":"x"}}}"#,
                    "{}"
                ],
                2
            ),
            pick(
                &[
                    "",
                    r#","infrastructure":{"parametersRef":{"group":"gateway.envoyproxy.io","kind":"EnvoyProxy","name":"settings"}}"#
                ],
                1
            ),
        ),
        3..=10 => format!(
            r#"{{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":{{"name":"r{number}","namespace":"{}"{}}},"spec":{{"parentRefs":[{{"name":"gw{}","namespace":"infra"{}}}],{}"rules":[{{"matches":[{{"path":{{"type":"{}","value":"/{}"}}{}}}]{},"backendRefs":[{{"name":"s{}","port":80{}}}]}}]}}}}"#,
            pick(&["apps", "infra"], 0),
            pick(&["", r#","creationTimestamp":"2026-01-01T00:00:00Z""#], 1),
            1 + v % 2,
            pick(
                &[
                    "",
                    r#","sectionName":"a""#,
                    r#","sectionName":"zzz""#,
                    r#","port":8080"#
                ],
                2
            ),
            pick(
                &[
                    "",
                    r#""hostnames":["shop.example.com"],"#,
                    r#""hostnames":["a.example.com","b.example.com"],"#,
                    r#""hostnames":["other.org"],"#
                ],
                3
            ),
            pick(&["PathPrefix", "Exact", "RegularExpression"], 4),
            pick(&["", "a", "a(", "b/c"], 5),
            pick(&["", r#","headers":[{"name":"x","value":"1"}]"#], 6),
            pick(
                &[
                    "",
                    r#","filters":[{"type":"RequestRedirect","requestRedirect":{"scheme":"https"}}]"#,
                    r#","filters":[{"type":"RequestMirror","requestMirror":{"backendRef":{"name":"s1","port":80}}}]"#
                ],
                7
            ),
            v % 3,
            pick(&["", r#","namespace":"infra""#, r#","weight":0"#], 1),
        ),
        11..=16 => format!(
            r#"{{"apiVersion":"v1","kind":"Service","metadata":{{"name":"s{}","namespace":"{}"}},"spec":{{"type":"{}","clusterIP":"{}","ports":[{{"name":"http","port":{},"targetPort":8080,"protocol":"TCP"}}]}}}}"#,
            (number - 11) % 3,
            if number < 14 { "apps" } else { "infra" },
            pick(&["ClusterIP", "ClusterIP", "ExternalName"], 0),
            pick(&["10.0.0.1", "None"], 2),
            pick(&["80", "80", "81"], 3),
        ),
        17..=20 => format!(
            r#"{{"apiVersion":"discovery.k8s.io/v1","kind":"EndpointSlice","metadata":{{"name":"s{number}","namespace":"{}","labels":{{"kubernetes.io/service-name":"s{}"}}}},"addressType":"IPv4","ports":[{{"name":"http","port":8080,"protocol":"TCP"}}],"endpoints":[{{"addresses":["10.1.{number}.{variant}"],"conditions":{{"ready":{}}}}}]}}"#,
            if number < 19 { "apps" } else { "infra" },
            v % 3,
            v % 4 != 0,
        ),
        21 => format!(
            r#"{{"apiVersion":"gateway.networking.k8s.io/v1","kind":"ReferenceGrant","metadata":{{"name":"g","namespace":"infra"}},"spec":{{"from":[{{"group":"gateway.networking.k8s.io","kind":"HTTPRoute","namespace":"{}"}},{{"group":"gateway.envoyproxy.io","kind":"SecurityPolicy","namespace":"apps"}}],"to":[{{"group":"","kind":"Service"}},{{"group":"gateway.networking.k8s.io","kind":"HTTPRoute"}}]}}}}"#,
            pick(&["apps", "infra"], 0)
        ),
        22 => format!(
            r#"{{"apiVersion":"v1","kind":"Namespace","metadata":{{"name":"apps","labels":{{"team":"{}"}}}}}}"#,
            pick(&["x", "y"], 0)
        ),
        23 => r#"{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"infra"}}"#.to_owned(),
        30 | 31 => {
            let [first, second] = &*PAIRS;
            let pair = match v % 4 {
                0 | 1 => first.clone(),
                2 => second.clone(),
                _ => CertAndKey {
                    certificate: second.certificate.clone(),
                    key: first.key.clone(),
                },
            };
            secret(
                pick(&["infra", "apps"], 2),
                if number == 30 { "one" } else { "two" },
                &pair,
            )
        }
        32 => format!(
            "{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: EnvoyProxy, metadata: {{name: settings, namespace: infra}}, spec: {{routingType: {}, mergeGateways: {}{}}}}}",
            pick(&["Endpoint", "Service"], 0),
            pick(&["false", "true"], 1),
            pick(&["", ", mergeBackends: {}"], 2),
        ),
        33 => format!(
            "{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: Backend, metadata: {{name: outside, namespace: apps}}, spec: {{endpoints: [{}]}}}}",
            pick(
                &[
                    "{ip: {address: 192.0.2.1, port: 80}}",
                    "{fqdn: {hostname: outside.example.com, port: 80}}",
                    "{unix: {path: /run/outside.sock}}"
                ],
                0
            ),
        ),
        34 => format!(
            "{{apiVersion: multicluster.x-k8s.io/v1alpha1, kind: ServiceImport, metadata: {{name: far, namespace: apps}}, spec: {{type: {}, ips: [10.9.0.1], ports: [{{name: http, port: 80, protocol: TCP}}]}}}}",
            pick(&["ClusterSetIP", "Headless"], 0),
        ),
        35 => format!(
            "{{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {{name: far, namespace: apps, labels: {{multicluster.kubernetes.io/service-name: far}}}}, addressType: {}, ports: [{{name: http, port: 8080, protocol: TCP}}], endpoints: [{{addresses: [{}]}}]}}",
            pick(&["IPv4", "FQDN"], 0),
            pick(&["10.2.0.1", "far.example.com"], 0),
        ),
        36 => format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: ReferenceGrant, metadata: {{name: secrets, namespace: apps}}, spec: {{from: [{{group: gateway.networking.k8s.io, kind: Gateway, namespace: {}}}], to: [{{group: '', kind: Secret{}}}]}}}}",
            pick(&["infra", "apps"], 0),
            pick(&["", ", name: one"], 1),
        ),
        37 | 38 => format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {{name: b{number}, namespace: apps}}, spec: {{parentRefs: [{{name: gw1, namespace: infra}}, {{name: gw2, namespace: infra}}], hostnames: [shop.example.com], rules: [{{backendRefs: [{}{}]{}}}]}}}}",
            pick(
                &[
                    "{group: gateway.envoyproxy.io, kind: Backend, name: outside}",
                    "{group: multicluster.x-k8s.io, kind: ServiceImport, name: far, port: 80}"
                ],
                0
            ),
            pick(&["", ", {name: s0, port: 80, weight: 3}"], 1),
            pick(
                &[
                    "",
                    ", timeouts: {request: 1s}",
                    ", retry: {attempts: 2}",
                    ", sessionPersistence: {sessionName: a}",
                    ", filters: [{type: CORS, cors: {allowOrigins: ['*']}}]"
                ],
                2
            ),
        ),
        39..=45 => {
            let (kind, spec) = [
                ("SecurityPolicy", "jwt: {}"),
                ("SecurityPolicy", "cors: {}, mergeType: JSONMerge"),
                ("ClientTrafficPolicy", "tls: {clientValidation: {}}"),
                ("BackendTrafficPolicy", "rateLimit: {}"),
                ("EnvoyExtensionPolicy", "wasm: [{}]"),
                ("EnvoyPatchPolicy", "jsonPatches: [{}]"),
                ("BackendTLSPolicy", "validation: {}"),
            ][usize::from(number) - 39];
            let group = if number == 45 {
                "networking.k8s.io/v1"
            } else {
                "envoyproxy.io/v1alpha1"
            };
            let attached = match number {
                45 => pick(
                    &[
                        "{kind: Service, name: s0}",
                        "{kind: Service, name: s1, sectionName: http}",
                        "{kind: Backend, name: outside}",
                    ],
                    0,
                ),
                42 => pick(
                    &[
                        "{kind: HTTPRoute, name: r3}",
                        "{kind: HTTPRoute, name: r4}",
                        "{kind: TCPRoute, name: l25}",
                    ],
                    0,
                ),
                _ => pick(
                    &[
                        "{kind: Gateway, name: gw1}",
                        "{kind: Gateway, name: gw2, sectionName: a}",
                        "{kind: HTTPRoute, name: r5}",
                    ],
                    0,
                ),
            };
            let selector = pick(
                &[
                    "",
                    "",
                    ", targetSelectors: [{kind: HTTPRoute, namespaces: {from: All}}]",
                ],
                3,
            );
            let namespace = pick(&["infra", "apps"], 2);
            format!(
                "{{apiVersion: gateway.{group}, kind: {kind}, metadata: {{name: p{number}, namespace: {namespace}}}, spec: {{targetRefs: [{attached}]{selector}, {spec}}}}}"
            )
        }
        46 | 47 => format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, metadata: {{name: set{number}, namespace: apps, labels: {{team: {}}}, creationTimestamp: '{}'}}, spec: {{parentRef: {{name: {}, namespace: infra}}, listeners: [{{name: a, protocol: {}, port: {}, hostname: {}}}, {{name: own, protocol: HTTPS, port: 9443, hostname: {}, tls: {{certificateRefs: [{{name: one{}}}]}}}}]}}}}",
            pick(&["x", "y"], 0),
            pick(&["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"], 1),
            pick(&["gw1", "gw1", "gw2", "absent"], 2),
            pick(&["HTTP", "HTTP", "TLS"], 3),
            pick(&["80", "8080", "9000"], 4),
            pick(&["shop.example.com", "'*.example.com'"], 5),
            pick(&["shop.example.com", "more.example.com"], 6),
            pick(&["", ", namespace: infra"], 7),
        ),
        48 | 49 => format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: {}, metadata: {{name: of-set, namespace: apps}}, spec: {{parentRefs: [{{kind: ListenerSet, name: set{}{}}}{}], rules: [{{name: first, backendRefs: [{{name: s{}, port: 80}}]}}]}}}}",
            if number == 48 { "HTTPRoute" } else { "GRPCRoute" },
            46 + v % 2,
            pick(&["", ", sectionName: a", ", port: 9443"], 1),
            pick(&["", ", {name: gw1, namespace: infra}"], 2),
            v % 3,
        ),
        50..=55 => {
            let (kind, spec) = [
                (
                    "ClientTrafficPolicy",
                    [
                        "path: {disableMergeSlashes: true}",
                        "timeout: {http: {idleTimeout: soon}}",
                    ],
                ),
                ("ClientTrafficPolicy", ["connection: {bufferLimit: 32Ki}", "http3: {}"]),
                (
                    "BackendTrafficPolicy",
                    ["timeout: {http: {requestTimeout: 3s}}", "requestBuffer: {limit: 1Ki}"],
                ),
                (
                    "BackendTrafficPolicy",
                    [
                        "retry: {numRetries: 2}",
                        "mergeType: StrategicMerge, retry: {numRetries: 3}",
                    ],
                ),
                ("SecurityPolicy", ["cors: {allowOrigins: ['*']}", "jwt: {}"]),
                ("EnvoyExtensionPolicy", ["lua: []", "lua: [{}]"]),
            ][usize::from(number) - 50];
            let attached = pick(
                &[
                    "targetRefs: [{kind: ListenerSet, name: set46}]",
                    "targetRefs: [{kind: ListenerSet, name: set47, sectionName: a}]",
                    "targetSelectors: [{kind: ListenerSet, matchLabels: {team: x}}]",
                    "targetRefs: [{kind: HTTPRoute, name: of-set}, {kind: ListenerSet, name: set46, sectionName: none}]",
                    "targetSelectors: [{kind: Gateway, namespaces: {from: All}}]",
                ],
                0,
            );
            format!(
                "{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: {kind}, metadata: {{name: p{number}, namespace: apps, creationTimestamp: '{}'}}, spec: {{{attached}, {}}}}}",
                pick(&["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"], 3),
                spec[(v >> 4) % 2],
            )
        }
        _ => format!(
            r#"{{"apiVersion":"gateway.networking.k8s.io/v1","kind":"{}","metadata":{{"name":"l{number}","namespace":"{}"{}}},"spec":{{"parentRefs":[{{"name":"gw{}","namespace":"infra"{}}}],{}"rules":[{{"backendRefs":[{{"name":"s{}","port":80{}}}]}}{}]}}}}"#,
            ["TLSRoute", "TCPRoute", "UDPRoute"][usize::from(number) % 3],
            pick(&["apps", "infra"], 0),
            pick(&["", r#","creationTimestamp":"2026-01-01T00:00:00Z""#], 1),
            1 + v % 2,
            pick(&["", "", r#","sectionName":"c""#, r#","port":5353"#], 2),
            if number.is_multiple_of(3) {
                r#""hostnames":["shop.example.com","other.org"],"#
            } else {
                ""
            },
            v % 3,
            pick(&["", r#","namespace":"infra""#, r#","weight":0"#], 3),
            pick(&["", "", "", r#",{"backendRefs":[{"name":"s0","port":80}]}"#], 5),
        ),
    };
    decoded(&text)
}

/// The only object in `text`.
fn decoded(text: &str) -> AnyObject {
    let decoded = decode::manifests("universe", text);
    assert!(decoded.errors.is_empty(), "{:?}", decoded.errors);
    decoded
        .objects
        .into_iter()
        .next()
        .map(|decoded| decoded.object)
        .expect("one object")
}

/// The name of a policy that is attached to nothing.
const UNRELATED: &str = "unrelated";

/// Everything a consumer can see of an outcome, statuses included.
fn visible(outcome: &PipelineOutput) -> String {
    let mut text = format!("{:?}\n", outcome.translation);
    let mut statuses = object_statuses(
        &outcome.resources,
        &config(),
        &outcome.translation,
        None,
        &NOTHING_SERVED,
    );
    // The status of the unrelated policy itself is expected to appear.
    statuses.retain(|status| status.metadata.get("name").is_none_or(|name| &**name != UNRELATED));
    text.push_str(&format!("{statuses:?}\n"));
    for (key, snapshot) in &outcome.snapshots {
        text.push_str(&format!(
            "{key}: {:?}\n{:?}\n{:?}\n{}\n{:?}\n",
            snapshot.table,
            snapshot.problems,
            snapshot.held_back,
            snapshot.wire.version(),
            snapshot.metadata_readers
        ));
    }
    text
}

fn fresh(resources: &Resources) -> PipelineOutput {
    pipeline::run_for_proxies(resources, &config(), &mut Cache::default())
}

fn statuses<'a>(outcome: &'a PipelineOutput, config: &'a Config, held: &'a HeldFleets) -> Statuses<'a> {
    Statuses {
        resources: &outcome.resources,
        config,
        translation: &outcome.translation,
        live: None,
        held,
        served: &NOTHING_SERVED,
    }
}

fn initial_objects() -> Vec<AnyObject> {
    (0..OBJECTS).map(|number| object(number, 0)).collect()
}

fn rejection() -> AdmissionError {
    AdmissionError {
        path: String::new(),
        message: "rejected by Envoy: no".to_owned(),
    }
}

/// After each change, the result equals one from an empty cache, and every changed status is reported.
fn check_each_change(changes: &[Change]) -> Result<(), TestCaseError> {
    let config = config();
    let mut resources: Resources = initial_objects().into_iter().collect();
    resources.set_runtime_flags(std::sync::Arc::default());
    let mut cache = Cache::default();
    let mut before = pipeline::run_for_proxies(&resources, &config, &mut cache);
    for change in changes {
        let object = object(change.object, change.variant);
        if change.remove {
            resources.remove(&object);
        } else {
            resources.insert(object.clone());
            if let Some(ir_key) = change.rejected_by {
                resources.insert_for_fleet(&ir_key.into(), object.with_rejection(rejection()));
            }
        }
        let incremental = pipeline::run_for_proxies(&resources, &config, &mut cache);
        prop_assert_eq!(visible(&incremental), visible(&fresh(&resources)));
        let held = HeldFleets::new();
        let old = statuses(&before, &config, &held);
        let new = statuses(&incremental, &config, &held);
        let changed = new.changed_since(&old);
        let subjects: BTreeSet<_> = old.subjects().into_iter().chain(new.subjects()).collect();
        for subject in subjects.difference(&changed) {
            prop_assert!(
                old.of(subject) == new.of(subject),
                "the changed status of {} is not reported",
                subject
            );
        }
        before = incremental;
    }
    Ok(())
}

#[test]
fn decisions_about_a_policy_keep_their_order_when_fleets_get_own_versions_of_objects() {
    let changes = [
        (45, 188, None),
        (3, 0, Some("infra/gw1")),
        (0, 0, None),
        (0, 0, None),
        (0, 40, Some("infra/gw2")),
        (4, 221, None),
    ];
    let changes = changes.map(|(object, variant, rejected_by)| Change {
        object,
        variant,
        remove: false,
        rejected_by,
    });
    check_each_change(&changes).unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn an_incremental_result_equals_one_from_an_empty_cache_in_1_to_5_changes(
        changes in prop::collection::vec(change(), 1..=5),
    ) {
        check_each_change(&changes)?;
    }

    #[test]
    fn an_incremental_result_equals_one_from_an_empty_cache_in_6_to_10_changes(
        changes in prop::collection::vec(change(), 6..=10),
    ) {
        check_each_change(&changes)?;
    }

    #[test]
    fn an_incremental_result_equals_one_from_an_empty_cache_in_11_to_15_changes(
        changes in prop::collection::vec(change(), 11..=15),
    ) {
        check_each_change(&changes)?;
    }

    #[test]
    fn an_incremental_result_equals_one_from_an_empty_cache_in_16_to_19_changes(
        changes in prop::collection::vec(change(), 16..=19),
    ) {
        check_each_change(&changes)?;
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn pipeline_output_does_not_depend_on_input_order(
        variants in prop::collection::vec(any::<u8>(), usize::from(OBJECTS)),
        order in prop::collection::vec(any::<Index>(), usize::from(OBJECTS)),
    ) {
        let objects: Vec<AnyObject> = (0..OBJECTS).zip(variants).map(|(number, variant)| object(number, variant)).collect();
        // Two variants of a route differ in namespace and may be two objects; each (kind, key) occurs once here.
        let mut shuffled = objects.clone();
        for (at, index) in order.iter().enumerate() {
            let other = index.index(shuffled.len());
            shuffled.swap(at, other);
        }
        let a: Resources = objects.into_iter().collect();
        let b: Resources = shuffled.into_iter().collect();
        prop_assert_eq!(visible(&fresh(&a)), visible(&fresh(&b)));
    }

    #[test]
    fn every_snapshot_is_consistent_and_shared_clusters_agree(
        variants in prop::collection::vec(any::<u8>(), usize::from(OBJECTS)),
    ) {
        let outcome = fresh(&(0..OBJECTS).zip(variants).map(|(number, variant)| object(number, variant)).collect());
        for snapshot in outcome.snapshots.values().filter(|snapshot| snapshot.held_back.is_none()) {
            prop_assert_eq!(invariants::violations(&snapshot.table), [] as [&str; 0]);
            let wrongly_sent = wire::violations(&snapshot.table, &snapshot.wire, &snapshot.metadata_readers);
            prop_assert_eq!(wrongly_sent, [] as [&str; 0]);
        }
        // All routes that share a cluster define it identically.
        let mut shared = BTreeMap::new();
        for parent in outcome.translation.routes.values().flat_map(|route| &route.parents) {
            let ParentOutcome::Ours { ir_key, listeners, .. } = &parent.outcome else { continue };
            for cluster in listeners.iter().flat_map(|listener| &listener.clusters) {
                let first = shared.entry((ir_key, &cluster.name)).or_insert(cluster);
                prop_assert_eq!(&*first, &cluster);
            }
        }
    }

    #[test]
    fn object_that_one_fleet_rejects_is_closed_there_and_changes_no_other_fleet(
        variants in prop::collection::vec(prop_oneof![Just(0), any::<u8>()], usize::from(OBJECTS)),
        number in prop_oneof![3..=10_u8, 24..=31_u8, 37..=55_u8],
    ) {
        let rejected = object(number, variants[usize::from(number)]).with_rejection(rejection());
        let written: Resources = (0..OBJECTS).zip(variants).map(|(number, variant)| object(number, variant)).collect();
        let mut for_one = written.clone();
        let mut for_all = written.clone();
        for_one.insert_for_fleet(&"infra/gw1".into(), rejected.clone());
        for_all.insert(rejected);

        let written = fresh(&written);
        let for_all = fresh(&for_all);
        for (ir_key, snapshot) in &fresh(&for_one).snapshots {
            let expected = if &**ir_key == "infra/gw1" { &for_all } else { &written };
            prop_assert!(snapshot.wire.has_versions_of(&expected.snapshots[ir_key].wire), "{}", ir_key);
        }
    }

    /// The policy's target doesn't exist.
    #[test]
    fn an_unrelated_policy_changes_nothing(
        variants in prop::collection::vec(any::<u8>(), usize::from(OBJECTS)),
        (number, variant) in (prop_oneof![39..=45_u8, 50..=55_u8], any::<u8>()),
    ) {
        let resources: Resources = (0..OBJECTS).zip(variants).map(|(number, variant)| object(number, variant)).collect();
        let mut cache = Cache::default();
        let before = pipeline::run(&resources, &config(), &mut cache);
        let AnyObject::Raw(policy) = object(number, variant) else {
            return Err(TestCaseError::fail(format!("object {number} is not a policy")));
        };
        let mut policy = (*policy).clone();
        policy.id.key.name = UNRELATED.into();
        policy.metadata.name = UNRELATED.to_owned();
        policy.targets = vec![PolicyTarget::Named { kind: TargetKind::ListenerSet, name: "nobody".into(), section: None }];
        let mut with = resources.clone();
        with.insert(policy.into());
        let after = pipeline::run(&with, &config(), &mut cache);
        prop_assert_eq!(visible(&before), visible(&after));
    }
}

#[test]
fn one_invalid_route_leaves_fifty_valid_routes_serving() {
    let mut objects = initial_objects();
    // The invalid policies of the universe would close the valid routes.
    objects.retain(|object| !matches!(object, AnyObject::Raw(_)));
    for number in 0..50 {
        let text = format!(
            r#"{{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":{{"name":"good{number}","namespace":"infra"}},"spec":{{"parentRefs":[{{"name":"gw1"}}],"hostnames":["good{number}.example.com"],"rules":[{{"backendRefs":[{{"name":"s0","port":80}}]}}]}}}}"#
        );
        objects.push(decoded(&text));
    }
    let broken = [
        r#"{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":{"name":"broken","namespace":"infra"},"spec":{"parentRefs":[{"name":"gw1"}],"rules":[{"matches":[{"path":{"type":"RegularExpression","value":"a("}}],"backendRefs":[{"name":"s0","port":80}]}]}}"#,
        r#"{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":{"name":"broken","namespace":"infra"},"spec":{"parentRefs":[{"name":"gw1"}],"hostnames":["not a host name"],"rules":[{"filters":[{"type":"URLRewrite","urlRewrite":{"path":{"type":"ReplacePrefixMatch"}}}]}]}}"#,
        r#"{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":{"name":"broken","namespace":"infra"},"spec":{"parentRefs":[{"name":"gw1"}],"rules":[{"timeouts":{"request":"1s","backendRequest":"5s"},"backendRefs":[{"name":"nowhere"}]}]}}"#,
    ];
    for text in broken {
        let mut with_broken = objects.clone();
        with_broken.push(decoded(text));
        let resources: Resources = with_broken.into_iter().collect();
        let outcome = fresh(&resources);
        let snapshot = outcome.snapshots.get("infra/gw1").expect("the Gateway has a fleet");
        assert!(snapshot.held_back.is_none(), "held back because of {text}");
        let clusters: Vec<&str> = snapshot
            .table
            .of(gateway_xds::table::ResourceType::Cluster)
            .iter()
            .map(|cluster| &*cluster.name)
            .collect();
        for number in 0..50 {
            let name = format!("httproute/infra/good{number}/rule/0");
            assert!(clusters.contains(&name.as_str()), "{name} is not served beside {text}");
        }
    }
}

#[test]
fn new_service_of_one_fleet_retranslates_only_that_fleet() {
    let gateway = |name: &str| {
        decoded(&format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {{name: {name}, namespace: infra}}, \
             spec: {{gatewayClassName: eg, listeners: [{{name: http, protocol: HTTP, port: 80}}]}}}}"
        ))
    };
    let class = decoded(
        "{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: eg}, \
         spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}}",
    );
    let service = |owner: &str| {
        decoded(&format!(
            "{{apiVersion: v1, kind: Service, spec: {{ports: [{{port: 80}}]}}, metadata: {{name: proxies, namespace: \
             envoy-gateway-system, labels: {{gateway.envoyproxy.io/owning-gateway-namespace: infra, \
             gateway.envoyproxy.io/owning-gateway-name: {owner}}}}}}}"
        ))
    };
    let mut resources: Resources = [class, gateway("a"), gateway("b"), gateway("c")].into_iter().collect();
    let mut cache = Cache::default();
    let mut before = pipeline::run(&resources, &config(), &mut cache).translation.fleets;
    for (owner, expected) in [("a", &["infra/a"][..]), ("b", &["infra/a", "infra/b"])] {
        resources.insert(service(owner));
        let after = pipeline::run(&resources, &config(), &mut cache).translation.fleets;
        let changed = after
            .iter()
            .filter(|(key, fleet)| !std::sync::Arc::ptr_eq(&before[*key], fleet));
        assert_eq!(changed.map(|(key, _)| &**key).collect::<Vec<_>>(), expected);
        before = after;
    }
}
