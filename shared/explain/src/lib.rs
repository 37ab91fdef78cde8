//! Arranges the crates that explain the output of the pipeline as the modules that `gateway-shared` exports. It has no
//! code of its own. `gateway-shared` adds the parts that only the plugin uses.

pub mod aliases;

pub use gateway_evidence::assumed;
pub use gateway_redaction as redaction;

/// Reports on proxies: their resources and their statistics.
pub mod inspect {
    pub use gateway_evidence::admin;
    pub use gateway_inspect::{access_log, trends};
    pub use gateway_inspect::{levels, parts, representation, resources, stat_names, timeline};

    /// Traffic statistics.
    pub mod traffic {
        pub use gateway_evidence::traffic_counts::Counts;
        pub use gateway_inspect::traffic::*;
    }
}

/// The effect of applying manifests.
pub mod preview {
    pub use gateway_preview::{access, preview, preview_with, report, same_mistake, with_assumed_fetches};
}

/// Why an object does or doesn't serve traffic.
pub mod reports {
    pub use gateway_evidence::certificate;
    pub use gateway_findings::{
        distribution, escape, extension_kind, fix, installation_check, query as question, report, shell, subject,
        suppression, words,
    };
    pub use gateway_graph as graph;
    pub use gateway_reports::{direct, explain, filter, headline, layers, proxies, resolve, status};

    /// All inputs to an answer.
    pub mod facts {
        pub use gateway_evidence::{counters, history, live as evidence, processes, requests, service};
        pub use gateway_reports::facts::{
            ExplainContext, NO_AGENT, evidence_scope as concern, localities, provenance, stale, visibility,
        };

        /// Where objects were read from, and the findings from reading them.
        pub mod sources {
            pub use gateway_evidence::live::KindAndKey;
            pub use gateway_reports::facts::sources::*;
        }
    }

    /// The catalogue of findings, and its page in the manual.
    pub mod findings {
        pub use gateway_findings::catalogue::*;
        pub use gateway_findings::page::page;
    }

    /// Why requests fail.
    pub mod traffic {
        pub use gateway_evidence::{cause, questions};
        pub use gateway_reports::traffic::findings::{routes_with_unknown_health, rule_findings};
        pub use gateway_reports::traffic::probes;
    }
}

/// The way of one request through the proxies, and of one change to them.
pub mod trace {
    pub use gateway_inspect::{journey, serving};
    pub use gateway_trace::{AmbiguousGateway, gateways_to_tell_by_address, live, predict, report, request, trace};
}
