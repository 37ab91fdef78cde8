//! A proxy's identity and fleet, read from the `node` of its first request.

use std::sync::Arc;

use envoy_types::pb::envoy::config::core::v3::Node;
use envoy_types::pb::envoy::config::core::v3::node::UserAgentVersionType;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_xds::filter_slots::slot_filter_types;

/// A proxy's identity, as it claims on its stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeIdentity {
    /// `node.id`: unique for each proxy (the pod's name in Kubernetes).
    pub id: Arc<str>,
    /// The IR key whose snapshot it is served: `node.cluster`, which the bootstrap sets with `--service-cluster`.
    pub ir_key: Arc<str>,
    /// Its Envoy version, such as `1.39.0`, if it reports one.
    pub envoy: Option<Arc<str>>,
}

/// Why a proxy's `node` can't be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NodeError {
    /// The first request of a stream carries no node, or a node without id.
    #[error(
        "the first request of the stream has no node.id to identify the proxy: set node.id in the bootstrap, or \
         start Envoy with --service-node"
    )]
    NoId,
}

impl NodeIdentity {
    /// The identity in the first request of a stream.
    ///
    /// # Errors
    /// [`NodeError::NoId`] when there is no node or its id is empty. A node without `cluster` is not an error: it
    /// belongs to no fleet that exists and waits for its snapshot.
    pub fn from_node(node: Option<&Node>) -> Result<Self, NodeError> {
        match node {
            Some(node) if !node.id.is_empty() => {
                let envoy = node.user_agent_version_type.as_ref().and_then(version);
                Ok(Self {
                    id: Arc::from(node.id.as_str()),
                    ir_key: Arc::from(node.cluster.as_str()),
                    envoy,
                })
            }
            _ => Err(NodeError::NoId),
        }
    }

    /// Its minor version, if that is older than the default one.
    pub fn older_envoy(&self) -> Option<EnvoyVersion> {
        EnvoyVersion::parse(self.envoy.as_deref()?).filter(|version| *version < EnvoyVersion::DEFAULT)
    }
}

fn version(reported: &UserAgentVersionType) -> Option<Arc<str>> {
    match reported {
        UserAgentVersionType::UserAgentVersion(version) => Some(Arc::from(version.as_str())),
        UserAgentVersionType::UserAgentBuildVersion(build) => {
            let version = build.version.as_ref()?;
            Some(format!("{}.{}.{}", version.major_number, version.minor_number, version.patch).into())
        }
    }
}

/// Whether the client is Envoy. No other lists its extensions.
pub(crate) const fn is_envoy(node: &Node) -> bool {
    !node.extensions.is_empty()
}

/// Whether the client has every kind of filter that a slot takes.
pub(crate) fn has_slot_filters(node: &Node) -> bool {
    let enabled = node.extensions.iter().filter(|extension| !extension.disabled);
    slot_filter_types().all(|message| enabled.clone().any(|extension| extension.type_urls.contains(&message)))
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::core::v3::BuildVersion;
    use envoy_types::pb::envoy::r#type::v3::SemanticVersion;

    use super::*;

    #[test]
    fn the_cluster_of_the_node_is_the_ir_key() {
        let node = Node {
            id: "pod-1".into(),
            cluster: "infra/edge".into(),
            ..Node::default()
        };
        let identity = NodeIdentity::from_node(Some(&node)).ok();
        assert_eq!(identity.map(|identity| identity.ir_key), Some(Arc::from("infra/edge")));
    }

    #[test]
    fn envoy_version_is_read_from_the_node_build_version() {
        let version = SemanticVersion {
            major_number: 1,
            minor_number: 39,
            patch: 2,
        };
        let build = BuildVersion {
            version: Some(version),
            ..BuildVersion::default()
        };
        let reported = Some(UserAgentVersionType::UserAgentBuildVersion(build));
        let node = Node {
            id: "pod-1".into(),
            user_agent_version_type: reported,
            ..Node::default()
        };
        let identity = NodeIdentity::from_node(Some(&node)).ok();
        assert_eq!(identity.and_then(|identity| identity.envoy).as_deref(), Some("1.39.2"));
    }

    #[test]
    fn a_node_without_id_is_refused() {
        let node = Node {
            cluster: "infra/edge".into(),
            ..Node::default()
        };
        assert_eq!(NodeIdentity::from_node(Some(&node)), Err(NodeError::NoId));
        assert_eq!(NodeIdentity::from_node(None), Err(NodeError::NoId));
    }
}
