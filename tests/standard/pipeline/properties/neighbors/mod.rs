//! Neighbors don't change each other: a Route for another host, or another backendRef, leaves the behavior of the
//! existing ones as it was.

mod manifests;

use std::collections::{BTreeMap, BTreeSet};

use manifests::{BACKENDS, EXTRAS, FILTERS, FLEETS, KINDS, POLICIES, Route, resources};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use crate::behavior::Proxy;

fn backend_ref() -> impl Strategy<Value = (&'static str, u32)> {
    (select(BACKENDS), 1..10_u32)
}

fn route() -> impl Strategy<Value = Route> {
    let backends = prop::collection::vec(backend_ref(), 1..3);
    (
        select(KINDS),
        subsequence(FILTERS, 0..3),
        select(EXTRAS),
        subsequence(POLICIES, 0..4),
        backends,
    )
        .prop_map(|(kind, filters, extra, policies, backends)| Route {
            kind,
            filters,
            extra,
            policies,
            backends,
        })
}

/// A route with only these backendRefs.
fn plain_route(kind: &'static str, backends: &[(&'static str, u32)]) -> Route {
    Route {
        kind,
        filters: Vec::new(),
        extra: "",
        policies: Vec::new(),
        backends: backends.to_vec(),
    }
}

/// Asserts that `neighbor`, whose name sorts before or after that of `own`, changes nothing for the host of `own`.
fn assert_unchanged_by_route(fleet: &str, own: &Route, neighbor: &Route, neighbor_name: &str) {
    let alone = own.manifests("own");
    let before = Proxy::from_resources(&resources(fleet, &alone)).behavior("own.example.com");
    let after = Proxy::from_resources(&resources(fleet, &(alone + &neighbor.manifests(neighbor_name))))
        .behavior("own.example.com");
    assert!(!before.is_empty(), "{own:?} is not served");
    let changed: Vec<_> = before.symmetric_difference(&after).collect();
    assert!(changed.is_empty(), "{neighbor:?} changes {own:?}: {changed:#?}");
}

/// Asserts that the backendRefs together get the traffic that each gets alone, in proportion to their weights.
fn assert_independent_backends(fleet: &str, kind: &'static str, backends: &[(&'static str, u32)]) {
    let shares = |backends: &[(&'static str, u32)]| {
        Proxy::from_resources(&resources(fleet, &plain_route(kind, backends).manifests("own")))
            .shares("own.example.com")
    };
    let total: u32 = backends.iter().map(|(_, weight)| weight).sum();
    let mut expected: BTreeMap<String, f64> = BTreeMap::new();
    for backend in backends {
        let alone = shares(&[*backend]);
        assert!(!alone.is_empty(), "{backend:?} gets no traffic");
        for (connection, share) in alone {
            *expected.entry(connection).or_default() += share * f64::from(backend.1) / f64::from(total);
        }
    }
    let together = shares(backends);
    for connection in expected.keys().chain(together.keys()).collect::<BTreeSet<_>>() {
        let [wanted, got] = [&expected, &together].map(|shares| shares.get(connection).copied().unwrap_or_default());
        assert!(
            (wanted - got).abs() < 1e-9,
            "{kind} to {backends:?}: {got} instead of {wanted} for {connection}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, max_shrink_iters: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn route_for_another_host_leaves_existing_route_unchanged(
        fleet in select(FLEETS), own in route(), neighbor in route(), name in select(&["first", "second"][..]),
    ) {
        assert_unchanged_by_route(fleet, &own, &neighbor, name);
    }

    #[test]
    fn another_backend_ref_leaves_connections_and_weights_of_existing_ones_unchanged(
        fleet in select(FLEETS),
        kind in select(&["HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute"][..]),
        backends in prop::collection::vec(backend_ref(), 2..4),
    ) {
        assert_independent_backends(fleet, kind, &backends);
    }
}

/// Random cases may miss a feature, so each one is also tried by itself.
#[test]
fn each_route_kind_filter_and_policy_of_a_neighbor_leaves_a_plain_route_unchanged() {
    let own = plain_route("HTTPRoute", &[("cart", 1)]);
    let mut neighbors: Vec<Route> = KINDS.iter().map(|kind| plain_route(kind, &[("cart", 1)])).collect();
    neighbors.extend(FILTERS.iter().map(|filter| Route {
        filters: vec![filter],
        ..own.clone()
    }));
    neighbors.extend(EXTRAS.iter().map(|extra| Route { extra, ..own.clone() }));
    neighbors.extend(POLICIES.iter().map(|policy| Route {
        policies: vec![*policy],
        ..own.clone()
    }));
    for neighbor in &neighbors {
        assert_unchanged_by_route("", &own, neighbor, "first");
    }
}

#[test]
fn policy_with_the_name_of_a_backend_does_not_replace_the_ca_of_that_backend() {
    let [backend, service] = ["green", "vault"].map(|name| plain_route("HTTPRoute", &[(name, 1)]));
    assert_unchanged_by_route("", &backend, &service, "first");
    assert_unchanged_by_route("", &service, &backend, "first");
}
