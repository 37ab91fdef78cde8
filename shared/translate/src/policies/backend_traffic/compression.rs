//! How responses are compressed.

use gateway_api::backend_traffic_policy::compression::{Compression as Spec, CompressorType};
use gateway_api::diagnostic::FieldPath;
use gateway_ir::traffic::compression::Compression;

use crate::policies::setting_fault::FaultEffect::LeaveOut;
use crate::policies::setting_fault::{FaultCollector, SettingFault, range_message};

/// Compressors in order of preference. `compressor` takes precedence over the deprecated `compression`; its entries
/// apply only if they set the options of their type, even empty ones.
pub(super) fn compressions(deprecated: &[Spec], compressor: &[Spec], faults: &mut FaultCollector) -> Vec<Compression> {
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
        let entry = FieldPath::field(field).item(index);
        for ([codec, setting], value, range) in spec.numeric_settings() {
            if let Some(message) = range_message(value, range) {
                faults.push(SettingFault::new(
                    LeaveOut,
                    entry.clone().child(codec).child(setting),
                    message,
                ));
            }
        }
        translated.push(Compression {
            choose_first: index == 0,
            min_content_length: min_content_length(entry, spec, faults),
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

/// `minContentLength` of the entry at `entry`, in bytes.
fn min_content_length(entry: FieldPath, spec: &Spec, faults: &mut FaultCollector) -> Option<u32> {
    let length = spec.min_content_length.as_ref()?;
    let bytes = length.whole().and_then(|bytes| u32::try_from(bytes).ok());
    if bytes.is_none() {
        let message = "must be a number of bytes below 4Gi";
        faults.push(SettingFault::new(LeaveOut, entry.child("minContentLength"), message));
    }
    bytes
}
