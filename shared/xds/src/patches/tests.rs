//! Tests of whole policies.

use gateway_documents::reading;
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, proptest};
use proptest::sample::select;
use serde_json::json;

use std::sync::Arc;

use gateway_ir::patch::{EnvoyPatchPolicy, JsonPatchConfig, PatchResult};
use gateway_ir::route::http::HttpRoute;
use gateway_ir::supplement::FleetPorts;
use serde_json::Value;

use super::PatchCache;
use super::names::OtherNames;
use super::patcher::{Patcher, target_json};
use super::policy::{apply, apply_policies, shared_targets};
use crate::message::encode::encode;
use crate::message::json::{from_json, virtual_host_json};
use crate::message::pb::route::{Route, VirtualHost};
use crate::route::direct_response::exception;
use crate::route::fail_closed;
use crate::table::{ResourceType, XdsResources};

fn policy(name: &str, patches: &[(&str, Value)]) -> EnvoyPatchPolicy {
    let patch = |(name, operation): &(&str, Value)| json!({"type": ResourceType::Cluster.type_url(), "name": name, "operation": operation});
    let patches: Vec<Value> = patches.iter().map(patch).collect();
    reading::read(&json!({"name": name, "namespace": "infra", "jsonPatches": patches})).unwrap()
}

#[test]
fn invalid_patch_takes_back_the_earlier_patches_of_its_policy_and_no_others() {
    let cluster = |json: &Value| Arc::new(from_json(ResourceType::Cluster, json).unwrap());
    let mut table = XdsResources::default();
    table
        .of_mut(ResourceType::Cluster)
        .insert(cluster(&json!({"name": "a"})));
    let add = |path: &str, value: Value| json!({"op": "add", "path": path, "value": value});
    let policies = [
        policy(
            "half",
            &[
                ("a", add("/connect_timeout", json!("1s"))),
                ("a", add("/connect_timeout", json!("soon"))),
            ],
        ),
        policy("unknown", &[("a", add("/there_is_none", json!(1)))]),
        policy("new", &[("c", add("", json!({"name": "c", "type": "STATIC"})))]),
        policy(
            "whole",
            &[
                ("a", add("/alt_stat_name", json!("x"))),
                ("c", add("/alt_stat_name", json!("y"))),
            ],
        ),
    ];
    let results: Vec<_> = PatchCache::default()
        .apply(&policies, &FleetPorts::default(), &mut table)
        .into_iter()
        .map(|result| {
            (
                result.name,
                result.fault.map(|fault| (fault.path.to_string(), fault.reason)),
            )
        })
        .collect();
    let fault = |path: &str, reason| Some((path.to_owned(), reason));
    let wanted = [
        ("half", fault("spec.jsonPatches[1].operation", "Invalid")),
        ("unknown", fault("spec.jsonPatches[0].operation", "Invalid")),
        ("new", None),
        ("whole", None),
    ];
    assert_eq!(results, wanted.map(|(name, fault)| (name.to_owned(), fault)));
    let clusters: Vec<_> = table.of(ResourceType::Cluster).iter().cloned().collect();
    let c = json!({"name": "c", "type": "STATIC", "altStatName": "y"});
    assert_eq!(
        clusters,
        [cluster(&json!({"name": "a", "altStatName": "x"})), cluster(&c)]
    );
}

fn route(name: &str) -> Value {
    json!({"name": name, "match": {"prefix": "/"}, "route": {"cluster": "a"}})
}

fn host(name: &str, routes: &[&str]) -> Value {
    let routes: Vec<Value> = routes.iter().map(|name| route(name)).collect();
    json!({"name": name, "domains": [name], "routes": routes})
}

fn insert(table: &mut XdsResources, kind: ResourceType, json: &Value) {
    table.of_mut(kind).insert(Arc::new(from_json(kind, json).unwrap()));
}

/// A route configuration `r` and a listener `l`.
fn large_resources() -> XdsResources {
    let mut table = XdsResources::default();
    let hosts = [host("a", &["a0", "a1", "a2"]), host("b", &["b0"])];
    insert(
        &mut table,
        ResourceType::Route,
        &json!({"name": "r", "virtual_hosts": hosts}),
    );
    let listener = json!({"name": "l", "filter_chains": [{"name": "a"}, {"name": "b"}]});
    insert(&mut table, ResourceType::Listener, &listener);
    table
}

fn patch(kind: ResourceType, name: &str, operation: &Value) -> JsonPatchConfig {
    reading::read(&json!({"type": kind.type_url(), "name": name, "operation": operation})).unwrap()
}

fn policy_with(json_patches: Vec<JsonPatchConfig>) -> EnvoyPatchPolicy {
    EnvoyPatchPolicy {
        json_patches,
        ..EnvoyPatchPolicy::default()
    }
}

/// Valid and invalid patches of [`large_resources`], at each depth.
fn sample_patches() -> Vec<JsonPatchConfig> {
    let add = |path: &str, value: Value| json!({"op": "add", "path": path, "value": value});
    let remove = |path: &str| json!({"op": "remove", "path": path});
    let nested_routes = json!({"filter_metadata": {"team": {"routes": [{"name": "a1"}]}}});
    let of_routes = [
        add("/virtual_hosts/0/routes/1/route/timeout", json!("1s")),
        add("/virtual_hosts/0/routes/0/route/prefixRewrite", json!("/x")),
        json!({"op": "replace", "path": "/virtual_hosts/0/routes/0/route/prefix_rewrite", "value": "/y"}),
        add("/virtual_hosts/0/routes/0/there_is_none", json!(1)),
        remove("/virtual_hosts/0/routes/2/match"),
        add("/virtual_hosts/0/routes/0", route("first")),
        add("/virtual_hosts/1/routes/-", route("last")),
        add("/virtual_hosts/0/routes/1", json!({"name": "without a match"})),
        add("/virtual_hosts/0/routes/9", route("beyond")),
        add("/virtual_hosts/0/routes/-/name", json!("new")),
        remove("/virtual_hosts/0/routes/1"),
        remove("/virtual_hosts/1/routes/0"),
        remove("/virtual_hosts/1/routes"),
        add("/virtual_hosts/0/includeRequestAttemptCount", json!(true)),
        remove("/virtual_hosts/0/include_request_attempt_count"),
        remove("/virtual_hosts/1/domains"),
        add("/virtual_hosts/0", host("c", &["c0", "c1"])),
        remove("/virtual_hosts/0"),
        add("/virtualHosts", json!([host("d", &["d0"])])),
        add("/request_headers_to_remove/-", json!("x")),
        add("/name", json!("renamed")),
        add("", json!({"name": "r", "virtual_hosts": [host("e", &["e0", "e1"])]})),
        json!({"op": "copy", "from": "/virtual_hosts/0/routes/0", "path": "/virtual_hosts/1/routes/0"}),
        json!({"op": "move", "from": "/virtual_hosts/0/routes/0", "path": "/virtual_hosts/1/routes/0"}),
        json!({"op": "test", "path": "/virtual_hosts/0/routes/0/name", "value": "a0"}),
        json!({"op": "add", "jsonPath": "..routes[*]", "path": "stat_prefix", "value": "s"}),
        json!({"op": "remove", "jsonPath": "..routes[*]", "path": "route/timeout"}),
        json!({"op": "remove", "jsonPath": "..routes[?(@.name =~ 'a[01]')]"}),
        json!({"op": "add", "jsonPath": "..routes[?(@.name == 'a1')]", "path": "stat_prefix", "value": "t"}),
        add("/virtual_hosts/1/routes/0/metadata", nested_routes.clone()),
        add("/virtual_hosts/0/metadata", nested_routes),
    ];
    let of_listener = [
        add("/filter_chains/1/transport_socket_connect_timeout", json!("1s")),
        add("/filter_chains/0/filters/-", json!({})),
        add("/stat_prefix", json!("s")),
        remove("/filter_chains/0"),
    ];

    let mut patches = vec![patch(ResourceType::Route, "renamed", &add("/name", json!("r")))];
    for operation in &of_routes {
        patches.push(patch(ResourceType::Route, "r", operation));
    }
    for operation in &of_listener {
        patches.push(patch(ResourceType::Listener, "l", operation));
    }
    patches
}

/// The result of one policy with `operations` on the hosts `a` and `b`, and the JSON of those afterwards. The last route of `b`
/// responds directly, and its first rewrites the host by a header.
fn patched_hosts(operations: &[Value]) -> (PatchResult, Value) {
    let mut hosts = json!([host("a", &["a0", "a1"]), host("b", &["b0"])]);
    hosts[1]["routes"][0]["route"]["host_rewrite_header"] = json!("x-host");
    let closed = json!({"name": "b1", "match": {"prefix": "/"}, "direct_response": {"status": 500}});
    hosts[1]["routes"].as_array_mut().unwrap().push(closed);
    let mut table = XdsResources::default();
    insert(
        &mut table,
        ResourceType::Route,
        &json!({"name": "r", "virtual_hosts": hosts}),
    );

    let patches = operations
        .iter()
        .map(|operation| patch(ResourceType::Route, "r", operation));
    let mut patched = apply(&[policy_with(patches.collect())], &OtherNames::new(), &table);
    let mut json = target_json(ResourceType::Route, "r", &patched.table).unwrap();
    (patched.results.remove(0), json["virtual_hosts"].take())
}

fn in_host(name: &str, op: &str, path: &str, value: &Value) -> Value {
    json!({"op": op, "jsonPath": format!("$.virtual_hosts[?(@.name=='{name}')]"), "path": path, "value": value})
}

#[test]
fn patch_that_finds_nothing_is_skipped_and_the_others_of_its_policy_apply() {
    let protection = in_host("a", "add", "/routes/0", &route("denial"));
    for missing in [
        in_host("gone", "add", "/routes/0", &route("denial")),
        in_host("b", "add", "/routes/7", &route("denial")),
        in_host("b", "replace", "/routes/1/route/cluster", &json!("other")),
        in_host("b", "add", "/routes/1/route/timeout", &json!("1s")),
        in_host("b", "add", "/routes/0/route/host_rewrite_literal", &json!("other")),
        in_host("b", "test", "/routes/0/name", &json!("other")),
        json!({"op": "remove", "path": "/virtual_hosts/5"}),
        json!({"op": "copy", "from": "/virtual_hosts/5/routes/0", "path": "/virtual_hosts/1/routes/0"}),
    ] {
        for (index, operations) in [
            [missing.clone(), protection.clone()],
            [protection.clone(), missing.clone()],
        ]
        .iter()
        .enumerate()
        {
            let (result, hosts) = patched_hosts(operations);
            assert!(result.is_partial(), "{missing}: {result:?}");
            assert!(
                result
                    .summary()
                    .contains(&format!("spec.jsonPatches[{index}].operation")),
                "{result:?}"
            );
            assert_eq!(hosts[0]["routes"][0]["name"], "denial", "{missing}");
            assert_eq!(hosts[1], patched_hosts(&[]).1[1], "{missing}");
        }
    }
}

#[test]
fn patch_of_all_routes_skips_only_those_that_it_does_not_fit() {
    for (op, path, value, patched) in [
        ("add", "/route/idle_timeout", "7s", 3),
        ("replace", "/route/cluster", "7s", 3),
        ("add", "/route/host_rewrite_literal", "7s", 2),
    ] {
        let (result, hosts) =
            patched_hosts(&[json!({"op": op, "jsonPath": "..routes[*]", "path": path, "value": value})]);
        assert!(result.is_partial(), "{path}: {result:?}");
        assert_eq!(hosts.to_string().matches(value).count(), patched, "{hosts}");
    }
}

#[test]
fn patch_that_sets_a_cluster_forwards_no_upgrade_of_a_closed_route() {
    let closed = fail_closed(Route {
        name: "closed".to_owned(),
        ..Route::default()
    });
    let host = VirtualHost {
        routes: vec![exception(&closed, &HttpRoute::default()).unwrap(), closed],
        ..VirtualHost::default()
    };
    let routes = json!({"name": "r", "virtual_hosts": [virtual_host_json(&encode(&host)).unwrap()]});
    let mut table = XdsResources::default();
    let resource = Arc::new(from_json(ResourceType::Route, &routes).unwrap());
    table.of_mut(ResourceType::Route).insert(Arc::clone(&resource));

    for operation in [
        json!({"op": "replace", "jsonPath": "..routes[?(@.name == 'closed')]", "path": "/route/cluster", "value": "a"}),
        json!({"op": "add", "jsonPath": "..routes[*].route", "path": "cluster", "value": "a"}),
        json!({"op": "replace", "path": "/virtual_hosts/0/routes/0/route", "value": {"cluster": "a"}}),
    ] {
        let policy = policy_with(vec![patch(ResourceType::Route, "r", &operation)]);
        let patched = apply(&[policy], &OtherNames::new(), &table);
        assert_eq!(
            patched.table.of(ResourceType::Route).get("r"),
            Some(&resource),
            "{operation}"
        );
        assert!(patched.results[0].fault.is_some(), "{operation}");
    }
}

#[test]
fn patch_that_is_invalid_wherever_it_applies_stops_its_policy() {
    let protection = in_host("a", "add", "/routes/0", &route("denial"));
    for invalid in [
        json!({"op": "add", "jsonPath": "..routes[*]", "path": "/route/timeout", "value": "soon"}),
        json!({"op": "add", "jsonPath": "..routes[?(", "path": "/name", "value": "a"}),
        in_host("b", "add", "/routes/1/route/there_is_none", &json!(1)),
        in_host("b", "add", "/routes/0", &json!({"name": "without a match"})),
        json!({"op": "remove", "path": "/virtual_hosts/1/domains"}),
    ] {
        let (result, hosts) = patched_hosts(&[protection.clone(), invalid.clone()]);
        assert!(result.fault.is_some() && !result.is_partial(), "{invalid}: {result:?}");
        assert_eq!(hosts, patched_hosts(&[]).1, "{invalid}");
    }
}

#[test]
fn patch_is_not_invalid_for_a_rule_that_its_resource_already_breaks() {
    let mut table = XdsResources::default();
    insert(
        &mut table,
        ResourceType::Route,
        &json!({"name": "r", "virtual_hosts": [host("a", &["a0"]), {"name": "no domains"}]}),
    );
    let protection = patch(
        ResourceType::Route,
        "r",
        &in_host("a", "add", "/routes/0", &route("denial")),
    );
    let patched = apply(&[policy_with(vec![protection])], &OtherNames::new(), &table);
    assert_eq!(patched.results[0].fault, None);
    assert_ne!(patched.table, table);
}

#[test]
fn patch_that_counts_on_a_skipped_insertion_or_test_is_skipped_too() {
    let rename = json!({"op": "replace", "path": "/virtual_hosts/0/routes/0/name", "value": "renamed"});
    let anchored = in_host("a", "replace", "/routes/0/name", &json!("renamed"));
    let in_gone = in_host("gone", "add", "/routes/0", &route("new"));
    let before_gone = json!({"op": "add", "jsonPath": "..routes[?(@.name=='gone')]", "value": route("new")});
    let removal = json!({"op": "remove", "jsonPath": "..routes[?(@.name=='gone')]"});
    for (skipped, later, applies) in [
        (&in_gone, &rename, false),
        (&in_gone, &anchored, true),
        (&before_gone, &anchored, false),
        (&removal, &rename, true),
        (&in_host("gone", "add", "/name", &json!("other")), &rename, true),
        (
            &json!({"op": "test", "path": "/virtual_hosts/0/name", "value": "b"}),
            &rename,
            false,
        ),
        (
            &in_host("a", "test", "/routes/0/name", &json!("other")),
            &anchored,
            false,
        ),
        (
            &in_host("b", "test", "/routes/0/name", &json!("other")),
            &anchored,
            true,
        ),
    ] {
        let (result, hosts) = patched_hosts(&[skipped.clone(), later.clone()]);
        assert_eq!(
            hosts[0]["routes"][0]["name"] == "renamed",
            applies,
            "{skipped}, {later}: {result:?}"
        );
    }
}

#[test]
fn patch_that_counts_on_an_insertion_is_skipped_only_where_that_is() {
    let in_all = |path: &str, name: &str| json!({"op": "add", "jsonPath": "$.virtual_hosts[*]", "path": path, "value": route(name)});
    let only_in_a = in_host("a", "add", "/routes/0", &route("third"));
    let (result, hosts) = patched_hosts(&[only_in_a, in_all("/routes/3", "first"), in_all("/routes/1", "second")]);
    assert!(result.is_partial(), "{result:?}");
    assert_eq!(hosts[0]["routes"][1]["name"], "second");
    assert_eq!(hosts[1], patched_hosts(&[]).1[1]);
}

#[test]
fn field_of_a_connection_manager_is_skipped_at_a_tcp_proxy_and_an_unknown_field_is_invalid() {
    let proxy = json!({"@type": "type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy", "stat_prefix": "a", "cluster": "a"});
    let chain = json!({"filters": [{"name": "proxy", "typed_config": proxy}]});
    let mut table = XdsResources::default();
    insert(
        &mut table,
        ResourceType::Listener,
        &json!({"name": "l", "filter_chains": [chain]}),
    );
    for (field, is_skipped) in [("server_name", true), ("there_is_none", false)] {
        let in_proxy = format!("/filter_chains/0/filters/0/typed_config/{field}");
        let patches = [("/stat_prefix", "edge"), (in_proxy.as_str(), "edge")].map(|(path, value)| {
            patch(
                ResourceType::Listener,
                "l",
                &json!({"op": "add", "path": path, "value": value}),
            )
        });
        let patched = apply(&[policy_with(patches.into())], &OtherNames::new(), &table);
        assert_eq!(
            (patched.results[0].is_partial(), patched.table != table),
            (is_skipped, is_skipped),
            "{field}"
        );
    }
}

/// Patches of [`large_resources`] that select by name, and those that rename, insert and remove what they select.
fn patches_of_names() -> Vec<JsonPatchConfig> {
    let mut operations = vec![
        json!({"op": "add", "path": "/virtual_hosts/0", "value": host("b", &["a1"])}),
        json!({"op": "add", "path": "/virtual_hosts/-", "value": host("a", &["b0"])}),
        json!({"op": "remove", "path": "/virtual_hosts/0"}),
        json!({"op": "add", "path": "/virtual_hosts/0/routes/0/there_is_none", "value": 1}),
    ];
    for (name, other, other_route) in [("a", "b", "b0"), ("b", "a", "a1")] {
        let path = format!("$.virtual_hosts[?(@.name == '{name}')]");
        operations.extend([
            in_host(name, "replace", "name", &json!(other)),
            in_host(name, "add", "routes/0", &route(other_route)),
            in_host(name, "replace", "routes/0/name", &json!(other_route)),
            json!({"op": "replace", "jsonPath": path, "value": host(other, &[other_route])}),
            json!({"op": "remove", "jsonPath": path}),
        ]);
    }
    for name in ["a1", "b0"] {
        let path = format!("..routes[?(@.name == '{name}')]");
        operations.extend([
            json!({"op": "add", "jsonPath": path, "path": "request_headers_to_remove/-", "value": "x"}),
            json!({"op": "remove", "jsonPath": path}),
        ]);
    }
    let patch = |operation| patch(ResourceType::Route, "r", operation);
    operations.iter().map(patch).collect()
}

/// Applies each list of `patches` as one policy, by parts and to whole resources.
fn assert_same_by_parts_and_whole(patches: Vec<Vec<JsonPatchConfig>>) {
    let policies: Vec<EnvoyPatchPolicy> = patches.into_iter().map(policy_with).collect();
    let table = large_resources();
    let names = OtherNames::new();
    let mut by_parts = Patcher::new(&table, Some(shared_targets(&policies, &names)));
    let mut whole = Patcher::new(&table, None);
    assert_eq!(
        apply_policies(&mut by_parts, &policies, &names),
        apply_policies(&mut whole, &policies, &names)
    );
    assert!(!by_parts.has_invalid_resource);
    assert_eq!(by_parts.table, whole.table);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn validating_only_changed_parts_gives_the_results_of_validating_whole_resources(
        patches in vec(vec(select(sample_patches()), 1..4), 1..8)
    ) {
        assert_same_by_parts_and_whole(patches);
    }

    #[test]
    fn selection_by_name_after_renames_insertions_removals_and_rollbacks_finds_what_a_new_document_has(
        patches in vec(vec(select(patches_of_names()), 1..5), 2..8)
    ) {
        assert_same_by_parts_and_whole(patches);
    }
}

#[test]
fn descent_finds_a_list_that_an_earlier_patch_has_nested_in_a_route() {
    let metadata = json!({"filter_metadata": {"team": {"routes": [{"name": "nested"}]}}});
    let operations = [
        json!({"op": "add", "path": "/virtual_hosts/1/routes/0/metadata", "value": metadata}),
        json!({"op": "add", "jsonPath": "..routes[?(@.name == 'nested')]", "path": "owner", "value": "shop"}),
    ];
    let patches = operations.map(|operation| patch(ResourceType::Route, "r", &operation));
    let patched = apply(&[policy_with(patches.to_vec())], &OtherNames::new(), &large_resources());
    assert_eq!(patched.results[0].fault, None);
    let json = target_json(ResourceType::Route, "r", &patched.table).unwrap();
    let owner = json.pointer("/virtual_hosts/1/routes/0/metadata/filter_metadata/team/routes/0/owner");
    assert_eq!(owner, Some(&json!("shop")));
}

#[test]
fn patches_are_applied_again_only_after_a_change_of_what_they_depend_on() {
    let reference = json!({"name": "key", "sds_config": {"ads": {}, "initial_fetch_timeout": "0s"}});
    let socket = json!({"name": "tls", "typed_config": {
            "@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext",
            "common_tls_context": {"tls_certificate_sds_secret_configs": [reference]}}});
    let operation = json!({"op": "add", "path": "/filter_chains/0/transport_socket", "value": socket});
    let policies = [policy_with(vec![patch(ResourceType::Listener, "l", &operation)])];

    let mut cache = PatchCache::default();
    let mut patched_listener = |original: &XdsResources| {
        let mut table = original.clone();
        let mut fresh = original.clone();
        let results = cache.apply(&policies, &FleetPorts::default(), &mut table);
        assert_eq!(
            results,
            PatchCache::default().apply(&policies, &FleetPorts::default(), &mut fresh)
        );
        assert_eq!(table, fresh);
        Arc::clone(table.of(ResourceType::Listener).get("l").unwrap())
    };

    let mut table = large_resources();
    let first = patched_listener(&table);
    insert(&mut table, ResourceType::Cluster, &json!({"name": "a"}));
    assert!(Arc::ptr_eq(&first, &patched_listener(&table)));

    insert(&mut table, ResourceType::Secret, &json!({"name": "key"}));
    let with_secret = patched_listener(&table);
    assert_ne!(with_secret, first);

    let listener = json!({"name": "l", "filter_chains": [{"name": "c"}]});
    insert(&mut table, ResourceType::Listener, &listener);
    assert_ne!(patched_listener(&table), with_secret);
}
