//! Which object a piece of IR was made from.

use gateway_api::kubernetes::metadata::{Object, ObjectMeta};
use gateway_ir::metadata::{MapEntry, ResourceMetadata};

/// Annotations with this prefix are passed to Envoy, with the prefix removed.
const PREFIX: &str = "gateway.envoyproxy.io/";

/// The object's name and annotations; `section` names a rule, listener or port within it.
pub(super) fn resource_metadata<T: Object>(object: &T, section: Option<String>) -> ResourceMetadata {
    let ObjectMeta {
        name,
        namespace,
        annotations,
        ..
    } = object.metadata();
    let mut envoy_annotations = Vec::new();
    for (key, value) in annotations.iter() {
        if let Some(key) = key.strip_prefix(PREFIX) {
            envoy_annotations.push(MapEntry {
                key: key.to_owned(),
                value: value.to_owned(),
            });
        }
    }

    ResourceMetadata {
        kind: T::KIND.to_owned(),
        name: name.clone(),
        namespace: namespace.clone().unwrap_or_else(|| "default".to_owned()),
        annotations: envoy_annotations,
        section_name: section.unwrap_or_default(),
        policies: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::kubernetes::service::Service;

    use super::*;

    #[test]
    fn resource_metadata_keeps_only_prefixed_annotations() {
        let mut service = Service::default();
        service.metadata.name = "cart".to_owned();
        service.metadata.annotations = [("gateway.envoyproxy.io/owner", "shop"), ("example.com/x", "y")]
            .into_iter()
            .collect();
        let metadata = resource_metadata(&service, Some("8080".to_owned()));
        assert_eq!(
            (
                metadata.kind.as_str(),
                metadata.namespace.as_str(),
                metadata.section_name.as_str()
            ),
            ("Service", "default", "8080")
        );
        assert_eq!(
            metadata.annotations,
            [MapEntry {
                key: "owner".to_owned(),
                value: "shop".to_owned()
            }]
        );
    }
}
