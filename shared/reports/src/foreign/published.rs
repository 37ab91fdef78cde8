//! What another controller's statuses say that outlasts a change of its objects.
//!
//! The adopted copy has it as annotations, so it also applies to a preview, for which no condition holds.

use gateway_api::kubernetes::metadata::ObjectMeta;

/// A list that an object of the adopted copy carries.
#[derive(Clone, Copy, Debug)]
pub enum PublishedList {
    /// The `status.addresses` of a Gateway.
    Addresses,
    /// The Services that have one of those addresses, as `namespace/name`.
    Services,
    /// The `status.supportedFeatures` of a GatewayClass.
    Features,
}

impl PublishedList {
    /// The name of its annotation. Kubernetes allows no space in one, so no real object has it.
    pub const fn annotation(self) -> &'static str {
        match self {
            Self::Addresses => "published addresses",
            Self::Services => "published services",
            Self::Features => "published features",
        }
    }

    /// The list of the object with `metadata`; `None` unless that is another controller's.
    pub fn of(self, metadata: &ObjectMeta) -> Option<Vec<&str>> {
        Some(
            metadata
                .annotations
                .get(self.annotation())?
                .split_whitespace()
                .collect(),
        )
    }
}
