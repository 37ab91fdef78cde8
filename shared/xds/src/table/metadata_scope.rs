//! How much of the `envoy-gateway` metadata a fleet is sent.

/// The resources that have the metadata. Each scope includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum MetadataScope {
    /// Only the clusters that always have it.
    #[default]
    None,
    /// Virtual hosts and routes, and the clusters of the routes that read theirs.
    Routes,
    /// All clusters and endpoints too.
    Everything,
}
