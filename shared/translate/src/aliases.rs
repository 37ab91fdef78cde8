//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use crate::{attachment, decision, engine, fleets, parent, policies, routes, status, translate};

#[doc(hidden)]
impl attachment::parents::AttachingRoute<'_> {
    #[deprecated]
    pub const fn has_the_rules_of_its_kind(&self) -> bool {
        self.has_valid_rule_count()
    }
}

#[doc(hidden)]
impl decision::ParentDecision {
    #[deprecated]
    pub fn below_http(
        &self,
    ) -> impl Iterator<Item = (&decision::ListenerDecision, &gateway_ir::listener::layer4::Layer4Route)> {
        self.layer4_routes()
    }

    #[deprecated]
    pub fn met(&self) -> &[decision::ListenerDecision] {
        self.listeners()
    }
}

#[doc(hidden)]
impl decision::RouteKind {
    #[deprecated]
    pub const fn row(self) -> gateway_api::kinds::ObjectKind {
        self.object_kind()
    }

    #[deprecated]
    pub const fn speaks(self) -> gateway_ir::destination::AppProtocol {
        self.upstream_protocol()
    }
}

#[doc(hidden)]
impl engine::assembly::ListenerSummary {
    #[deprecated]
    pub fn rivals_changed_since<'a>(
        &'a self,
        earlier: &'a Self,
    ) -> impl Iterator<Item = &'a engine::assembly::RouteId> {
        self.overlaps_changed_since(earlier)
    }
}

#[doc(hidden)]
impl<'a> engine::view::TrackedResources<'a> {
    #[deprecated]
    pub fn selecting(
        &self,
        target: gateway_api::raw_object::TargetKind,
        namespace: &str,
    ) -> impl Iterator<Item = &'a std::sync::Arc<gateway_api::raw_object::RawObject>> + use<'a> {
        self.policies_selecting(target, namespace)
    }
}

#[doc(hidden)]
impl fleets::fleet::Fleet {
    #[deprecated]
    pub fn holds_at(&self, now: Option<gateway_api::kubernetes::metadata::Timestamp>) -> bool {
        self.is_valid_at(now)
    }

    #[deprecated]
    pub fn stays_as_it_is(&self) -> bool {
        self.keeps_current_config()
    }
}

#[doc(hidden)]
impl routes::filters::Filters {
    #[deprecated]
    pub fn put_on(&self, route: &mut gateway_ir::route::http::HttpRoute) {
        self.apply_to(route)
    }
}

#[doc(hidden)]
impl decision::RouteFault {
    #[deprecated]
    pub fn lies_in(
        self,
        kind: &'static str,
        key: &gateway_api::kubernetes::metadata::ObjectKey,
        path: gateway_documents::field_path::FieldPath,
    ) -> Self {
        self.with_origin(kind, key, path)
    }

    #[deprecated]
    pub fn meaning(self, value: Option<impl Into<serde_json::Value>>) -> Self {
        self.with_suggestion(value)
    }
}

#[doc(hidden)]
impl<'s> routes::scope::RouteScope<'s, '_> {
    #[deprecated]
    pub fn is_routed_apart(&self) -> bool {
        self.overrides_routing_type()
    }
}

#[doc(hidden)]
impl status::object::Statuses<'_> {
    #[deprecated]
    pub fn said(&self, subject: &status::subjects::StatusSubject) -> gateway_api::status::merge::DesiredStatus {
        self.desired_status(subject)
    }
}

#[doc(hidden)]
impl status::subjects::StatusSubjectKind {
    #[deprecated]
    pub const fn claim(self) -> gateway_api::status::merge::StatusOwnership {
        self.ownership()
    }

    #[deprecated]
    pub const fn row(self) -> gateway_api::kinds::ObjectKind {
        self.object_kind()
    }
}

#[doc(hidden)]
impl translate::Translation {
    #[deprecated]
    pub fn keeps(&self, key: &str) -> bool {
        self.keeps_current_config(key)
    }
}

#[doc(hidden)]
impl parent::Parent {
    #[deprecated]
    pub fn named(reference: &gateway_api::gateway_api::references::ParentReference, namespace: &str) -> Option<Self> {
        Self::from_reference(reference, namespace)
    }
}

#[doc(hidden)]
impl engine::policy_index::PolicyIndex {
    #[deprecated]
    pub fn of<'i>(
        &'i self,
        policy: &'i gateway_api::raw_object::RawId,
    ) -> impl Iterator<Item = &'i engine::policy_index::Decider> {
        self.deciders_of(policy)
    }
}

#[doc(hidden)]
impl<T: serde::de::DeserializeOwned + Default> policies::attachment::spec::ParsedSpec<T> {
    #[deprecated]
    pub fn of(policy: &gateway_api::raw_object::RawObject) -> Self {
        Self::from_policy(policy)
    }
}
