//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

#![expect(missing_docs, reason = "the modules only repeat those of the crate")]

pub use crate::*;

#[deprecated]
#[doc(hidden)]
pub mod form {
    pub use crate::serialization::*;
}

pub mod patch {
    pub use crate::patch::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Patched = PatchResult;
}

#[deprecated]
#[doc(hidden)]
pub mod served {
    pub use crate::build_report::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Served = XdsBuildReport;
}

pub mod values {
    pub use crate::values::*;

    pub mod address_range {
        pub use crate::values::address_range::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::INVALID_CIDR_MESSAGE as FORM;
    }

    pub mod lua_script {
        pub use crate::values::lua_script::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::LuaCheck as Check;
        #[deprecated]
        #[doc(hidden)]
        pub use self::with_entry_points_corrected as meant;
    }

    pub mod tls_parameters {
        pub use crate::values::tls_parameters::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Unknown = UnknownTlsParameter;
        #[deprecated]
        #[doc(hidden)]
        pub use self::first_unknown as unknown;
    }
}

#[doc(hidden)]
impl values::regular_expression::RegularExpression {
    #[deprecated]
    pub fn meant(text: &str) -> Option<Self> {
        Self::suggest_correction(text)
    }
}
