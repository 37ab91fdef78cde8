//! `gateway-install`, with the earlier names of renamed items.

mod released;

pub use gateway_install::*;
pub use released::{InstallKind, InstallObject, format_counts, manifests, render, summary};

#[doc(hidden)]
pub use crate::install as aliases;

#[deprecated]
#[doc(hidden)]
pub use self::InstallStep as Step;
#[deprecated]
#[doc(hidden)]
pub use self::VALUES_ANNOTATION as REMEMBERED;
#[deprecated]
#[doc(hidden)]
pub use self::format_counts as counted;
#[deprecated]
#[doc(hidden)]
pub type Options = InstallOptions;

pub mod changes {
    pub use gateway_install::changes::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Change = FieldChange;
}

pub mod chart {
    pub use gateway_install::chart::*;

    pub mod keys {
        pub use gateway_install::chart::keys::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::ValuesKeyCheck as Checked;
        #[deprecated]
        #[doc(hidden)]
        pub type Key = ValuesKey;
        #[deprecated]
        #[doc(hidden)]
        pub use self::ValueType as Type;
    }
}

pub mod object {
    pub use gateway_install::object::*;

    pub use super::released::{InstallKind, InstallObject};

    #[deprecated]
    #[doc(hidden)]
    pub use self::InstallStep as Step;
}

pub mod options {
    pub use gateway_install::options::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Options = InstallOptions;
}

pub mod rbac {

    pub mod table {
        pub use gateway_install::rbac::table::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Mode = RbacMode;
        #[deprecated]
        #[doc(hidden)]
        pub use self::RBAC_REQUIREMENTS as NEEDS;
        #[deprecated]
        #[doc(hidden)]
        pub type Need = RbacRequirement;
        #[deprecated]
        #[doc(hidden)]
        pub use self::RbacCondition as When;
        #[deprecated]
        #[doc(hidden)]
        pub use self::RbacResources as Resources;
        #[deprecated]
        #[doc(hidden)]
        pub use self::RbacScope as Scope;
    }
}
