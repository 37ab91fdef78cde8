//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

#![expect(missing_docs, reason = "the modules only repeat those of the crate")]

pub use crate::*;

pub mod assumed {
    pub use crate::assumed::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::assume_oidc_hmac_secret as cookie_key;
    #[deprecated]
    #[doc(hidden)]
    pub use self::assume_ready_endpoints as ready_pods;
}

pub mod inspect {
    pub use crate::inspect::*;

    pub mod admin {
        pub use crate::inspect::admin::*;

        pub mod clusters {
            pub use crate::inspect::admin::clusters::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Counts = EndpointCounters;
            #[deprecated]
            #[doc(hidden)]
            pub type Statuses = ClusterStatuses;
        }

        pub mod config_dump {
            pub use crate::inspect::admin::config_dump::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Dump = ConfigDump;
            #[deprecated]
            #[doc(hidden)]
            pub use self::CLUSTER_UPDATE_TIMES as MADE;
            #[deprecated]
            #[doc(hidden)]
            pub use self::admin_facts as facts;
        }
    }

    #[deprecated]
    #[doc(hidden)]
    pub mod behind {
        pub use crate::inspect::stat_names::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Names = ClusterStatNames;
    }

    pub mod levels {
        pub use crate::inspect::levels::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::overridden_loggers as others;
    }

    pub mod parts {
        pub use crate::inspect::parts::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Part = ResourcePart;
    }

    pub mod resources {
        pub use crate::inspect::resources::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Had = ProxyResource;
        #[deprecated]
        #[doc(hidden)]
        pub type Held = ResourceItem;
        #[deprecated]
        #[doc(hidden)]
        pub use self::ResourceState as HeldState;
        #[deprecated]
        #[doc(hidden)]
        pub use self::compare_with_proxies as held;
    }

    pub mod traffic {
        pub use crate::inspect::traffic::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Counted = ProxySample;
        #[deprecated]
        #[doc(hidden)]
        pub type Place = TrafficPoint;
        #[deprecated]
        #[doc(hidden)]
        pub type Silent = UnresponsiveProxy;
    }
}

pub mod preview {
    pub use crate::preview::*;

    pub mod report {
        pub use crate::preview::report::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Applied = AppliedObject;
        #[deprecated]
        #[doc(hidden)]
        pub use self::ChangeKind as Change;
        #[deprecated]
        #[doc(hidden)]
        pub type Ending = PreviewOutcome;
        #[deprecated]
        #[doc(hidden)]
        pub type Field = FieldChange;
        #[deprecated]
        #[doc(hidden)]
        pub type Judged = PreviewFinding;
    }
}

pub mod redaction {
    pub use crate::redaction::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::redact_secret_data as translated;
    #[deprecated]
    #[doc(hidden)]
    pub use self::redact_sensitive_values as cover;
    #[deprecated]
    #[doc(hidden)]
    pub use self::redact_text as text;
}

pub mod reports {
    pub use crate::reports::*;

    #[deprecated]
    #[doc(hidden)]
    pub mod checked {
        pub use crate::reports::installation_check::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Checked = CheckResult;
        #[deprecated]
        #[doc(hidden)]
        pub use self::CheckResultState as CheckedState;
        #[deprecated]
        #[doc(hidden)]
        pub type Different = MigrationDifference;
    }

    pub mod direct {

        pub mod presence {
            pub use crate::reports::direct::presence::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::with_our_resource_names as under_our_names;
        }

        pub mod reading {
            pub use crate::reports::direct::reading::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Reading = ClusterRead;
            #[deprecated]
            #[doc(hidden)]
            pub type Unlisted = UnlistedKind;
            #[deprecated]
            #[doc(hidden)]
            pub type Unread = UnreadObjects;
        }
    }

    pub mod extension_kind {
        pub use crate::reports::extension_kind::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::as_typed as typed;
        #[deprecated]
        #[doc(hidden)]
        pub use self::parse_type_and_name as meant;
        #[deprecated]
        #[doc(hidden)]
        pub use self::query_matches as is_typed;
    }

    pub mod facts {
        pub use crate::reports::facts::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Facts<'a> = ExplainContext<'a>;

        pub mod concern {
            pub use crate::reports::facts::concern::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::ClusterSelection as Clusters;
            #[deprecated]
            #[doc(hidden)]
            pub type Concern = EvidenceScope;
        }

        pub mod counters {
            pub use crate::reports::facts::counters::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Growth = LastIncrease;
            #[deprecated]
            #[doc(hidden)]
            pub type Period = CounterPeriod;
        }

        pub mod evidence {
            pub use crate::reports::facts::evidence::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Detached = DetachedProxy;
            #[deprecated]
            #[doc(hidden)]
            pub type Held = PendingUpdate;
            #[deprecated]
            #[doc(hidden)]
            pub use self::MaybeKnown as Known;
            #[deprecated]
            #[doc(hidden)]
            pub type Rejection = ProxyRejection;
            #[deprecated]
            #[doc(hidden)]
            pub type Requests = ClusterRequestCount;
        }

        #[deprecated]
        #[doc(hidden)]
        pub mod nameable {
            pub use crate::reports::facts::visibility::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::VisibleObjects as Nameable;
        }

        pub mod provenance {
            pub use crate::reports::facts::provenance::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Pieces = GeneratedResources;
            #[deprecated]
            #[doc(hidden)]
            pub use self::configures_global_rate_limit as has_counted;
        }

        pub mod requests {
            pub use crate::reports::facts::requests::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::ClientSet as Clients;
            #[deprecated]
            #[doc(hidden)]
            pub use self::TrafficHealth as Health;
            #[deprecated]
            #[doc(hidden)]
            pub type Outcome = RequestOutcome;
            #[deprecated]
            #[doc(hidden)]
            pub type Probe = EndpointProbe;
            #[deprecated]
            #[doc(hidden)]
            pub use self::MIN_STREAK as RUN;
            #[deprecated]
            #[doc(hidden)]
            pub type Responses = OutcomeGroup;
        }

        pub mod sources {
            pub use crate::reports::facts::sources::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Identity = KindAndKey;
            #[deprecated]
            #[doc(hidden)]
            pub use self::file_findings as remarks;
        }

        pub mod stale {
            pub use crate::reports::facts::stale::*;

            #[deprecated]
            #[doc(hidden)]
            pub type Observed = ObservedGenerations;
        }
    }

    pub mod findings {
        pub use crate::reports::findings::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Definition = FindingType;
        #[deprecated]
        #[doc(hidden)]
        pub use self::is_transient as passes;
    }

    pub mod graph {
        pub use crate::reports::graph::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::ReadableObjects as Readable;
    }

    pub mod layers {

        pub mod nack {
            pub use crate::reports::layers::nack::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::objects_in_fleet as behind;
        }
    }

    pub mod proxies {
        pub use crate::reports::proxies::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Gateways = GatewaySelector;
        #[deprecated]
        #[doc(hidden)]
        pub type Proxy = ProxyRow;
        #[deprecated]
        #[doc(hidden)]
        pub use self::is_supported_envoy as is_made_for;
    }

    pub mod question {
        pub use crate::reports::question::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::ExplainKind as Kind;
        #[deprecated]
        #[doc(hidden)]
        pub type Question = ExplainQuery;
    }

    pub mod report {
        pub use crate::reports::report::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Became = GeneratedNames;
        #[deprecated]
        #[doc(hidden)]
        pub type Missing = UnreadItem;
        #[deprecated]
        #[doc(hidden)]
        pub type Source = ReportSource;
        #[deprecated]
        #[doc(hidden)]
        pub type Subject = ReportedObject;
    }

    pub mod status {
        pub use crate::reports::status::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Row = StatusRow;
        #[deprecated]
        #[doc(hidden)]
        pub use self::ObjectState as State;
    }

    pub mod subject {
        pub use crate::reports::subject::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Subject = ReportedObject;
    }

    pub mod traffic {
        pub use crate::reports::traffic::*;

        pub mod cause {
            pub use crate::reports::traffic::cause::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::CauseEffect as Effect;
        }

        pub mod probes {
            pub use crate::reports::traffic::probes::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::endpoints_to_probe as wanted;
        }
    }
}

pub mod trace {
    pub use crate::trace::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::AmbiguousGateway as Unclear;

    pub mod journey {
        pub use crate::trace::journey::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Noted = RecordedChange;
        #[deprecated]
        #[doc(hidden)]
        pub type Reached = ProxyArrival;
    }

    pub mod live {
        pub use crate::trace::live::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::LiveProbe as Probe;
        #[deprecated]
        #[doc(hidden)]
        pub type Target = LiveTarget;

        pub mod access_log {
            pub use crate::trace::live::access_log::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::AccessLogEntry as Entry;
        }
    }

    pub mod report {
        pub use crate::trace::report::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Answer = ExpectedResponse;
        #[deprecated]
        #[doc(hidden)]
        pub type Backend = TracedBackend;
        #[deprecated]
        #[doc(hidden)]
        pub type Considered = RouteCandidate;
        #[deprecated]
        #[doc(hidden)]
        pub type Logged = LoggedRequest;
        #[deprecated]
        #[doc(hidden)]
        pub type Observed = LiveResult;
        #[deprecated]
        #[doc(hidden)]
        pub type Sent = UpstreamRequest;
        #[deprecated]
        #[doc(hidden)]
        pub type Treatment = FilterStep;
    }
}
