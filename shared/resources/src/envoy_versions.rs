//! The Envoy version of a fleet: the oldest of the version that it is meant to run and those of its connected proxies.

use std::collections::BTreeMap;

use gateway_api::config::Config;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};

use super::lookup::{LookupKey, LookupKind};

/// The oldest connected Envoy of each fleet that has one older than the default version. A fleet is stored under the
/// key of its Gateway or, if Gateways are merged, of their GatewayClass.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OlderProxies(BTreeMap<ObjectKey, EnvoyVersion>);

impl<K: AsRef<str>> FromIterator<(K, EnvoyVersion)> for OlderProxies {
    /// Collects proxies, each as its IR key and version.
    fn from_iter<I: IntoIterator<Item = (K, EnvoyVersion)>>(proxies: I) -> Self {
        let mut oldest = BTreeMap::<ObjectKey, EnvoyVersion>::new();
        for (ir_key, version) in proxies {
            if version >= EnvoyVersion::DEFAULT {
                continue;
            }
            let (namespace, name) = ir_key.as_ref().split_once('/').unwrap_or(("", ir_key.as_ref()));
            let known = oldest.entry(ObjectKey::new(namespace, name)).or_insert(version);
            *known = version.min(*known);
        }
        Self(oldest)
    }
}

impl OlderProxies {
    /// The version of the fleet of `gateway`, whose effective EnvoyProxy is `envoy_proxy`. `record_lookup` gets each look-up.
    pub fn fleet_version(
        &self,
        config: &Config,
        gateway: Option<&Gateway>,
        envoy_proxy: Option<&EnvoyProxy>,
        mut record_lookup: impl FnMut(LookupKey),
    ) -> EnvoyVersion {
        let configured = config
            .host_envoy
            .or_else(|| EnvoyVersion::of_image(image(envoy_proxy?)?));
        let mut oldest = EnvoyVersion::DEFAULT;
        if let Some(configured) = configured {
            oldest = oldest.min(configured);
        }

        if let Some(gateway) = gateway {
            for key in [gateway.key(), ObjectKey::cluster(&gateway.spec.gateway_class_name)] {
                if let Some(connected) = self.0.get(&key) {
                    oldest = oldest.min(*connected);
                }
                record_lookup(LookupKey::new(LookupKind::OlderProxies, key));
            }
        }
        oldest
    }

    /// The look-ups whose result differs between `self` and `newer`.
    pub(super) fn changed_lookups<'p>(&'p self, newer: &'p Self) -> impl Iterator<Item = LookupKey> + 'p {
        let changed = self
            .0
            .keys()
            .chain(newer.0.keys())
            .filter(|key| self.0.get(*key) != newer.0.get(*key));
        changed.map(|key| LookupKey::new(LookupKind::OlderProxies, key.clone()))
    }
}

/// The image that an EnvoyProxy names. With `imageRepository`, the tag is the default one.
fn image(envoy_proxy: &EnvoyProxy) -> Option<&str> {
    let kubernetes = envoy_proxy.spec.provider.as_ref()?.kubernetes.as_ref()?;
    let in_deployment = kubernetes
        .envoy_deployment
        .as_ref()
        .and_then(|deployment| deployment.container.as_ref());
    let container = in_deployment.or_else(|| kubernetes.envoy_daemon_set.as_ref()?.container.as_ref())?;
    if container
        .image_repository
        .as_ref()
        .is_some_and(|repository| !repository.is_empty())
    {
        return None;
    }
    container.image.as_deref()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_documents::reading;
    use serde_json::json;

    use super::*;
    use crate::Resources;

    const OLD: EnvoyVersion = EnvoyVersion::OLDEST;
    const NEW: EnvoyVersion = EnvoyVersion::DEFAULT;

    fn gateway() -> Gateway {
        let spec = json!({"gatewayClassName": "eg", "listeners": []});
        reading::read(&json!({"metadata": {"namespace": "infra", "name": "edge"}, "spec": spec})).unwrap()
    }

    #[test]
    fn fleet_version_is_oldest_of_configured_and_connected_envoys() {
        let version = |host_envoy, image: &str, proxies: &[(&str, EnvoyVersion)]| {
            let workload = json!({"envoyDaemonSet": {"container": {"image": image}}});
            let spec = json!({"provider": {"type": "Kubernetes", "kubernetes": workload}});
            let proxy: EnvoyProxy = reading::read(&json!({"metadata": {"name": "p"}, "spec": spec})).unwrap();
            let older = proxies.iter().copied().collect::<OlderProxies>();
            let config = Config::default();
            older.fleet_version(&Config { host_envoy, ..config }, Some(&gateway()), Some(&proxy), drop)
        };
        assert_eq!(version(None, "envoy:dev", &[("infra/other", OLD)]), NEW);
        assert_eq!(version(None, "envoy:v1.39.6", &[("infra/edge", NEW)]), OLD);
        assert_eq!(
            version(None, "envoy:v1.40.2", &[("infra/edge", NEW), ("infra/edge", OLD)]),
            OLD
        );
        assert_eq!(version(None, "envoy:v1.40.2", &[("eg", OLD)]), OLD, "merged Gateways");
        assert_eq!(version(Some(OLD), "envoy:v1.40.2", &[]), OLD);
        assert_eq!(
            version(Some(NEW), "envoy:v1.39.6", &[]),
            NEW,
            "a binary is run, not the image"
        );
    }

    #[test]
    fn version_lookup_changes_only_when_the_oldest_proxy_version_does() {
        let with = |proxies: &[(&str, EnvoyVersion)]| {
            let mut resources = Resources::default();
            resources.set_older_proxies(Arc::new(proxies.iter().copied().collect()));
            resources
        };
        let none = with(&[("infra/edge", NEW)]);
        let one = with(&[("infra/edge", OLD)]);
        assert!(Resources::default().changed_lookups(&none).is_empty());
        assert!(
            one.changed_lookups(&with(&[("infra/edge", OLD), ("infra/edge", NEW), ("infra/edge", OLD)]))
                .is_empty()
        );
        let mut reads = Vec::new();
        none.older_proxies()
            .fleet_version(&Config::default(), Some(&gateway()), None, |read| reads.push(read));
        for changed in [none.changed_lookups(&one), one.changed_lookups(&none)] {
            assert!(
                changed.len() == 1 && changed.iter().all(|read| reads.contains(read)),
                "{changed:?}"
            );
        }
    }
}
