//! `gateway-translate`, with the earlier names of renamed items.

pub use gateway_translate::*;

#[doc(hidden)]
pub use crate::translate as aliases;

pub mod attachment {
    pub use gateway_translate::attachment::*;

    pub mod hostnames {
        pub use gateway_translate::attachment::hostnames::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Common = HostnameIntersection;
        #[deprecated]
        #[doc(hidden)]
        pub use self::intersect as in_common;
    }

    pub mod kinds {
        pub use gateway_translate::attachment::kinds::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::allows_kind as takes;
        #[deprecated]
        #[doc(hidden)]
        pub use self::supported_route_kinds as served;
    }

    pub mod namespaces {
        pub use gateway_translate::attachment::namespaces::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::allows_namespace as takes;
        #[deprecated]
        #[doc(hidden)]
        pub use self::describe as words;
    }
}

pub mod backends {
    pub use gateway_translate::backends::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Target<'t> = BackendTarget<'t>;

    pub mod app_protocol {
        pub use gateway_translate::backends::app_protocol::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::upstream_protocol as spoken;
    }

    pub mod client_certificate {
        pub use gateway_translate::backends::client_certificate::*;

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
        pub use gateway_translate::backends::references::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::ResolvedBackend as BackendKind;
    }

    pub mod target {
        pub use gateway_translate::backends::target::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Target<'t> = BackendTarget<'t>;
    }
}

pub mod engine {
    pub use gateway_translate::engine::*;

    pub mod view {
        pub use gateway_translate::engine::view::*;

        #[deprecated]
        #[doc(hidden)]
        pub type View<'a> = TrackedResources<'a>;
    }
}

pub mod fleets {
    pub use gateway_translate::fleets::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::orphaned_ir_keys as unclassed;

    pub mod fleet {
        pub use gateway_translate::fleets::fleet::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Neighbour = MergedGatewayListener;
    }
}

pub mod policies {
    pub use gateway_translate::policies::*;

    pub mod attachment {
        pub use gateway_translate::policies::attachment::*;

        pub mod applied {
            pub use gateway_translate::policies::attachment::applied::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Applied = AppliedPolicy;
            #[deprecated]
            #[doc(hidden)]
            pub use self::PolicySettings as Effect;
        }

        pub mod attached {
            pub use gateway_translate::policies::attachment::attached::*;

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
            pub use gateway_translate::policies::attachment::decision::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::decisions_for as about;
        }

        pub mod of_route {
            pub use gateway_translate::policies::attachment::of_route::*;

            #[deprecated]
            #[doc(hidden)]
            pub type AtListener = PoliciesAtListener;
        }

        pub mod spec {
            pub use gateway_translate::policies::attachment::spec::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Spec<T> = ParsedSpec<T>;
        }
    }

    pub mod backend_tls {
        pub use gateway_translate::policies::backend_tls::*;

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
        pub use gateway_translate::policies::enforcement::*;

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
        pub use gateway_translate::policies::extension_server::*;

        #[deprecated]
        #[doc(hidden)]
        pub type OnRoute<'a> = ExtensionServerPolicies<'a>;
    }
}

pub mod routes {
    pub use gateway_translate::routes::*;

    pub mod fan_out {
        pub use gateway_translate::routes::fan_out::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Policies<'r> = ListenerRulePolicies<'r>;
    }

    pub mod filters {
        pub use gateway_translate::routes::filters::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Place<'p> = FilterLocation<'p>;

        pub mod header_modifier {
            pub use gateway_translate::routes::filters::header_modifier::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::header_to_add as added;
        }

        pub mod url_rewrite {
            pub use gateway_translate::routes::filters::url_rewrite::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::duplicate_rewrite_fault as twice;
        }
    }

    pub mod fragment {
        pub use gateway_translate::routes::fragment::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Attaching<'r> = RouteInput<'r>;
        #[deprecated]
        #[doc(hidden)]
        pub type Rules<T> = TranslatedRules<T>;
    }

    pub mod header_value {
        pub use gateway_translate::routes::header_value::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::suggestion as meant;
    }

    pub mod layer4 {
        pub use gateway_translate::routes::layer4::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::build_listener_routes as place;
    }

    pub mod matches {
        pub use gateway_translate::routes::matches::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::apply_combination as put_on;
    }

    pub mod rules {
        pub use gateway_translate::routes::rules::*;

        #[deprecated]
        #[doc(hidden)]
        pub use gateway_translate::routes::rules::route_fault as outcome;

        pub mod shared_clusters {
            pub use gateway_translate::routes::rules::shared_clusters::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Shared = SharedDestination;
            #[deprecated]
            #[doc(hidden)]
            pub use self::need_single_cluster as stay_together;
        }
    }

    pub mod scope {
        pub use gateway_translate::routes::scope::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Scope<'s, 'a> = RouteScope<'s, 'a>;
    }
}

pub mod status {
    pub use gateway_translate::status::*;

    pub mod differences {
        pub use gateway_translate::status::differences::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::flat_conditions as told;
        #[deprecated]
        #[doc(hidden)]
        pub use self::takeover_differences as changed;
    }

    pub mod subjects {
        pub use gateway_translate::status::subjects::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Subject = StatusSubject;
        #[deprecated]
        #[doc(hidden)]
        pub use self::StatusSubjectKind as SubjectKind;
    }

    pub mod unenforced {
        pub use gateway_translate::status::unenforced::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::unenforced_policies as not_done;
    }
}

#[expect(clippy::module_inception, reason = "it is a released path")]
pub mod translate {
    pub use gateway_translate::translate::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Cache = TranslationCache;
}
