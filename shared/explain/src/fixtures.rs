//! What the tests of this crate share.

use gateway_api::config::Config;
use gateway_pipeline as pipeline;
use gateway_resources::Resources;
use gateway_resources::decode::DecodedFile;

/// `manifests`, after the GatewayClass `eg`.
pub(crate) fn with_class(manifests: &str) -> String {
    const CLASS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
";
    [CLASS, manifests].concat()
}

/// The objects of `file`, all of whose documents have to be valid.
pub(crate) fn resources_of(file: DecodedFile) -> Resources {
    assert_eq!(file.errors, []);
    file.objects.into_iter().map(|decoded| decoded.object).collect()
}

/// The translation of `file` with the default configuration.
pub(crate) fn translate(file: DecodedFile) -> pipeline::PipelineOutput {
    pipeline::run(&resources_of(file), &Config::default(), &mut pipeline::Cache::default())
}
