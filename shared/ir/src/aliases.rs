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

    pub mod regular_expression {
        pub use crate::values::regular_expression::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::path_expression as of_path;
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
impl listener::client_trust::ClientTrust {
    #[deprecated]
    pub fn of(
        settings: Option<&gateway_api::client_traffic_policy::requests::ClientIpDetectionSettings>,
    ) -> Result<Self, &str> {
        Self::from_settings(settings)
    }

    #[deprecated]
    pub fn of_hops(count: u32) -> Self {
        Self::from_hops(count)
    }
}

#[doc(hidden)]
impl protection::CertificateRequirement {
    #[deprecated]
    pub const fn of(tls: Option<&tls::TlsConfig>) -> Self {
        Self::from_tls(tls)
    }
}

#[doc(hidden)]
impl traffic::rate_limit::CidrMatch {
    #[deprecated]
    pub fn of(text: &str) -> Option<Self> {
        Self::parse(text)
    }
}

#[doc(hidden)]
impl values::regular_expression::RegularExpression {
    #[deprecated]
    pub fn of_wildcard(text: &str) -> Self {
        Self::from_wildcard(text)
    }

    #[deprecated]
    pub fn meant(text: &str) -> Option<Self> {
        Self::suggest_correction(text)
    }
}
