//! The reasons why a fleet's proxies get the `envoy-gateway` metadata.

use std::fmt;
use std::sync::Arc;

use crate::table::ResourceType;

/// Something that can read the metadata of virtual hosts, routes, clusters or endpoints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MetadataReader {
    /// The translation isn't for proxies, so it didn't search for readers.
    NotSearched,
    /// The runtime flag `AlwaysSendMetadata`, or the disabled flag `HashedNames`.
    RuntimeFlag,
    /// An extension server, which can add anything to the resources.
    ExtensionServer,
    /// A remote infrastructure provider, which writes the bootstrap.
    RemoteInfrastructure,
    /// The EnvoyPatchPolicy `namespace/name`.
    PatchPolicy(String),
    /// This field of the EnvoyProxy, which can change the bootstrap.
    EnvoyProxyField(&'static str),
    /// A part of a listener, route configuration or cluster.
    Resource {
        /// The type of the resource.
        kind: ResourceType,
        /// The name of the resource.
        name: Arc<str>,
        /// The name of the Envoy route that has the part, if it is in one.
        route: Option<String>,
        /// What the part is.
        access: MetadataAccess,
    },
}

/// How a part of a resource can read the metadata.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MetadataAccess {
    /// A format string with a command operator for metadata.
    FormatString,
    /// A CEL expression that uses the attribute `xds`.
    Cel,
    /// A field that names the namespace, as an authorizer with `includeRouteMetadata` has.
    Namespace,
    /// An Envoy extension that isn't known to ignore metadata, by the name of its configuration message.
    Extension(String),
}

impl fmt::Display for MetadataReader {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotSearched => out.write_str("any reader, since none was searched for"),
            Self::RuntimeFlag => out.write_str("the runtime flag AlwaysSendMetadata or HashedNames"),
            Self::ExtensionServer => out.write_str("an extension server"),
            Self::RemoteInfrastructure => out.write_str("the remote infrastructure provider"),
            Self::PatchPolicy(name) => write!(out, "EnvoyPatchPolicy {name}"),
            Self::EnvoyProxyField(path) => write!(out, "{path} of the EnvoyProxy"),
            Self::Resource {
                kind,
                name,
                route,
                access,
            } => match route {
                Some(route) => write!(out, "{access} in route {route}"),
                None => write!(out, "{access} in {} {name}", kind.label()),
            },
        }
    }
}

impl fmt::Display for MetadataAccess {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FormatString => out.write_str("a format string"),
            Self::Cel => out.write_str("a CEL expression"),
            Self::Namespace => out.write_str("a reference to the metadata namespace"),
            Self::Extension(message) => write!(out, "the extension {message}"),
        }
    }
}
