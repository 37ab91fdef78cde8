//! How responses are compressed.

use gateway_api::backend_traffic_policy::compression::{Compression as Spec, CompressorType};
use gateway_ir::traffic::compression::Compression;

use crate::policies::cluster_settings::FaultCollector;

/// Compressors in order of preference. `compressor` takes precedence over the deprecated `compression`; its entries
/// apply only if they set the options of their type, even empty ones.
pub(super) fn compressions(
    deprecated: &[Spec],
    compressor: &[Spec],
    faults: &mut FaultCollector<'_>,
) -> Vec<Compression> {
    let (field, specs) = if compressor.is_empty() {
        ("compression", deprecated)
    } else {
        ("compressor", compressor)
    };
    let is_enabled = |spec: &Spec| {
        compressor.is_empty()
            || match spec.r#type {
                CompressorType::Gzip => spec.gzip.is_some(),
                CompressorType::Brotli => spec.brotli.is_some(),
                CompressorType::Zstd => spec.zstd.is_some(),
            }
    };
    let mut translated = Vec::with_capacity(specs.len());
    for (index, spec) in specs.iter().enumerate().filter(|(_, spec)| is_enabled(spec)) {
        let mut found = Vec::new();
        for (path, value, range) in spec.numeric_settings() {
            FaultCollector(&mut found).check_range(&path, value, range);
        }
        faults
            .0
            .extend(found.into_iter().map(|fault| fault.within_item(field, index)));
        let length = spec
            .min_content_length
            .as_ref()
            .map(|length| length.whole().and_then(|it| u32::try_from(it).ok()));
        if length == Some(None) {
            faults.reject(&[field, "minContentLength"], "must be a number of bytes below 4Gi");
        }
        translated.push(Compression {
            choose_first: index == 0,
            min_content_length: length.flatten(),
            ..Compression::algorithm_of(spec)
        });
    }
    translated
}
