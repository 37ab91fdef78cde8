//! The released paths below `install`.

pub use crate::released::install::{InstallKind, InstallObject, format_counts, manifests, render, summary};
pub use gateway_api::names::{AUTHORITY_CONFIG_MAP, CONFIG_MAP, CONTROL_PLANE as NAME, REFUSED_CONFIG_MAP};
pub use gateway_install::{
    API_PORT, AUTHORITY_KEY, CHART, CLUSTER_DOMAIN, CONFIG_KEY, CONTROL_PLANE_ANNOTATION, INSTANCE, InstallOptions,
    InstallStep, MANAGED_BY, MANAGER, PULL_SECRETS_VARIABLE, SECRETS, TUNNEL_PORT, VALUES_ANNOTATION, VERSION,
    Validity, is_data_plane_policy, validity,
};

#[doc(hidden)]
pub use crate::released::names::install::{Options, REMEMBERED, Step, aliases, counted};

pub mod changes {
    pub use gateway_install::changes::{FieldChange, changes, detailed_changes};

    #[doc(hidden)]
    pub use crate::released::names::install_changes::Change;
}

pub mod chart {
    pub use gateway_install::chart::ChartValues;

    pub mod keys {
        pub use gateway_install::chart::keys::{KEYS, ValueType, ValuesKey, ValuesKeyCheck, names_below};

        #[doc(hidden)]
        pub use crate::released::names::install_chart_keys::{Checked, Key, Type};
    }
}

pub mod configuration {
    pub use gateway_install::configuration::ConfigFile;
}

pub mod object {
    pub use crate::released::install::{InstallKind, InstallObject};
    pub use gateway_install::object::InstallStep;

    #[doc(hidden)]
    pub use crate::released::names::install_object::Step;
}

pub mod options {
    pub use gateway_install::options::{DEFAULT_INSTANCE, InstallOptions};

    #[doc(hidden)]
    pub use crate::released::names::install_options::Options;
}

pub mod rbac {

    pub mod table {
        pub use gateway_install::rbac::table::{
            RBAC_REQUIREMENTS, RbacCondition, RbacMode, RbacRequirement, RbacResources, RbacScope,
        };

        #[doc(hidden)]
        pub use crate::released::names::install_rbac_table::{Mode, NEEDS, Need, Resources, Scope, When};
    }
}

pub mod values {
    pub use gateway_install::values::{DEFAULT_IMAGE, NamespaceMode, RELEASED_IMAGE, Values};
}
