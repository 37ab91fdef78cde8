//! The released paths below `resources`.

pub use gateway_resources::{
    Kind, LookupKey, LookupKind, OWNER_LABELS, RawObjects, Resources, ServiceOwner, TableChange,
};

#[doc(hidden)]
pub use crate::released::modules::resources_questions as questions;
#[doc(hidden)]
pub use crate::released::names::resources::{Change, Read, ReadKind, aliases};

pub mod crds {
    pub use gateway_resources::crds::{VERSION, VERSION_ANNOTATION, all, schema_of};
}

pub mod decode {
    pub use gateway_resources::decode::{
        ConfigExtras, DecodedConfig, DecodedFile, DecodedObject, FoundConfig, ManifestFinding, ObjectDecodeError,
        YamlDocument, applied, bytes, config, documents, files, manifests, object, plain, text,
    };

    #[doc(hidden)]
    pub use crate::released::names::resources_decode::{Decoded, Document, Fault, Finding};
}

pub mod envoy_versions {
    pub use gateway_resources::envoy_versions::OlderProxies;
}

pub mod externals {
    pub use gateway_resources::externals::{Externals, FetchRequests, FetchResult, OidcEndpoints, WasmModule};

    #[doc(hidden)]
    pub use crate::released::names::resources_externals::{Answer, Endpoints, Module, Wanted};
}

pub mod fetch_requests {
    pub use gateway_resources::fetch_requests::{Issuer, ModuleSource, OCI_SCHEME, RegistryCredentials, image_url};
}

pub mod reference_finder {
    pub use gateway_resources::reference_finder::{Reference, ReferenceMatching};
}

pub mod references {
    pub use gateway_resources::references::{referenced_by_manifest, referenced_by_object, referenced_by_value};

    #[doc(hidden)]
    pub use crate::released::names::resources_references::{named_at, named_by, named_in};
}

pub mod schema {
    pub use gateway_resources::schema::{AdmissionResult, CrdSchema, FieldError, Suggestion};

    #[doc(hidden)]
    pub use crate::released::names::resources_schema::{Admitted, Definition};
}
