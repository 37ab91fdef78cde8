//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use crate::{LookupKey, LookupKind, RawObjects, Resources, ServiceOwner, decode, externals, schema};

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
