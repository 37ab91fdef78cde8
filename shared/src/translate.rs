//! The released paths below `translate`.

#[doc(hidden)]
pub use crate::released::names::translate::aliases;

pub mod attachment {
    pub use gateway_translate::attachment::{AttachingRoute, parent_outcome};

    pub mod hostnames {
        pub use gateway_translate::attachment::hostnames::{
            ANY, Closeness, HostnameIntersection, as_neighbour, closeness, index_key, intersect,
            keys_of_closer_listeners,
        };

        #[doc(hidden)]
        pub use crate::released::names::translate_attachment_hostnames::{Common, in_common};
    }

    pub mod kinds {
        pub use gateway_translate::attachment::kinds::{ROUTE_GROUP, allows_kind, names, supported_route_kinds};

        #[doc(hidden)]
        pub use crate::released::names::translate_attachment_kinds::{served, takes};
    }

    pub mod namespaces {
        pub use gateway_translate::attachment::namespaces::{allows_namespace, describe};

        #[doc(hidden)]
        pub use crate::released::names::translate_attachment_namespaces::{takes, words};
    }

    pub mod parents {
        pub use gateway_translate::attachment::parents::{AttachingRoute, parent_outcome};
    }
}

pub mod backends {
    pub use gateway_translate::backends::{BackendTarget, Referrer, resolve};

    #[doc(hidden)]
    pub use crate::released::names::translate_backends::Target;

    pub mod app_protocol {
        pub use gateway_translate::backends::app_protocol::upstream_protocol;

        #[doc(hidden)]
        pub use crate::released::names::translate_backends_app_protocol::spoken;
    }

    pub mod backend {
        pub use gateway_translate::backends::backend::{setting, without_effect};
    }

    pub mod client_certificate {
        pub use gateway_translate::backends::client_certificate::{
            fault_of_proxy, for_control_plane, gateway_backend_tls, referenced_by,
        };

        #[doc(hidden)]
        pub use crate::released::names::translate_backends_client_certificate::{of_backend, of_gateway, of_proxies};
    }

    pub mod endpoints {
        pub use gateway_translate::backends::endpoints::{PortName, common_address_type, endpoints};
    }

    pub mod external_service {
        pub use gateway_translate::backends::external_service::destination;
    }

    pub mod kubernetes_service {
        pub use gateway_translate::backends::kubernetes_service::setting;
    }

    pub mod references {
        pub use gateway_translate::backends::references::{ResolvedBackend, find, kind};

        #[doc(hidden)]
        pub use crate::released::names::translate_backends_references::BackendKind;
    }

    pub mod referrer {
        pub use gateway_translate::backends::referrer::Referrer;
    }

    pub mod service {
        pub use gateway_translate::backends::service::setting;
    }

    pub mod service_import {
        pub use gateway_translate::backends::service_import::setting;
    }

    pub mod target {
        pub use gateway_translate::backends::target::BackendTarget;

        #[doc(hidden)]
        pub use crate::released::names::translate_backends_target::Target;
    }

    pub mod tls {
        pub use gateway_translate::backends::tls::tls;
    }

    pub mod validity {
        pub use gateway_translate::backends::validity::fault;
    }
}

pub mod budget {

    pub mod limits {
        pub use gateway_translate::budget::limits::raising_annotations;
    }
}

pub mod decision {
    pub use gateway_ir::listener::layer4::Layer4Route;
    pub use gateway_translate::decision::{
        ClosedRule, FaultCondition, ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome, RouteFault,
        RouteFragment, RouteKind, RulePolicies,
    };
}

pub mod engine {

    pub mod assembly {
        pub use gateway_translate::engine::assembly::{ListenerSummary, RouteId};
    }

    pub mod memo {
        pub use gateway_translate::engine::memo::Memo;
    }

    pub mod overlaps {
        pub use gateway_translate::engine::overlaps::{OverlapKey, overlap_key};
    }

    pub mod policy_index {
        pub use gateway_translate::engine::policy_index::{Decider, PolicyIndex};
    }

    pub mod precedence {
        pub use gateway_translate::engine::precedence::Precedence;
    }

    pub mod view {
        pub use gateway_translate::engine::view::{Attachments, TrackedResources};

        #[doc(hidden)]
        pub use crate::released::names::translate_engine_view::View;
    }
}

pub mod fleets {
    pub use gateway_translate::fleets::{FleetPlan, build_fleet as fleet, orphaned_ir_keys, plan};

    #[doc(hidden)]
    pub use crate::released::names::translate_fleets::unclassed;

    pub mod classes {
        pub use gateway_translate::fleets::classes::{ClassDecision, FINALIZER, decide};
    }

    pub mod envoy_proxy {
        pub use gateway_translate::fleets::envoy_proxy::{
            INVALID_FIELD, INVALID_PARAMETERS, deprecated, validate, warnings, without_effect,
        };
    }

    pub mod fleet {
        pub use gateway_translate::fleets::fleet::{
            AllowedNamespaces, Fleet, GatewayContext, LeanSharing, ListenerContext, MergedGatewayListener,
            RouteGroupKind,
        };

        #[doc(hidden)]
        pub use crate::released::names::translate_fleets_fleet::Neighbour;
    }
}

pub mod ignored_fields {
    pub use gateway_translate::ignored_fields::{IgnoredField, ignored_fields};
}

pub mod parent {
    pub use gateway_translate::parent::{Parent, ParentKind};
}

pub mod policies {

    pub mod attachment {

        pub mod applied {
            pub use gateway_translate::policies::attachment::applied::{
                AppliedPolicy, InheritedPolicy, KINDS, PolicySettings,
            };

            #[doc(hidden)]
            pub use crate::released::names::translate_policies_attachment_applied::{Applied, Effect};
        }

        pub mod apply {
            pub use gateway_translate::policies::attachment::apply::merge;
        }

        pub mod attached {
            pub use gateway_translate::policies::attachment::attached::{
                AttachedPolicy, TargetObject, attached, attached_by_name, attachment_fault, winner,
            };

            #[doc(hidden)]
            pub use crate::released::names::translate_policies_attachment_attached::{Attached, Holder, refusal};
        }

        pub mod decision {
            pub use gateway_translate::policies::attachment::decision::{PolicyDecision, ancestor, decisions_for};

            #[doc(hidden)]
            pub use crate::released::names::translate_policies_attachment_decision::about;

            pub mod reason {
                pub use gateway_translate::policies::attachment::decision::reason::{
                    CONFLICTED, DEPRECATED_FIELD, HTTP1_NOT_USED, HTTP3_NOT_USED, NOT_INHERITED, NOT_MERGED,
                    TARGET_NOT_FOUND,
                };
            }
        }

        pub mod of_listener {}

        pub mod of_route {
            pub use gateway_translate::policies::attachment::of_route::{
                PoliciesAtListener, RoutePolicies, target_kind,
            };

            #[doc(hidden)]
            pub use crate::released::names::translate_policies_attachment_of_route::AtListener;
        }

        pub mod spec {
            pub use gateway_translate::policies::attachment::spec::{INVALID, ParsedSpec};

            #[doc(hidden)]
            pub use crate::released::names::translate_policies_attachment_spec::Spec;
        }
    }

    pub mod backend_tls {
        pub use gateway_translate::policies::backend_tls::{
            BackendTlsTarget, UnenforceablePolicy, provides_ca, validation,
        };

        #[doc(hidden)]
        pub use crate::released::names::translate_policies_backend_tls::{Target, Unenforceable, names_authorities};
    }

    pub mod cluster_settings {
        pub use gateway_translate::policies::cluster_settings::of_rate_limit_service;
    }

    pub mod enforcement {
        pub use gateway_translate::policies::enforcement::{
            FailClosedCause, FailClosedOwner, FailClosedScope, IGNORED_FIELDS, ignored_fields, not_enforced,
            unknown_field_causes, unknown_fields,
        };

        #[doc(hidden)]
        pub use crate::released::names::translate_policies_enforcement::{
            ClosedBy, Closing, Covered, IDLE, closings, idle, unknown,
        };
    }

    pub mod extension_server {
        pub use gateway_translate::policies::extension_server::ExtensionServerPolicies;

        #[doc(hidden)]
        pub use crate::released::names::translate_policies_extension_server::OnRoute;
    }

    pub mod forward_auth {
        pub use gateway_translate::policies::forward_auth::{ForwardAuthEntry, entries};
    }

    pub mod routing {
        pub use gateway_translate::policies::routing::Routing;
    }

    pub mod security {

        pub mod geo_ip {
            pub use gateway_translate::policies::security::geo_ip::Databases;
        }
    }

    pub mod unapplied_patches {
        pub use gateway_translate::policies::unapplied_patches::{PatchScope, patch_decisions, patch_fault};
    }
}

pub mod reference_grants {
    pub use gateway_translate::reference_grants::{ReferenceFrom, ReferenceTo, permitted};
}

pub mod routes {

    pub mod fan_out {
        pub use gateway_translate::routes::fan_out::{FanOut, ListenerRulePolicies};

        #[doc(hidden)]
        pub use crate::released::names::translate_routes_fan_out::Policies;
    }

    pub mod filters {
        pub use gateway_translate::routes::filters::{FilterLocation, Filters, filters};

        #[doc(hidden)]
        pub use crate::released::names::translate_routes_filters::Place;

        pub mod backend_priority {
            pub use gateway_translate::routes::filters::backend_priority::{
                apply, ineffective, is_ineffective, of_filters, why_separate, without_endpoints,
            };
        }

        pub mod conflicts {
            pub use gateway_translate::routes::filters::conflicts::between;
        }

        pub mod cors {
            pub use gateway_translate::routes::filters::cors::{apply, preflight};
        }

        pub mod credential_injection {
            pub use gateway_translate::routes::filters::credential_injection::apply;
        }

        pub mod direct_response {
            pub use gateway_translate::routes::filters::direct_response::apply;
        }

        pub mod extension_ref {
            pub use gateway_translate::routes::filters::extension_ref::apply;
        }

        pub mod external_auth {
            pub use gateway_translate::routes::filters::external_auth::apply;
        }

        pub mod grpc_json_transcoder {
            pub use gateway_translate::routes::filters::grpc_json_transcoder::{adapt, apply, use_grpc};
        }

        pub mod header_modifier {
            pub use gateway_translate::routes::filters::header_modifier::{header_to_add, requests, responses};

            #[doc(hidden)]
            pub use crate::released::names::translate_routes_filters_header_modifier::added;
        }

        pub mod mirror {
            pub use gateway_translate::routes::filters::mirror::{apply, modify, rewrite_hosts};
        }

        pub mod of_backend {
            pub use gateway_translate::routes::filters::of_backend::{check_kinds, check_transcoded, filters};
        }

        pub mod redirect {
            pub use gateway_translate::routes::filters::redirect::{apply, unknown_path_type};
        }

        pub mod url_rewrite {
            pub use gateway_translate::routes::filters::url_rewrite::{
                apply, core_host, core_path, duplicate_rewrite_fault, extended_host, extended_path,
            };

            #[doc(hidden)]
            pub use crate::released::names::translate_routes_filters_url_rewrite::twice;
        }

        pub mod url_rewrite_extended {
            pub use gateway_translate::routes::filters::url_rewrite_extended::merge;
        }
    }

    pub mod fragment {
        pub use gateway_translate::routes::fragment::{RouteInput, TranslatedRules, fragment};

        #[doc(hidden)]
        pub use crate::released::names::translate_routes_fragment::{Attaching, Rules};
    }

    pub mod grpc {}

    pub mod header_value {
        pub use gateway_translate::routes::header_value::{header_value, suggestion};

        #[doc(hidden)]
        pub use crate::released::names::translate_routes_header_value::meant;
    }

    pub mod hostname {
        pub use gateway_translate::routes::hostname::{fault, ip_address, is_ip_address, is_subdomain};
    }

    pub mod http {
        pub use gateway_translate::routes::http::request_route;
    }

    pub mod layer4 {
        pub use gateway_translate::routes::layer4::{Forwarding, build_listener_routes, forwarding, route_name};

        #[doc(hidden)]
        pub use crate::released::names::translate_routes_layer4::place;
    }

    pub mod matches {
        pub use gateway_translate::routes::matches::{Combination, RequestMatch, apply_combination, combinations};

        #[doc(hidden)]
        pub use crate::released::names::translate_routes_matches::put_on;
    }

    pub mod reason {
        pub use gateway_translate::routes::reason::{
            BACKEND_NOT_FOUND, ENDPOINTS_NOT_FOUND, INCOMPATIBLE_FILTERS, INVALID_ADDRESS, INVALID_BACKEND_FILTERS,
            INVALID_BACKEND_REF, INVALID_BACKEND_TLS, INVALID_KIND, LIMIT_EXCEEDED, PORT_NOT_FOUND, PORT_NOT_SPECIFIED,
            REF_NOT_PERMITTED, UNSUPPORTED_ADDRESS_TYPE, UNSUPPORTED_PROTOCOL, UNSUPPORTED_REF_VALUE,
            UNSUPPORTED_VALUE,
        };
    }

    pub mod rules {
        pub use gateway_translate::routes::rules::{RuleRoutes, rule_of, rules};

        #[doc(hidden)]
        pub use crate::released::names::translate_routes_rules::outcome;

        pub mod destination {
            pub use gateway_translate::routes::rules::destination::{Destination, destination};
        }

        pub mod retry {
            pub use gateway_translate::routes::rules::retry::retry;
        }

        pub mod route_fault {}

        pub mod session_persistence {
            pub use gateway_translate::routes::rules::session_persistence::session_persistence;
        }

        pub mod shared_clusters {
            pub use gateway_translate::routes::rules::shared_clusters::{
                SharedDestination, name, need_single_cluster, needs_own_clusters, shared,
            };

            #[doc(hidden)]
            pub use crate::released::names::translate_routes_rules_shared_clusters::{Shared, stay_together};
        }

        pub mod timeout {
            pub use gateway_translate::routes::rules::timeout::timeout;
        }
    }

    pub mod scope {
        pub use gateway_translate::routes::scope::RouteScope;

        #[doc(hidden)]
        pub use crate::released::names::translate_routes_scope::Scope;
    }

    pub mod tcp {
        pub use gateway_translate::routes::tcp::tcp_route;
    }

    pub mod tls {
        pub use gateway_translate::routes::tls::tls_route;
    }

    pub mod udp {
        pub use gateway_translate::routes::udp::udp_route;
    }
}

pub mod secrets {
    pub use gateway_translate::secrets::{CLOCK_SKEW_SECONDS, SDS_SECRET_TYPE, starts_too_late};

    pub mod redacted {
        pub use gateway_translate::secrets::redacted::{public_blocks, redacted};
    }
}

pub mod status {

    pub mod backend {
        pub use gateway_translate::status::backend::backend_status;
    }

    pub mod differences {
        pub use gateway_translate::status::differences::{
            Difference, FlatCondition, difference, flat_conditions, listener_place, takeover_differences,
        };

        #[doc(hidden)]
        pub use crate::released::names::translate_status_differences::{changed, told};
    }

    pub mod gateways {
        pub use gateway_translate::status::gateways::{
            envoy_proxy_status, gateway_class_status, gateway_status, named_envoy_proxies,
        };
    }

    pub mod listener_sets {
        pub use gateway_translate::status::listener_sets::listener_set_status;
    }

    pub mod object {
        pub use gateway_translate::status::object::{
            HeldFleets, ObjectStatus, Statuses, each_object_status, object_statuses,
        };
    }

    pub mod places {
        pub use gateway_translate::status::places::PolicyAncestors;
    }

    pub mod policies {
        pub use gateway_translate::status::policies::{deciding_fleets, decisions, patched_status};
    }

    pub mod routes {
        pub use gateway_translate::status::routes::route_status;
    }

    pub mod subjects {
        pub use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};

        #[doc(hidden)]
        pub use crate::released::names::translate_status_subjects::{Subject, SubjectKind};
    }

    pub mod unenforced {
        pub use gateway_translate::status::unenforced::{not_enforced, unenforced_policies};

        #[doc(hidden)]
        pub use crate::released::names::translate_status_unenforced::not_done;
    }
}

#[expect(clippy::module_inception, reason = "it is a released path")]
pub mod translate {
    pub use gateway_translate::translate::{Translation, TranslationCache, grows_beyond_one_namespace, translate};

    #[doc(hidden)]
    pub use crate::released::names::translate_translate::Cache;
}
