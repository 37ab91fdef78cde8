//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

#![expect(missing_docs, reason = "the modules only repeat those of the crate")]

pub use crate::*;

pub mod attachment {
    pub use crate::attachment::*;

    pub mod hostnames {
        pub use crate::attachment::hostnames::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Common = HostnameIntersection;
        #[deprecated]
        #[doc(hidden)]
        pub use self::intersect as in_common;
    }

    pub mod kinds {
        pub use crate::attachment::kinds::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::allows_kind as takes;
        #[deprecated]
        #[doc(hidden)]
        pub use self::supported_route_kinds as served;
    }

    pub mod namespaces {
        pub use crate::attachment::namespaces::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::allows_namespace as takes;
        #[deprecated]
        #[doc(hidden)]
        pub use self::describe as words;
    }
}

pub mod backends {
    pub use crate::backends::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Target<'t> = BackendTarget<'t>;

    pub mod app_protocol {
        pub use crate::backends::app_protocol::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::upstream_protocol as spoken;
    }

    pub mod client_certificate {
        pub use crate::backends::client_certificate::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::for_control_plane as of_proxies;
        #[deprecated]
        #[doc(hidden)]
        pub use self::gateway_backend_tls as of_gateway;
        #[deprecated]
        #[doc(hidden)]
        pub use self::referenced_by as of_backend;
    }

    pub mod references {
        pub use crate::backends::references::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::ResolvedBackend as BackendKind;
    }

    pub mod target {
        pub use crate::backends::target::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Target<'t> = BackendTarget<'t>;
    }
}

pub mod engine {
    pub use crate::engine::*;

    pub mod view {
        pub use crate::engine::view::*;

        #[deprecated]
        #[doc(hidden)]
        pub type View<'a> = TrackedResources<'a>;
    }
}

pub mod fleets {
    pub use crate::fleets::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::orphaned_ir_keys as unclassed;

    pub mod fleet {
        pub use crate::fleets::fleet::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Neighbour = MergedGatewayListener;
    }
}

pub mod policies {
    pub use crate::policies::*;

    pub mod attachment {
        pub use crate::policies::attachment::*;

        pub mod applied {
            pub use crate::policies::attachment::applied::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Applied = AppliedPolicy;
            #[deprecated]
            #[doc(hidden)]
            pub use self::PolicySettings as Effect;
        }

        pub mod attached {
            pub use crate::policies::attachment::attached::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Attached<'a> = AttachedPolicy<'a>;
            #[deprecated]
            #[doc(hidden)]
            pub type Holder<'h> = TargetObject<'h>;
            #[deprecated]
            #[doc(hidden)]
            pub use self::attachment_fault as refusal;
        }

        pub mod decision {
            pub use crate::policies::attachment::decision::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::decisions_for as about;
        }

        pub mod of_route {
            pub use crate::policies::attachment::of_route::*;

            #[deprecated]
            #[doc(hidden)]
            pub type AtListener = PoliciesAtListener;
        }

        pub mod spec {
            pub use crate::policies::attachment::spec::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Spec<T> = ParsedSpec<T>;
        }
    }

    pub mod backend_tls {
        pub use crate::policies::backend_tls::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Target<'b> = BackendTlsTarget<'b>;
        #[deprecated]
        #[doc(hidden)]
        pub type Unenforceable = UnenforceablePolicy;
        #[deprecated]
        #[doc(hidden)]
        pub use self::provides_ca as names_authorities;
    }

    pub mod enforcement {
        pub use crate::policies::enforcement::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::FailClosedOwner as ClosedBy;
        #[deprecated]
        #[doc(hidden)]
        pub type Closing = FailClosedCause;
        #[deprecated]
        #[doc(hidden)]
        pub use self::FailClosedScope as Covered;
        #[deprecated]
        #[doc(hidden)]
        pub use self::IGNORED_FIELDS as IDLE;
        #[deprecated]
        #[doc(hidden)]
        pub use self::ignored_fields as idle;
        #[deprecated]
        #[doc(hidden)]
        pub use self::unknown_field_causes as closings;
        #[deprecated]
        #[doc(hidden)]
        pub use self::unknown_fields as unknown;
    }

    pub mod extension_server {
        pub use crate::policies::extension_server::*;

        #[deprecated]
        #[doc(hidden)]
        pub type OnRoute<'a> = ExtensionServerPolicies<'a>;
    }
}

pub mod routes {
    pub use crate::routes::*;

    pub mod fan_out {
        pub use crate::routes::fan_out::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Policies<'r> = ListenerRulePolicies<'r>;
    }

    pub mod filters {
        pub use crate::routes::filters::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Place<'p> = FilterLocation<'p>;

        pub mod header_modifier {
            pub use crate::routes::filters::header_modifier::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::header_to_add as added;
        }

        pub mod url_rewrite {
            pub use crate::routes::filters::url_rewrite::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::duplicate_rewrite_fault as twice;
        }
    }

    pub mod fragment {
        pub use crate::routes::fragment::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Attaching<'r> = RouteInput<'r>;
        #[deprecated]
        #[doc(hidden)]
        pub type Rules<T> = TranslatedRules<T>;
    }

    pub mod header_value {
        pub use crate::routes::header_value::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::suggestion as meant;
    }

    pub mod layer4 {
        pub use crate::routes::layer4::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::build_listener_routes as place;
    }

    pub mod matches {
        pub use crate::routes::matches::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::apply_combination as put_on;
    }

    pub mod rules {
        pub use crate::routes::rules::*;

        #[deprecated]
        #[doc(hidden)]
        pub use crate::routes::rules::route_fault as outcome;

        pub mod shared_clusters {
            pub use crate::routes::rules::shared_clusters::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Shared = SharedDestination;
            #[deprecated]
            #[doc(hidden)]
            pub use self::need_single_cluster as stay_together;
        }
    }

    pub mod scope {
        pub use crate::routes::scope::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Scope<'s, 'a> = RouteScope<'s, 'a>;
    }
}

pub mod status {
    pub use crate::status::*;

    pub mod differences {
        pub use crate::status::differences::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::flat_conditions as told;
        #[deprecated]
        #[doc(hidden)]
        pub use self::takeover_differences as changed;
    }

    pub mod subjects {
        pub use crate::status::subjects::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Subject = StatusSubject;
        #[deprecated]
        #[doc(hidden)]
        pub use self::StatusSubjectKind as SubjectKind;
    }

    pub mod unenforced {
        pub use crate::status::unenforced::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::unenforced_policies as not_done;
    }
}

pub mod translate {
    pub use crate::translate::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Cache = TranslationCache;
}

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
