//! `gateway-infra`, with the earlier names of renamed items.

pub use gateway_infra::*;

#[doc(hidden)]
pub use crate::infra as aliases;

pub mod bootstrap {
    pub use gateway_infra::bootstrap::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::AdminListener as Admin;
    #[deprecated]
    #[doc(hidden)]
    pub type Options = BootstrapOptions;

    pub mod telemetry {
        pub use gateway_infra::bootstrap::telemetry::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::with_standalone_settings as on_this_host;
    }
}

pub mod faults {
    pub use gateway_infra::faults::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::render_errors as faults;
}

pub mod rate_limit {
    pub use gateway_infra::rate_limit::*;

    pub mod environment {
        pub use gateway_infra::rate_limit::environment::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::common_variables as everywhere;
        #[deprecated]
        #[doc(hidden)]
        pub use self::redis_variables as said_of_redis;
    }
}

pub mod settings {
    pub use gateway_infra::settings::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Settings = InfraSettings;
}
