//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

#![expect(missing_docs, reason = "the modules only repeat those of the crate")]

pub use crate::*;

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
    pub use crate::changes::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Change = FieldChange;
}

pub mod chart {
    pub use crate::chart::*;

    pub mod keys {
        pub use crate::chart::keys::*;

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
    pub use crate::object::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::InstallStep as Step;
}

pub mod options {
    pub use crate::options::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Options = InstallOptions;
}

pub mod rbac {

    pub mod table {
        pub use crate::rbac::table::*;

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

#[doc(hidden)]
impl configuration::ConfigFile {
    #[deprecated]
    pub fn with(self, values: &values::Values) -> Self {
        self.with_own_keys(values)
    }

    #[deprecated]
    pub fn with_all(self, values: &values::Values) -> Result<Self, Vec<gateway_resources::decode::ManifestFinding>> {
        self.with_values(values)
    }
}

#[doc(hidden)]
impl chart::ChartValues {
    #[deprecated]
    pub fn text(&self, path: &str) -> Option<&str> {
        self.non_empty_string(path)
    }
}

#[doc(hidden)]
impl InstallKind {
    #[deprecated]
    pub fn of(api_version: &str, kind: &str) -> Option<Self> {
        Self::from_version_and_kind(api_version, kind)
    }
}

#[doc(hidden)]
impl InstallObject {
    #[deprecated]
    pub fn place(&self) -> String {
        self.qualified_name()
    }
}

#[doc(hidden)]
impl InstallStep {
    #[deprecated]
    pub const fn words(self) -> &'static str {
        self.display_name()
    }
}

#[doc(hidden)]
impl values::Values {
    #[deprecated]
    pub fn remembered(&self) -> Self {
        self.to_stored()
    }
}
