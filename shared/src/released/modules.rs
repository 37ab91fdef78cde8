//! The earlier names of renamed modules, with the items that they had.

#[deprecated]
pub mod inspect_behind {
    pub use gateway_inspect::stat_names::{
        ClusterStatNames, EnvoyStats, backends, failures_without_5xx, with_shared_requests,
    };

    #[doc(hidden)]
    pub use crate::released::names::inspect_behind::Names;
}

#[deprecated]
pub mod ir_form {

    pub mod bytes {
        pub use gateway_ir::serialization::bytes::{Bytes, PrivateBytes};
    }
}

#[deprecated]
pub mod ir_served {
    pub use gateway_ir::build_report::{RefusedRule, XdsBuildReport};

    #[doc(hidden)]
    pub use crate::released::names::ir_served::Served;
}

#[deprecated]
pub mod reports_checked {
    pub use gateway_findings::installation_check::{
        CheckResult, CheckResultState, InstallationCheck, MigrationDifference,
    };

    #[doc(hidden)]
    pub use crate::released::names::reports_checked::{Checked, CheckedState, Different};
}

#[deprecated]
pub mod reports_facts_nameable {
    pub use gateway_reports::facts::visibility::VisibleObjects;

    #[doc(hidden)]
    pub use crate::released::names::reports_facts_nameable::Nameable;
}

#[deprecated]
pub mod resources_questions {
    pub use gateway_resources::fetch_requests::{Issuer, ModuleSource, OCI_SCHEME, RegistryCredentials, image_url};

    #[doc(hidden)]
    pub use crate::released::names::resources_questions::{IMAGE, Login};
}
