//! The released paths below `infra`.

pub use gateway_infra::{LogLevels, dropped_patch_fields, log_levels, tune_workload};

#[doc(hidden)]
pub use crate::released::names::infra::aliases;

pub mod bootstrap {
    pub use gateway_infra::bootstrap::{
        AdminListener, BootstrapOptions, IpFamily, MetricSink, MetricSinkTls, Prometheus, StatsMatcher, XdsTransport,
        bootstrap, to_yaml,
    };

    #[doc(hidden)]
    pub use crate::released::names::infra_bootstrap::{Admin, Options};

    pub mod customize {
        pub use gateway_infra::bootstrap::customize::customized;
    }

    pub mod lean {
        pub use gateway_infra::bootstrap::lean::{stats_matcher, with_profile};
    }

    pub mod log_layer {
        pub use gateway_infra::bootstrap::log_layer::with_log_layer;
    }

    pub mod telemetry {
        pub use gateway_infra::bootstrap::telemetry::{
            compression, ip_family, sinks, stats_matcher, with_standalone_settings,
        };

        #[doc(hidden)]
        pub use crate::released::names::infra_bootstrap_telemetry::on_this_host;
    }

    pub mod tuning {
        pub use gateway_infra::bootstrap::tuning::{ProxyTuning, SKIP_FIELD_SEARCH};
    }
}

pub mod faults {
    pub use gateway_infra::faults::{render_errors, unsafe_oidc_keys};

    #[doc(hidden)]
    pub use crate::released::names::infra_faults::faults;
}

pub mod log_cluster {
    pub use gateway_infra::log_cluster::log_cluster;
}

pub mod memory {
    pub use gateway_infra::memory::{ContainerMemory, UnknownMemory, envoy_memory};
}

pub mod object {
    pub use gateway_infra::object::{FIELD_MANAGER, InfraKind, InfraObject, bootstrap_argument, envoy_container};
}

pub mod rate_limit {
    pub use gateway_infra::rate_limit::{CONFIGURATION_PORT, LABELS, NAME, PORT, check, render};

    pub mod environment {
        pub use gateway_infra::rate_limit::environment::{common_variables, redis_variables};

        #[doc(hidden)]
        pub use crate::released::names::infra_rate_limit_environment::{everywhere, said_of_redis};
    }
}

pub mod render {
    pub use gateway_infra::render::{render, render_for_cluster};
}

pub mod rollout {
    pub use gateway_infra::rollout::{
        ContainerReason, Observation, PodReadiness, PodState, UnfinishedWorkload, UnreadyContainer, decode_event,
        decode_pod, pod_failure, pod_readiness,
    };
}

pub mod settings {
    pub use gateway_infra::settings::InfraSettings;

    #[doc(hidden)]
    pub use crate::released::names::infra_settings::Settings;
}
