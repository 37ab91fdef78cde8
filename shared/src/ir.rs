//! `gateway-ir`, with the earlier names of renamed items.

pub use gateway_ir::*;

#[doc(hidden)]
pub use crate::ir as aliases;

#[deprecated]
#[doc(hidden)]
pub mod form {
    pub use gateway_ir::serialization::*;
}

pub mod patch {
    pub use gateway_ir::patch::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Patched = PatchResult;
}

#[deprecated]
#[doc(hidden)]
pub mod served {
    pub use gateway_ir::build_report::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Served = XdsBuildReport;
}

pub mod values {
    pub use gateway_ir::values::*;

    pub mod address_range {
        pub use gateway_ir::values::address_range::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::INVALID_CIDR_MESSAGE as FORM;
    }

    pub mod lua_script {
        pub use gateway_ir::values::lua_script::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::LuaCheck as Check;
        #[deprecated]
        #[doc(hidden)]
        pub use self::with_entry_points_corrected as meant;
    }

    pub mod regular_expression {
        pub use gateway_ir::values::regular_expression::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::path_expression as of_path;
    }

    pub mod tls_parameters {
        pub use gateway_ir::values::tls_parameters::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Unknown = UnknownTlsParameter;
        #[deprecated]
        #[doc(hidden)]
        pub use self::first_unknown as unknown;
    }
}
