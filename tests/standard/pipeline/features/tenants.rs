//! A tenant's listener affects only its own filter chain, in what a running proxy gets and in the predicted drains.

use std::sync::Arc;

use gateway_pipeline::drains::{predicted, published};
use gateway_pipeline_tests::certificates::{TestCa, secret};
use gateway_pipeline_tests::manifests::{GATEWAY, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_xds::kept_names::{KeptNames, ProxyListeners, version_suffix};
use gateway_xds::message::decode::without_fields;
use gateway_xds::table::ResourceType::{Listener, Route};
use gateway_xds::table::{Resource, XdsResources};
use gateway_xds::{MetadataReader, UsualName};

const WITH_SLOTS: &str = "runtimeFlags: {enabled: [UnknownFieldWarnings]}";
const WITHOUT_SLOTS: &str = "runtimeFlags: {disabled: [FilterSlots]}";
const HTTP: &str = "protocol: HTTP, port: 80";
const HTTPS: &str = "protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: NAME}]}";
const PASSTHROUGH: &str = "protocol: TLS, port: 443, tls: {mode: Passthrough}";

fn fleet(config: &str) -> Pipeline {
    let gateway = GATEWAY.replace(
        "  listeners:",
        "  allowedListeners: {namespaces: {from: All}}\n  listeners:",
    );
    Pipeline::with_config(config, &[&gateway, &service("shop", "cart", &[("10.0.0.1", 80)])])
}

/// The ListenerSet `name` with one `listener`, a certificate and a Route. Tenants sort by their names.
fn tenant(name: &str, listener: &str) -> String {
    let kind = if listener == PASSTHROUGH {
        "TLSRoute"
    } else {
        "HTTPRoute"
    };
    let listener = listener.replace("NAME", name);
    let certificate = secret("shop", name, &TestCa::new().certificate(&format!("{name}.org")));
    format!(
        "apiVersion: gateway.networking.k8s.io/v1\nkind: ListenerSet\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec: {{parentRef: {{name: edge, namespace: infra}}, listeners: [{{name: web, hostname: {name}.org, {listener}}}]}}\n\
         ---\napiVersion: gateway.networking.k8s.io/v1\nkind: {kind}\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec: {{parentRefs: [{{kind: ListenerSet, name: {name}}}], hostnames: [{name}.org], \
         rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]}}\n---\n{certificate}"
    )
}

fn policy(kind: &str, target_kind: &str, target: &str, spec: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: {target}, namespace: shop}}\n\
         spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: {target_kind}, name: {target}}}], {spec}}}"
    )
}

fn cors(route: &str, origin: &str) -> String {
    let spec = format!("cors: {{allowOrigins: ['https://{origin}']}}");
    policy("SecurityPolicy", "HTTPRoute", route, &spec)
}

fn wire(fleet: &Pipeline) -> Arc<XdsResources> {
    Arc::clone(&fleet.output().snapshots["infra/edge"].wire)
}

/// Writes `file`, and returns the tenants that lose connections. `diff` and the agent must agree on them.
#[track_caller]
fn drained_by(fleet: &mut Pipeline, file: &str, documents: &[&str]) -> Vec<String> {
    let before = fleet.output().clone();
    fleet.write(file, documents);
    let drains = published(&before, fleet.output(), "infra/edge");
    assert_eq!(predicted(&before, fleet.output())["infra/edge"].drains, drains);
    let routes = drains.iter().flat_map(|drain| &drain.routes);
    routes
        .map(|route| route.split('/').nth(2).unwrap().to_owned())
        .collect()
}

#[test]
fn first_tenant_of_a_port_comes_and_goes_without_draining_another() {
    for config in [WITH_SLOTS, WITHOUT_SLOTS] {
        for (first, other, closed) in [
            (HTTPS, HTTPS, vec!["a"]),
            (HTTPS, PASSTHROUGH, vec!["a"]),
            (PASSTHROUGH, PASSTHROUGH, vec!["a"]),
            (HTTP, HTTP, Vec::new()),
        ] {
            let mut fleet = fleet(config);
            fleet.write("b.yaml", &[&tenant("b", other)]);
            assert_eq!(drained_by(&mut fleet, "a.yaml", &[&tenant("a", first)]), [""; 0]);
            assert_eq!(drained_by(&mut fleet, "a.yaml", &[]), closed, "{first} and {other}");
        }
    }
}

#[test]
fn tenant_with_http3_keeps_both_of_its_listeners_when_the_first_goes() {
    let mut fleet = fleet(WITH_SLOTS);
    let http3 = policy("ClientTrafficPolicy", "ListenerSet", "b", "http3: {}");
    fleet.write("b.yaml", &[&tenant("b", HTTPS), &http3]);
    fleet.write("a.yaml", &[&tenant("a", HTTPS)]);
    assert!(wire(&fleet).of(Listener).get("infra/edge/shop/a/web-quic").is_some());
    assert_eq!(drained_by(&mut fleet, "a.yaml", &[]), ["a"]);
}

#[test]
fn proxy_gets_the_same_versions_if_only_the_name_of_a_shared_chain_changes() {
    for config in [WITH_SLOTS, WITHOUT_SLOTS] {
        let mut fleet = fleet(config);
        fleet.write("b.yaml", &[&tenant("b", HTTP), &cors("b", "one.org")]);
        let before = wire(&fleet);
        let without_route = tenant("a", HTTP).replace("kind: ListenerSet, name: a", "name: nowhere");
        fleet.write("a.yaml", &[&without_route]);
        let after = wire(&fleet);
        assert_ne!(after.of(Listener), before.of(Listener));

        let mut proxy = ProxyListeners::default();
        for listener in before.of(Listener).iter() {
            let version = listener.version_info() + version_suffix(listener).unwrap().as_str();
            proxy.add_reported(&listener.name, &version);
        }
        let kept = KeptNames::new(&after, &proxy);
        let sent = kept.apply(&after);
        assert_eq!(sent.of(Listener), before.of(Listener));
        for routes in sent.of(Route).iter() {
            assert_eq!(sent.slot_plan(&routes.name), before.slot_plan(&routes.name));
            assert!(before.of(Route).get(&routes.name).is_some(), "{}", routes.name);
        }
        assert_eq!(
            kept.with_names_of_table("infra/edge/shop/b/web: not infra/edge/shop/b/web2."),
            "infra/edge/shop/a/web: not infra/edge/shop/b/web2."
        );
    }
}

/// The names that a proxy with the resources `before` keeps in those `after`.
fn kept_names(before: &XdsResources, after: &XdsResources) -> KeptNames {
    let mut proxy = ProxyListeners::default();
    for listener in before.of(Listener).iter() {
        proxy.add_sent(listener);
    }
    KeptNames::new(after, &proxy)
}

#[test]
fn proxy_keeps_no_name_if_hashed_names_are_disabled() {
    for disabled in ["HashedNames", "HashedNames, FilterSlots"] {
        let mut fleet = fleet(&format!("runtimeFlags: {{disabled: [{disabled}]}}"));
        fleet.write("b.yaml", &[&tenant("b", HTTPS)]);
        let before = wire(&fleet);
        assert_eq!(drained_by(&mut fleet, "a.yaml", &[&tenant("a", HTTPS)]), ["b"]);
        assert!(kept_names(&before, &wire(&fleet)).is_empty());
    }
}

#[test]
fn route_configuration_that_another_listener_requests_keeps_the_name_in_the_table() {
    let mut fleet = fleet(WITHOUT_SLOTS);
    fleet.write("b.yaml", &[&tenant("b", HTTP)]);
    let before = wire(&fleet);
    fleet.write("a.yaml", &[&tenant("a", HTTP)]);
    let mut after = XdsResources::clone(&wire(&fleet));
    assert_ne!(kept_names(&before, &after).apply(&after).of(Route), after.of(Route));

    // As a patch may add it.
    let first = after.of(Listener).get("infra/edge/shop/a/web").unwrap();
    let second = Resource::new("patched", without_fields(&first.body, &[1, 2]));
    after.of_mut(Listener).insert(Arc::new(second));
    let sent = kept_names(&before, &after).apply(&after);
    assert_eq!(sent.of(Route), after.of(Route));
    assert!(sent.of(Listener).get("infra/edge/shop/b/web").is_some());
}

#[test]
fn reader_of_metadata_follows_its_listener_to_another_name() {
    let format = "{name: x-owner, value: '%METADATA(ROUTE:envoy-gateway:resources)%'}";
    let headers = format!("headers: {{earlyRequestHeaders: {{set: [{format}]}}}}");
    let reader = policy("ClientTrafficPolicy", "ListenerSet", "b", &headers);
    let listeners_with_readers = |fleet: &Pipeline| {
        let mut names = Vec::new();
        for reader in fleet.output().snapshots["infra/edge"].metadata_readers.iter() {
            if let MetadataReader::Resource { name, .. } = reader {
                names.push(name.to_string());
            }
        }
        names
    };
    let mut fleet = fleet(WITH_SLOTS);
    fleet.write("b.yaml", &[&tenant("b", HTTPS)]);
    fleet.write("reader.yaml", &[&reader]);
    assert_eq!(listeners_with_readers(&fleet), ["infra/edge/shop/b/web"]);
    fleet.write("a.yaml", &[&tenant("a", HTTPS)]);
    assert_eq!(listeners_with_readers(&fleet), ["infra/edge/shop/a/web"]);
    fleet.write("reader.yaml", &[]);
    assert_eq!(listeners_with_readers(&fleet), [""; 0]);
}

#[test]
fn tenant_has_the_slots_that_its_own_filters_need_beside_any_number_of_others() {
    let slots = |fleet: &Pipeline, listener: &str| {
        let wire = wire(fleet);
        let routes = wire.of(Route).with_usual_name(UsualName::of(listener)).next().unwrap();
        wire.slot_plan(&routes.name).map_or(0, |plan| plan.slots().len())
    };
    let mut fleet = fleet(WITH_SLOTS);
    fleet.write("b.yaml", &[&tenant("b", HTTPS), &tenant("c", HTTPS)]);
    assert_eq!(drained_by(&mut fleet, "cors.yaml", &[&cors("b", "one.org")]), ["b"]);

    let many: Vec<String> = (0..100).map(|index| tenant(&format!("t{index}"), HTTPS)).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    assert_eq!(drained_by(&mut fleet, "many.yaml", &many), [""; 0]);
    assert_eq!(drained_by(&mut fleet, "cors.yaml", &[&cors("b", "two.org")]), [""; 0]);
    let listeners = ["infra/edge/http", "infra/edge/shop/b/web", "infra/edge/shop/c/web"];
    assert_eq!(listeners.map(|listener| slots(&fleet, listener)), [24, 4, 0]);

    let drained = drained_by(&mut fleet, "many.yaml", &[]);
    assert!(drained.len() == 100 && drained.iter().all(|name| name.starts_with('t')));
}

#[test]
fn tenant_with_a_wildcard_route_does_not_drain_when_a_neighbor_makes_it_check_hosts() {
    let checks_hosts = |fleet: &Pipeline| {
        let wire = wire(fleet);
        let routes = wire
            .of(Route)
            .with_usual_name(UsualName::of("infra/edge/shop/b/web"))
            .next()
            .unwrap();
        let filters = wire.slot_plan(&routes.name).unwrap().filters();
        filters.iter().any(|filter| filter.name.ends_with("malformed_host"))
    };
    let wildcard = tenant("b", HTTPS)
        .replace("hostname: b.org", "hostname: '*.b.org'")
        .replace("hostnames: [b.org], ", "");
    let protection = policy(
        "SecurityPolicy",
        "HTTPRoute",
        "c",
        "authorization: {defaultAction: Deny}",
    );
    let two_filters = "cors: {allowOrigins: ['https://one.org']}, authorization: {defaultAction: Deny}";
    for (own_policy, neighbor) in [
        (String::new(), format!("{}\n---\n{protection}", tenant("c", HTTPS))),
        (
            policy("SecurityPolicy", "HTTPRoute", "b", two_filters),
            tenant("c", PASSTHROUGH),
        ),
    ] {
        let mut fleet = fleet(WITH_SLOTS);
        fleet.write("b.yaml", &[&wildcard, &own_policy]);
        assert!(!checks_hosts(&fleet));
        assert_eq!(drained_by(&mut fleet, "c.yaml", &[&neighbor]), [""; 0]);
        assert!(checks_hosts(&fleet));
        assert_eq!(drained_by(&mut fleet, "c.yaml", &[]), ["c"]);
    }
}

#[test]
fn tenant_has_all_slots_if_the_flag_is_enabled() {
    let mut fleet = fleet("runtimeFlags: {enabled: [FilterSlots]}");
    fleet.write("b.yaml", &[&tenant("b", HTTPS)]);
    assert_eq!(drained_by(&mut fleet, "cors.yaml", &[&cors("b", "one.org")]), [""; 0]);
}
