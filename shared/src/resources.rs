//! `gateway-resources`, with the earlier names of renamed items.

pub use gateway_resources::*;

#[doc(hidden)]
pub use crate::resources as aliases;

#[deprecated]
#[doc(hidden)]
pub type Change<'a, T> = TableChange<'a, T>;
#[deprecated]
#[doc(hidden)]
pub type Read = LookupKey;
#[deprecated]
#[doc(hidden)]
pub use self::LookupKind as ReadKind;

pub mod decode {
    pub use gateway_resources::decode::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Decoded = DecodedFile;
    #[deprecated]
    #[doc(hidden)]
    pub type Document<'a> = YamlDocument<'a>;
    #[deprecated]
    #[doc(hidden)]
    pub type Finding = ManifestFinding;
    #[deprecated]
    #[doc(hidden)]
    pub type Fault = ObjectDecodeError;
}

pub mod externals {
    pub use gateway_resources::externals::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Answer<T> = FetchResult<T>;
    #[deprecated]
    #[doc(hidden)]
    pub type Endpoints = OidcEndpoints;
    #[deprecated]
    #[doc(hidden)]
    pub type Module = WasmModule;
    #[deprecated]
    #[doc(hidden)]
    pub type Wanted = FetchRequests;
}

#[deprecated]
#[doc(hidden)]
pub mod questions {
    pub use gateway_resources::fetch_requests::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::OCI_SCHEME as IMAGE;
    #[deprecated]
    #[doc(hidden)]
    pub use self::RegistryCredentials as Login;
}

pub mod references {
    pub use gateway_resources::references::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::referenced_by_manifest as named_in;
    #[deprecated]
    #[doc(hidden)]
    pub use self::referenced_by_object as named_by;
    #[deprecated]
    #[doc(hidden)]
    pub use self::referenced_by_value as named_at;
}

pub mod schema {
    pub use gateway_resources::schema::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Admitted = AdmissionResult;
    #[deprecated]
    #[doc(hidden)]
    pub type Definition = CrdSchema;
}
