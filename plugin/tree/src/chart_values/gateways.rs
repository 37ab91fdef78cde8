//! Whether a chart that wasn't rendered makes a Gateway from its values.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::string_at;

use super::blocks::{ValuesBlock, ValuesBlockKind, is_disabled, is_enabled};
use super::names::is_named_after;
use super::templates::{has_template, resolve_text};
use crate::content::Release;
use crate::document::{field_name, field_or_null, first_non_empty};

/// Whether the values of `release`, which have `blocks`, describe the Gateway `key`.
pub(crate) fn describes_gateway(release: &Release, blocks: &[ValuesBlock], key: &ObjectKey) -> bool {
    let is_gateway_of = |settings: &serde_json::Value, path: &str| {
        let namespace = first_non_empty([string_at(settings, "/namespace"), &release.namespace]);
        let name = resolve_text(string_at(settings, "/name"), release);
        let has_name = if name.is_empty() || has_template(&name) {
            *key.name == *field_name(path)
                || is_named_after(&key.name, &release.name)
                || is_named_after(&key.name, &release.chart.name)
        } else {
            name == *key.name
        };
        has_name && (namespace.is_empty() || has_template(namespace) || *key.namespace == *namespace)
    };
    let mut gateways = blocks
        .iter()
        .filter(|block| matches!(block.shape, ValuesBlockKind::Gateway));
    if gateways.any(|block| is_gateway_of(&block.fields, &block.path)) {
        return true;
    }

    // The chart's defaults may have all the settings. Traefik's creates a Gateway once its provider is enabled.
    let settings = field_or_null(&release.values, "gateway");
    let has_provider = release
        .values
        .pointer("/providers/kubernetesGateway")
        .is_some_and(is_enabled);
    let is_route = blocks.iter().any(|block| block.path == "gateway" && block.is_route());
    (has_provider || is_enabled(settings)) && !is_disabled(settings) && !is_route && is_gateway_of(settings, "")
}
