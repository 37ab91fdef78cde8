//! The fields of Flux's objects that the plugin uses, and those that don't change what is applied.

use serde_json::{Value, json};

use crate::budget::RenderBudget;
use crate::content::merge_values;
use crate::document::{Document, field_or_null, unused_fields};

/// The fields in `spec` of a Kustomization.
pub(super) const KUSTOMIZATION_FIELDS: &[&str] = &[
    // Used.
    "commonMetadata.annotations",
    "commonMetadata.labels",
    "components",
    "ignoreMissingComponents",
    "namePrefix",
    "nameSuffix",
    "patches",
    "path",
    "postBuild.substitute",
    "postBuild.substituteFrom",
    "postBuild.substituteStrategy",
    "sourceRef",
    "suspend",
    "targetNamespace",
    // Without an effect on routing.
    "buildMetadata",
    "decryption",
    "deletionPolicy",
    "dependsOn",
    "force",
    "healthCheckExprs",
    "healthChecks",
    "ignore",
    "images",
    "interval",
    "prune",
    "retryInterval",
    "serviceAccountName",
    "timeout",
    "validation",
    "wait",
];

/// The fields in `spec` of a HelmRelease.
pub(super) const RELEASE_FIELDS: &[&str] = &[
    // Used.
    "chart.spec.chart",
    "chart.spec.ignoreMissingValuesFiles",
    "chart.spec.sourceRef",
    "chart.spec.valuesFiles",
    "chart.spec.version",
    "chartRef",
    "commonMetadata.annotations",
    "commonMetadata.labels",
    "postRenderers[].kustomize.patches",
    "releaseName",
    "suspend",
    "targetNamespace",
    "values",
    "valuesFrom[].kind",
    "valuesFrom[].literal",
    "valuesFrom[].name",
    "valuesFrom[].optional",
    "valuesFrom[].targetPath",
    "valuesFrom[].valuesKey",
    // Without an effect on routing.
    "chart.metadata",
    "chart.spec.interval",
    "chart.spec.reconcileStrategy",
    "chart.spec.verify",
    "dependsOn",
    "driftDetection",
    "healthCheckExprs",
    "install",
    "interval",
    "maxHistory",
    "persistentClient",
    "postRenderStrategy",
    "postRenderers[].kustomize.images",
    "rollback",
    "serviceAccountName",
    "storageNamespace",
    "test",
    "timeout",
    "uninstall",
    "upgrade",
    "waitStrategy",
];

/// The fields in `spec` of a GitRepository, OCIRepository, Bucket, HelmRepository or HelmChart.
pub(super) const SOURCE_FIELDS: &[&str] = &[
    // Used.
    "chart",
    "ignore",
    "ignoreMissingValuesFiles",
    "ref",
    "sourceRef",
    "url",
    "valuesFiles",
    "version",
    // Without an effect on the files.
    "accessFrom",
    "bucketName",
    "certSecretRef",
    "endpoint",
    "gitImplementation",
    "insecure",
    "interval",
    "layerSelector",
    "passCredentials",
    "provider",
    "proxySecretRef",
    "reconcileStrategy",
    "recurseSubmodules",
    "region",
    "secretRef",
    "serviceAccountName",
    "sparseCheckout",
    "sts",
    "suspend",
    "timeout",
    "type",
    "verify",
];

/// A reason for a partial result for each field in `spec` of `document` that isn't `known`.
pub(super) fn unused_field_reasons(document: &Document, known: &[&str]) -> Vec<String> {
    let unused = unused_fields(field_or_null(document.value(), "spec"), known);
    let reason = |path: &String| format!("the plugin doesn't apply `spec.{path}` of a {}", document.kind);
    unused.iter().map(reason).collect()
}

/// `document` with the `commonMetadata` of the Kustomization or HelmRelease `declaration`.
pub(crate) fn with_common_metadata(document: Document, declaration: &Document, budget: &RenderBudget) -> Document {
    let Some(common @ Value::Object(_)) = declaration.value().pointer("/spec/commonMetadata") else {
        return document;
    };
    if document.known_kind().is_none() {
        return document;
    }
    let mut value = document.read_value().into_owned();
    // The decoder reports an object without metadata.
    if !field_or_null(&value, "metadata").is_object() {
        return document;
    }
    for field in ["labels", "annotations"] {
        if let Some(pairs @ Value::Object(_)) = common.get(field) {
            merge_values(&mut value, &json!({"metadata": {field: pairs}}));
        }
    }
    budget.spend_value(&value);
    document.with_value(value)
}
