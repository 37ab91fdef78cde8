//! The CRDs that the output has to fit.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::GATEWAY_API;
use gateway_documents::pointer::{items_at, string_at};
use gateway_resources::schema::CrdSchema;
use serde_json::{Value, json};

/// Gateway API 1.5 added all of [`CrdFeatures`] to the standard channel.
const FIRST_COMPLETE_MINOR: u32 = 5;

const REDIRECT_STATUSES: &str = "/properties/spec/properties/rules/items/properties/filters/items/properties/requestRedirect/properties/statusCode/enum";

/// What a conversion uses of Gateway API, and not every supported version has.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CrdFeatures {
    pub(crate) has_listener_sets: bool,
    /// Whether a RequestRedirect filter takes 303, 307 and 308.
    has_all_redirect_statuses: bool,
    /// The version in which TLSRoutes are served.
    pub(crate) tls_route_version: Option<&'static str>,
}

impl CrdFeatures {
    pub(crate) const fn has_redirect_status(self, status: u16) -> bool {
        self.has_all_redirect_statuses || matches!(status, 301 | 302)
    }
}

/// What is known about the CRDs of the cluster that gets the output.
#[derive(Debug, Default)]
pub(crate) struct TargetCrds {
    /// The minor version of Gateway API's standard channel that the user named. It overrides the schemas of that group.
    pub(super) named_minor: Option<u32>,
    /// By group, version and kind. If there is any, the cluster has no other kinds.
    schemas: BTreeMap<[String; 3], Value>,
}

impl TargetCrds {
    pub(super) fn add_openapi(&mut self, document: &Value) {
        let Some(Value::Object(schemas)) = document.pointer("/components/schemas") else {
            return;
        };
        for schema in schemas.values() {
            if schema.pointer("/properties/spec").is_none() {
                continue;
            }
            for names in items_at(schema, "/x-kubernetes-group-version-kind") {
                let key = ["/group", "/version", "/kind"].map(|field| string_at(names, field).to_owned());
                self.schemas.insert(key, schema.clone());
            }
        }
    }

    fn is_overridden(&self, group: &str) -> bool {
        group == GATEWAY_API && self.named_minor.is_some()
    }

    fn has_schemas_of(&self, group: &str) -> bool {
        !self.is_overridden(group) && self.schemas.keys().any(|[known, _, _]| known == group)
    }

    fn schema(&self, group: &str, version: &str, kind: &str) -> Option<&Value> {
        self.schemas.get(&[group, version, kind].map(str::to_owned))
    }

    /// Whether the version of Gateway API is unknown, so that the newest is assumed.
    pub(crate) fn is_assumed(&self) -> bool {
        self.named_minor.is_none() && !self.has_schemas_of(GATEWAY_API)
    }

    pub(crate) fn features(&self) -> CrdFeatures {
        if !self.has_schemas_of(GATEWAY_API) {
            let is_complete = self.named_minor.is_none_or(|minor| minor >= FIRST_COMPLETE_MINOR);
            return CrdFeatures {
                has_listener_sets: is_complete,
                has_all_redirect_statuses: is_complete,
                tls_route_version: is_complete.then_some("v1"),
            };
        }
        let of_v1 = |kind| self.schema(GATEWAY_API, "v1", kind).unwrap_or(&Value::Null);
        let allows_sets = of_v1("Gateway")
            .pointer("/properties/spec/properties/allowedListeners")
            .is_some();
        let serves_tls_routes = |version: &&str| self.schema(GATEWAY_API, version, "TLSRoute").is_some();
        CrdFeatures {
            has_listener_sets: allows_sets && !of_v1("ListenerSet").is_null(),
            has_all_redirect_statuses: items_at(of_v1("HTTPRoute"), REDIRECT_STATUSES).contains(&json!(308)),
            tls_route_version: ["v1", "v1alpha2"].into_iter().find(serves_tls_routes),
        }
    }

    /// What the known CRDs refuse in `objects`, or would prune from them.
    pub(crate) fn refusals<'o>(&self, objects: impl Iterator<Item = &'o Value>) -> BTreeSet<String> {
        let mut compiled = BTreeMap::new();
        let mut refusals = BTreeSet::new();
        for object in objects {
            let kind = string_at(object, "/kind");
            let Some((group, version)) = string_at(object, "/apiVersion").split_once('/') else {
                continue;
            };
            // Routes would be created without the policies that protect them, so a missing group counts too.
            if self.schemas.is_empty() || self.is_overridden(group) {
                continue;
            }
            let Some(schema) = self.schema(group, version, kind) else {
                refusals.insert(format!("there is no {kind} in {group}/{version}"));
                continue;
            };
            let validator = compiled.entry(kind).or_insert_with(|| CrdSchema::new(schema.clone()));
            let result = validator.admit(&mut json!({"spec": object.get("spec")}));
            for unknown in result.unknown {
                refusals.insert(format!("{kind} has no field {}", unknown.path));
            }
            for fault in result.faults {
                refusals.insert(format!("{kind}: {}: {}", fault.path, fault.message));
            }
        }
        refusals
    }
}
