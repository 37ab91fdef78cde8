//! How responses are compressed.

use gateway_api::backend_traffic_policy::compression::{
    BrotliCompressor, Compression as Spec, CompressorType, GzipCompressor, ZstdCompressor,
};

use crate::serialization::absence::is_default;

/// One way to compress responses.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compression {
    /// The algorithm.
    pub r#type: CompressorType,
    /// Whether it is preferred when the client accepts several encodings equally.
    #[serde(default, skip_serializing_if = "is_default")]
    pub choose_first: bool,
    /// The minimum response size to compress, in bytes.
    pub min_content_length: Option<u32>,
    /// The settings of Brotli, if that is the algorithm.
    #[serde(default, skip_serializing_if = "is_default")]
    pub brotli: BrotliCompressor,
    /// The same for gzip.
    #[serde(default, skip_serializing_if = "is_default")]
    pub gzip: GzipCompressor,
    /// The same for Zstandard.
    #[serde(default, skip_serializing_if = "is_default")]
    pub zstd: ZstdCompressor,
}

impl Compression {
    /// The algorithm of `spec` with its settings, or with the default ones if Envoy would reject them.
    pub fn algorithm_of(spec: &Spec) -> Self {
        let Spec {
            r#type,
            brotli,
            gzip,
            zstd,
            min_content_length: _,
        } = spec;
        let mut compression = Self {
            r#type: *r#type,
            choose_first: false,
            min_content_length: None,
            brotli: BrotliCompressor::default(),
            gzip: GzipCompressor::default(),
            zstd: ZstdCompressor::default(),
        };

        for (_, value, accepted) in spec.numeric_settings() {
            if value.is_some_and(|value| !accepted.contains(&value)) {
                return compression;
            }
        }

        match r#type {
            CompressorType::Brotli => compression.brotli = brotli.unwrap_or_default(),
            CompressorType::Gzip => compression.gzip = gzip.unwrap_or_default(),
            CompressorType::Zstd => compression.zstd = zstd.unwrap_or_default(),
        }
        compression
    }
}
