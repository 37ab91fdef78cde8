//! How responses are compressed.

use gateway_api::backend_traffic_policy::compression::{Compression as Spec, CompressorType};
use gateway_api::diagnostic::Diagnostic;
use gateway_ir::traffic::compression::Compression;

use crate::policies::cluster_settings::FaultCollector;

/// Compressors in order of preference. `compressor` takes precedence over the deprecated `compression`; its entries
/// apply only if they set the options of their type, even empty ones.
pub(super) fn compressions(
    deprecated: &[Spec],
    compressor: &[Spec],
    faults: &mut FaultCollector<'_>,
) -> Vec<Compression> {
    let uses_deprecated = compressor.is_empty();
    let (field, specs) = if uses_deprecated {
        ("compression", deprecated)
    } else {
        ("compressor", compressor)
    };

    let mut translated = Vec::with_capacity(specs.len());
    for (index, spec) in specs.iter().enumerate() {
        if !uses_deprecated && !has_options_of_its_type(spec) {
            continue;
        }
        for fault in range_faults(spec) {
            faults.0.push(fault.within_item(field, index));
        }
        translated.push(Compression {
            choose_first: index == 0,
            min_content_length: min_content_length(field, spec, faults),
            ..Compression::algorithm_of(spec)
        });
    }
    translated
}

const fn has_options_of_its_type(spec: &Spec) -> bool {
    match spec.r#type {
        CompressorType::Gzip => spec.gzip.is_some(),
        CompressorType::Brotli => spec.brotli.is_some(),
        CompressorType::Zstd => spec.zstd.is_some(),
    }
}

/// The faults for the numbers that are out of range. Their paths are relative to the entry.
fn range_faults(spec: &Spec) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    for (path, value, range) in spec.numeric_settings() {
        FaultCollector(&mut faults).check_range(&path, value, range);
    }
    faults
}

/// `minContentLength` of an entry of the list `field`, in bytes.
fn min_content_length(field: &str, spec: &Spec, faults: &mut FaultCollector<'_>) -> Option<u32> {
    let length = spec.min_content_length.as_ref()?;
    let bytes = length.whole().and_then(|bytes| u32::try_from(bytes).ok());
    if bytes.is_none() {
        faults.reject(&[field, "minContentLength"], "must be a number of bytes below 4Gi");
    }
    bytes
}
