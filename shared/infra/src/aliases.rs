//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

#![expect(missing_docs, reason = "the modules only repeat those of the crate")]

pub use crate::*;

pub mod bootstrap {
    pub use crate::bootstrap::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::AdminListener as Admin;
    #[deprecated]
    #[doc(hidden)]
    pub type Options = BootstrapOptions;

    pub mod telemetry {
        pub use crate::bootstrap::telemetry::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::with_standalone_settings as on_this_host;
    }
}

pub mod faults {
    pub use crate::faults::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::render_errors as faults;
}

pub mod rate_limit {
    pub use crate::rate_limit::*;

    pub mod environment {
        pub use crate::rate_limit::environment::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::common_variables as everywhere;
        #[deprecated]
        #[doc(hidden)]
        pub use self::redis_variables as said_of_redis;
    }
}

pub mod settings {
    pub use crate::settings::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Settings = InfraSettings;
}

#[doc(hidden)]
impl bootstrap::BootstrapOptions {
    #[deprecated]
    pub fn of_host_agent(xds: Option<std::net::SocketAddr>) -> Self {
        Self::for_standalone_agent(xds)
    }

    #[deprecated]
    pub fn on_this_host(xds_host: impl Into<String>, xds_port: u16) -> Self {
        Self::standalone(xds_host, xds_port)
    }
}
