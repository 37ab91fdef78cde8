//! JSON patches of finished resources: those of one policy are all applied, or none of them.
//!
//! Each patch sees the validated result of the one before it. A resource with several patches stays in its JSON form
//! between them, and only the [`parts`] that a patch changes are validated.

mod cache;
mod parts;
mod selection;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(super) use cache::PatchCache;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::names::SYSTEM_TRUST_STORE;
use gateway_ir::merge::patch::{Allowance, apply_at_pointers, apply_one};
use gateway_ir::patch::{EnvoyPatchPolicy, JsonPatchConfig, JsonPatchOp, JsonPatchOperation, PatchResult};
use parts::{Part, changed_parts, long_lists};
use selection::has_nested_lists;
use serde_json::{Map, Value};

use super::message::json::{FieldNaming, decode_part, encode_part, from_json, to_named_json};
use super::message::rules;
use super::table::{Resource, ResourceType, XdsResources};

/// Reasons of the condition `Programmed`.
const INVALID: &str = "Invalid";
const RESOURCE_NOT_FOUND: &str = "ResourceNotFound";

/// The type and the name of a resource.
type ResourceKey = (ResourceType, String);

/// The resources that stay in their JSON form, each with the index of the last policy that patches it.
type SharedTargets = BTreeMap<ResourceKey, usize>;

/// A table after its patches.
struct PatchedTable {
    table: XdsResources,
    /// Every name that a patch has read or written, even if its policy failed.
    names: BTreeSet<ResourceKey>,
    /// One for each policy that wasn't already rejected.
    results: Vec<PatchResult>,
}

/// Applies each policy's patches in turn.
fn apply(policies: &[EnvoyPatchPolicy], table: &XdsResources) -> PatchedTable {
    let mut patcher = Patcher::new(table, shared_targets(policies));
    let mut results = patcher.apply_policies(policies);
    if patcher.has_invalid_resource {
        // All parts were valid, and yet the whole isn't. Validating the whole after each patch finds the policy.
        patcher = Patcher::new(table, SharedTargets::new());
        results = patcher.apply_policies(policies);
    }
    PatchedTable {
        table: patcher.table,
        names: patcher.names,
        results,
    }
}

/// The listeners and route configurations that several patches name.
fn shared_targets(policies: &[EnvoyPatchPolicy]) -> SharedTargets {
    let mut seen = BTreeSet::new();
    let mut shared = SharedTargets::new();
    for (index, policy) in policies.iter().enumerate() {
        for patch in &policy.json_patches {
            if let Some(kind @ (ResourceType::Listener | ResourceType::Route)) =
                ResourceType::from_type_url(&patch.r#type)
                && !seen.insert((kind, &patch.name))
            {
                shared.insert((kind, patch.name.clone()), index);
            }
        }
    }
    shared
}

/// A table while patches are applied to it.
struct Patcher {
    /// It lacks the edits that are in `documents`.
    table: XdsResources,
    shared_targets: SharedTargets,
    documents: BTreeMap<ResourceKey, Document>,
    names: BTreeSet<ResourceKey>,
    /// Whether a document turned out to be invalid when it was encoded.
    has_invalid_resource: bool,
}

/// The JSON form of a resource.
struct Document {
    json: Value,
    /// Whether the resource was valid. Otherwise, a patch must make the whole of it valid.
    was_valid: bool,
    /// Whether it has, or has had, another field with the name of a long list.
    has_nested_lists: bool,
    is_edited: bool,
}

/// How to take back what one policy has done to the documents.
#[derive(Default)]
struct UndoLog {
    /// The resources that were replaced in the table, each with the document that it had until then.
    replaced: BTreeMap<ResourceKey, Option<Document>>,
    /// The edits of the documents until then, in order.
    edits: Vec<DocumentEdit>,
}

struct DocumentEdit {
    key: ResourceKey,
    was_edited: bool,
    /// Each changed part, as it was before.
    originals: Vec<(Part, Option<Value>)>,
}

impl Patcher {
    fn new(table: &XdsResources, shared_targets: SharedTargets) -> Self {
        Self {
            table: table.clone(),
            shared_targets,
            documents: BTreeMap::new(),
            names: BTreeSet::new(),
            has_invalid_resource: false,
        }
    }

    fn apply_policies(&mut self, policies: &[EnvoyPatchPolicy]) -> Vec<PatchResult> {
        let mut results = Vec::new();
        for (index, EnvoyPatchPolicy { status, json_patches }) in policies.iter().enumerate() {
            if !status.is_refused() {
                let outcome = self.apply_all_or_none(json_patches);
                results.push(PatchResult {
                    name: status.name.clone(),
                    namespace: status.namespace.clone(),
                    fault: outcome.err(),
                });
            }
            self.encode_finished_documents(json_patches, index);
        }
        results
    }

    /// Applies the patches of one policy. If any fails, the table and the documents are unchanged.
    fn apply_all_or_none(&mut self, patches: &[JsonPatchConfig]) -> Result<(), Diagnostic> {
        // The clone shares all unchanged resources.
        let table = self.table.clone();
        let mut undo = UndoLog::default();
        let mut allowance = Allowance::FLEET;
        for (index, patch) in patches.iter().enumerate() {
            if let Err(fault) = self.apply_patch(patch, &mut allowance, &mut undo) {
                self.table = table;
                self.restore_documents(undo);
                return Err(fault.within_item("jsonPatches", index).within("spec"));
            }
        }
        Ok(())
    }

    fn apply_patch(
        &mut self,
        patch: &JsonPatchConfig,
        allowance: &mut Allowance,
        undo: &mut UndoLog,
    ) -> Result<(), Diagnostic> {
        let JsonPatchConfig {
            r#type: url,
            name,
            operation,
        } = patch;
        let Some(kind) = ResourceType::from_type_url(url) else {
            return Err(invalid("type", format!("{url:?} is not a supported xDS resource type")));
        };
        if let Some(wrong) = operation.validate() {
            return Err(wrong.within("operation"));
        }

        let has_no_path = operation.is_path_empty() && operation.is_json_path_empty();
        if let Some(value) = &operation.value
            && operation.op == JsonPatchOp::Add
            && has_no_path
        {
            return self.store(kind, value.clone(), None, undo);
        }

        let key = (kind, name.clone());
        self.names.insert(key.clone());
        if self.shared_targets.contains_key(&key) {
            return self.edit_document(&key, operation, allowance, undo);
        }
        let mut json = target_json(kind, name, &self.table)?;
        apply_one(&mut json, operation, allowance).map_err(in_operation)?;
        self.store(kind, json, Some(name), undo)
    }

    /// Applies `operation` to the document of `key`, which is made if there is none.
    fn edit_document(
        &mut self,
        key: &ResourceKey,
        operation: &JsonPatchOperation,
        allowance: &mut Allowance,
        undo: &mut UndoLog,
    ) -> Result<(), Diagnostic> {
        let kind = key.0;
        let document = match self.documents.entry(key.clone()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Document::of(key, &self.table)?),
        };
        let pointers =
            selection::pointers(kind, &document.json, document.has_nested_lists, operation).map_err(in_operation)?;
        let parts = match changed_parts(kind, &document.json, &operation.op, &pointers) {
            Some(parts) if document.was_valid => parts,
            _ => {
                let mut json = document.json.clone();
                apply_at_pointers(&mut json, operation, &pointers, allowance).map_err(in_operation)?;
                return self.store(kind, json, Some(&key.1), undo);
            }
        };

        if !undo.replaced.contains_key(key) {
            let originals = parts.iter().map(|part| (part.clone(), part.original(&document.json)));
            undo.edits.push(DocumentEdit {
                key: key.clone(),
                was_edited: document.is_edited,
                originals: originals.collect(),
            });
        }
        document.is_edited = true;
        apply_at_pointers(&mut document.json, operation, &pointers, allowance).map_err(in_operation)?;
        for part in &parts {
            validate_part(key, part, document, &self.table)?;
        }
        Ok(())
    }

    /// Validates a whole resource, and puts it into the table. It replaces `old_name`, if that is given.
    fn store(
        &mut self,
        kind: ResourceType,
        mut json: Value,
        old_name: Option<&str>,
        undo: &mut UndoLog,
    ) -> Result<(), Diagnostic> {
        limit_wait_for_missing_secrets(&mut json, &self.table);
        let resource = validated_resource(kind, &json)?;

        for name in old_name.into_iter().chain([&*resource.name]) {
            let key = (kind, name.to_owned());
            let document = self.documents.remove(&key);
            self.names.insert(key.clone());
            undo.replaced.entry(key).or_insert(document);
            self.table.of_mut(kind).remove(name);
        }
        self.table.of_mut(kind).insert(Arc::new(resource));
        Ok(())
    }

    fn restore_documents(&mut self, undo: UndoLog) {
        for (key, document) in undo.replaced {
            self.documents.remove(&key);
            if let Some(document) = document {
                self.documents.insert(key, document);
            }
        }
        for edit in undo.edits.into_iter().rev() {
            let Some(document) = self.documents.get_mut(&edit.key) else {
                continue;
            };
            document.is_edited = edit.was_edited;
            for (part, original) in edit.originals {
                part.restore(&mut document.json, original);
            }
        }
    }

    /// Moves the documents into the table that the policy at `index`, which has these `patches`, is the last to name.
    fn encode_finished_documents(&mut self, patches: &[JsonPatchConfig], index: usize) {
        for patch in patches {
            let Some(kind) = ResourceType::from_type_url(&patch.r#type) else {
                continue;
            };
            let key = (kind, patch.name.clone());
            if self.shared_targets.get(&key) == Some(&index)
                && let Some(mut document) = self.documents.remove(&key)
                && document.is_edited
            {
                limit_wait_for_missing_secrets(&mut document.json, &self.table);
                match validated_resource(kind, &document.json) {
                    Ok(resource) => self.table.of_mut(kind).insert(Arc::new(resource)),
                    Err(_) => self.has_invalid_resource = true,
                }
            }
        }
    }
}

impl Document {
    fn of((kind, name): &ResourceKey, table: &XdsResources) -> Result<Self, Diagnostic> {
        let json = target_json(*kind, name, table)?;
        let resource = table.of(*kind).get(name);
        Ok(Self {
            has_nested_lists: has_nested_lists(*kind, &json, long_lists(*kind)),
            json,
            was_valid: resource.is_some_and(|resource| rules::violation(kind.message(), &resource.body).is_none()),
            is_edited: false,
        })
    }
}

/// Checks one changed `part` of a `document`, and gives it the form that it has in a decoded resource.
fn validate_part(
    (kind, name): &ResourceKey,
    part: &Part,
    document: &mut Document,
    table: &XdsResources,
) -> Result<(), Diagnostic> {
    let Some(mut content) = part.result(&document.json) else {
        return Ok(());
    };
    let message = part.message(*kind);
    let malformed = |reason: String| invalid("operation", format!("{} {name}: {reason}", kind.label()));

    limit_wait_for_missing_secrets(&mut content, table);
    let encoded = encode_part(message, &content).map_err(malformed)?;
    if let Some(wrong) = rules::violation(message, &encoded) {
        return Err(not_accepted(*kind, &format!("{}{wrong}", part.path_prefix())));
    }
    let decoded = decode_part(message, &encoded).map_err(malformed)?;
    document.has_nested_lists |= has_nested_lists(*kind, &decoded, part.long_lists(*kind));
    part.set(&mut document.json, decoded);
    Ok(())
}

/// The resource that a patch changes, as JSON.
fn target_json(kind: ResourceType, name: &str, table: &XdsResources) -> Result<Value, Diagnostic> {
    let Some(resource) = table.of(kind).get(name) else {
        let message = format!("the xDS configuration has no {} {name:?}", kind.label());
        return Err(Diagnostic::new(FieldPath::field("name"), RESOURCE_NOT_FOUND, message));
    };
    if is_reserved(kind, name) {
        let message = format!("{name} is reserved for the shared system CA bundle and can't be patched");
        return Err(invalid("name", message));
    }
    to_named_json(kind, resource, FieldNaming::Proto).map_err(|error| invalid("name", error.message))
}

/// Encodes the result of a patch, and checks that it can be served.
fn validated_resource(kind: ResourceType, json: &Value) -> Result<Resource, Diagnostic> {
    let resource = from_json(kind, json).map_err(|error| invalid("operation", error.message))?;
    if let Some(wrong) = rules::violation(kind.message(), &resource.body) {
        return Err(not_accepted(kind, &wrong));
    }
    if is_reserved(kind, &resource.name) {
        let message = format!("the name {} is reserved for the shared system CA bundle", resource.name);
        return Err(invalid("operation", message));
    }
    Ok(resource)
}

/// The error for a result that violates one of Envoy's rules.
fn not_accepted(kind: ResourceType, wrong: &str) -> Diagnostic {
    let message = format!("Envoy does not accept the {}, whose {wrong}", kind.label());
    invalid("operation", message)
}

fn in_operation(fault: Diagnostic) -> Diagnostic {
    fault.within("operation")
}

fn is_reserved(kind: ResourceType, name: &str) -> bool {
    kind == ResourceType::Secret && name == SYSTEM_TRUST_STORE
}

/// An error in this field of a patch.
fn invalid(field: &'static str, message: String) -> Diagnostic {
    Diagnostic::new(FieldPath::field(field), INVALID, message)
}

/// Gives each reference in `json` to a secret that `table` lacks Envoy's default wait of 15 s. An unlimited wait would
/// keep a starting proxy from opening any port. Afterwards, what needs the secret fails closed.
fn limit_wait_for_missing_secrets(json: &mut Value, table: &XdsResources) {
    match json {
        Value::Object(fields) => {
            let name = fields.get("name").and_then(Value::as_str);
            if name.is_some_and(|name| table.of(ResourceType::Secret).get(name).is_none())
                && let Some(Value::Object(source)) = fields.get_mut("sds_config")
                && is_ads_with_unlimited_wait(source)
            {
                source.shift_remove("initial_fetch_timeout");
            }
            for field in fields.values_mut() {
                limit_wait_for_missing_secrets(field, table);
            }
        }
        Value::Array(items) => {
            for item in items {
                limit_wait_for_missing_secrets(item, table);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn is_ads_with_unlimited_wait(config_source: &Map<String, Value>) -> bool {
    let timeout = config_source.get("initial_fetch_timeout");
    config_source.contains_key("ads") && timeout.is_some_and(|timeout| timeout == "0s")
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use proptest::collection::vec;
    use proptest::prelude::{ProptestConfig, prop_assert, prop_assert_eq, proptest};
    use proptest::sample::select;
    use serde_json::json;

    use super::*;

    fn policy(name: &str, patches: &[(&str, Value)]) -> EnvoyPatchPolicy {
        let patch = |(name, operation): &(&str, Value)| json!({"type": ResourceType::Cluster.type_url(), "name": name, "operation": operation});
        let patches: Vec<Value> = patches.iter().map(patch).collect();
        reading::read(&json!({"name": name, "namespace": "infra", "jsonPatches": patches})).unwrap()
    }

    #[test]
    fn all_patches_of_a_policy_are_applied_or_none() {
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
                    ("b", add("/connect_timeout", json!("1s"))),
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
            .apply(&policies, &mut table)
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
            ("half", fault("spec.jsonPatches[1].name", "ResourceNotFound")),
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

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(300))]

        #[test]
        fn validating_only_changed_parts_gives_the_results_of_validating_whole_resources(
            patches in vec(vec(select(sample_patches()), 1..4), 1..8)
        ) {
            let policies: Vec<EnvoyPatchPolicy> = patches.into_iter().map(policy_with).collect();
            let table = large_resources();
            let mut by_parts = Patcher::new(&table, shared_targets(&policies));
            let mut whole = Patcher::new(&table, SharedTargets::new());
            prop_assert_eq!(by_parts.apply_policies(&policies), whole.apply_policies(&policies));
            prop_assert!(!by_parts.has_invalid_resource);
            prop_assert_eq!(by_parts.table, whole.table);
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
        let patched = apply(&[policy_with(patches.to_vec())], &large_resources());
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
            let results = cache.apply(&policies, &mut table);
            assert_eq!(results, PatchCache::default().apply(&policies, &mut fresh));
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
}
