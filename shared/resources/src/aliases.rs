//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

#![expect(missing_docs, reason = "the modules only repeat those of the crate")]

pub use crate::*;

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
    pub use crate::decode::*;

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
    pub use crate::externals::*;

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
    pub use crate::fetch_requests::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::OCI_SCHEME as IMAGE;
    #[deprecated]
    #[doc(hidden)]
    pub use self::RegistryCredentials as Login;
}

pub mod references {
    pub use crate::references::*;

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
    pub use crate::schema::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Admitted = AdmissionResult;
    #[deprecated]
    #[doc(hidden)]
    pub type Definition = CrdSchema;
}

#[doc(hidden)]
impl decode::DecodedFile {
    #[deprecated]
    pub fn knowing(self, kinds: &[gateway_api::envoy_gateway::extension::GroupVersionKind]) -> Self {
        self.with_extension_kinds(kinds)
    }
}

#[doc(hidden)]
impl decode::ManifestFinding {
    #[deprecated]
    pub fn mistypes(&self, key: &gateway_api::kubernetes::metadata::ObjectKey) -> bool {
        self.is_unknown_kind_for(key)
    }

    #[deprecated]
    pub fn overruled(file: String, line: usize, object: String, place: &str) -> Self {
        Self::duplicate_definition(file, line, object, place)
    }

    #[deprecated]
    pub fn passed_over(&self) -> Option<&str> {
        self.ignored_object_name()
    }

    #[deprecated]
    pub fn passes_over(&self, key: &gateway_api::kubernetes::metadata::ObjectKey) -> bool {
        self.ignores_object(key)
    }

    #[deprecated]
    pub fn place(&self) -> String {
        self.location()
    }
}

#[doc(hidden)]
impl externals::Externals {
    #[deprecated]
    pub fn answered_by(self, wanted: &externals::FetchRequests) -> Self {
        self.with_placeholders_for(wanted)
    }

    #[deprecated]
    pub fn lacking<'w>(&self, wanted: &'w externals::FetchRequests) -> std::collections::BTreeSet<&'w str> {
        self.missing_urls(wanted)
    }
}

#[doc(hidden)]
impl RawObjects {
    #[deprecated]
    pub fn of<'a>(
        &'a self,
        kind: &str,
    ) -> impl Iterator<Item = &'a std::sync::Arc<gateway_api::raw_object::RawObject>> + use<'a> {
        self.of_kind(kind)
    }
}

#[doc(hidden)]
impl schema::CrdSchema {
    #[deprecated]
    pub fn of(api_version: &str, kind: &str) -> Option<std::sync::Arc<Self>> {
        Self::for_kind(api_version, kind)
    }
}

#[doc(hidden)]
impl Resources {
    #[deprecated]
    pub const fn answers(&self) -> &std::sync::Arc<gateway_api::extension_server::HookResponses> {
        self.hook_responses()
    }

    #[deprecated]
    pub fn changed_reads(&self, newer: &Self) -> rustc_hash::FxHashSet<LookupKey> {
        self.changed_lookups(newer)
    }

    #[deprecated]
    pub fn set_answers(&mut self, answers: std::sync::Arc<gateway_api::extension_server::HookResponses>) {
        self.set_hook_responses(answers)
    }
}

#[doc(hidden)]
impl ServiceOwner {
    #[deprecated]
    pub const fn read(self) -> LookupKind {
        self.lookup_kind()
    }
}
