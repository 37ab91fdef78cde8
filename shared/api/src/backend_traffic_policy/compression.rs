//! Compression of responses.

use std::ops::RangeInclusive;

use crate::kubernetes::quantity::Quantity;
#[cfg(feature = "crds")]
use crate::schema::constraints::Bytes;
use crate::schema::string_enum::string_enum;

/// A compression algorithm, and which responses it applies to.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
pub struct Compression {
    /// Algorithm: `Gzip`, `Brotli` or `Zstd`. In `compressor`, the field of the same name must also be set.
    pub r#type: CompressorType,
    /// Required in `compressor` for `type: Brotli`. Set it to `{}` for the default settings.
    pub brotli: Option<BrotliCompressor>,
    /// Required in `compressor` for `type: Gzip`. Set it to `{}` for the default settings.
    pub gzip: Option<GzipCompressor>,
    /// Required in `compressor` for `type: Zstd`. Set it to `{}` for the default settings.
    pub zstd: Option<ZstdCompressor>,
    /// Responses smaller than this aren't compressed. 30 bytes when absent.
    #[cfg_attr(feature = "crds", schemars(with = "Bytes"))]
    pub min_content_length: Option<Quantity>,
}

impl Compression {
    /// The numeric settings: the block and name of each, its value, and the values that Envoy accepts.
    pub fn numeric_settings(&self) -> Vec<([&'static str; 2], Option<u32>, RangeInclusive<u32>)> {
        const CHUNK: RangeInclusive<u32> = 4096..=65_536;
        let brotli = self.brotli.unwrap_or_default();
        let gzip = self.gzip.unwrap_or_default();
        let zstd = self.zstd.unwrap_or_default();
        vec![
            (["brotli", "quality"], brotli.quality, 0..=11),
            (["brotli", "windowBits"], brotli.window_bits, 10..=24),
            (["brotli", "inputBlockBits"], brotli.input_block_bits, 16..=24),
            (["brotli", "chunkSize"], brotli.chunk_size, CHUNK),
            (["gzip", "compressionLevel"], gzip.compression_level, 1..=9),
            (["gzip", "memoryLevel"], gzip.memory_level, 1..=9),
            (["gzip", "windowBits"], gzip.window_bits, 9..=15),
            (["gzip", "chunkSize"], gzip.chunk_size, CHUNK),
            (["zstd", "compressionLevel"], zstd.compression_level, 1..=22),
            (["zstd", "chunkSize"], zstd.chunk_size, CHUNK),
        ]
    }
}

string_enum! {
    /// A compression algorithm for responses.
    pub closed enum CompressorType {
        Gzip = "Gzip",
        Brotli = "Brotli",
        Zstd = "Zstd",
    }
}

/// Brotli settings.
#[apply(crd_struct!)]
#[derive(Copy, Eq)]
pub struct BrotliCompressor {
    /// From 0, the fastest, to 11, which gives the smallest responses. 3 when absent.
    #[cfg_attr(feature = "crds", schemars(range(min = 0, max = 11)))]
    pub quality: Option<u32>,
    /// The content to optimize for: `Generic`, `Text` (UTF-8) or `Font` (WOFF 2.0). `Default` when absent.
    pub encoder_mode: Option<BrotliEncoderMode>,
    /// Base 2 logarithm of the window size, from 10 to 24. A larger window uses more memory. 18 when absent.
    #[cfg_attr(feature = "crds", schemars(range(min = 10, max = 24)))]
    pub window_bits: Option<u32>,
    /// Base 2 logarithm of the largest input block, from 16 to 24 (the default).
    #[cfg_attr(feature = "crds", schemars(range(min = 16, max = 24)))]
    pub input_block_bits: Option<u32>,
    /// Turns off literal context modeling: responses are larger, and clients decompress them faster.
    pub disable_literal_context_modeling: Option<bool>,
    /// Size of the output buffer in bytes, from 4096 (the default) to 65536.
    #[cfg_attr(feature = "crds", schemars(range(min = 4096, max = 65536)))]
    pub chunk_size: Option<u32>,
}

string_enum! {
    /// The content that Brotli optimizes for.
    pub closed enum BrotliEncoderMode {
        Default = "Default",
        Generic = "Generic",
        Text = "Text",
        Font = "Font",
    }
}

/// Gzip settings.
#[apply(crd_struct!)]
#[derive(Copy, Eq)]
pub struct GzipCompressor {
    /// From 1, the fastest, to 9, which gives the smallest responses. 6 when absent.
    #[cfg_attr(feature = "crds", schemars(range(min = 1, max = 9)))]
    pub compression_level: Option<u32>,
    /// The zlib strategy: `Filtered`, `HuffmanOnly`, `RLE` or `Fixed`. `Default` when absent, which suits most content.
    pub compression_strategy: Option<GzipCompressionStrategy>,
    /// From 1 to 9. A higher level is faster and uses more memory. 5 when absent.
    #[cfg_attr(feature = "crds", schemars(range(min = 1, max = 9)))]
    pub memory_level: Option<u32>,
    /// Base 2 logarithm of the window size, from 9 to 15. A larger window uses more memory. 12 when absent.
    #[cfg_attr(feature = "crds", schemars(range(min = 9, max = 15)))]
    pub window_bits: Option<u32>,
    /// Size of the output buffer in bytes, from 4096 (the default) to 65536.
    #[cfg_attr(feature = "crds", schemars(range(min = 4096, max = 65536)))]
    pub chunk_size: Option<u32>,
}

string_enum! {
    /// A zlib strategy.
    pub closed enum GzipCompressionStrategy {
        Default = "Default",
        Filtered = "Filtered",
        HuffmanOnly = "HuffmanOnly",
        Rle = "RLE",
        Fixed = "Fixed",
    }
}

/// Zstandard settings.
#[apply(crd_struct!)]
#[derive(Copy, Eq)]
pub struct ZstdCompressor {
    /// From 1, the fastest, to 22, which gives the smallest responses. 3 when absent.
    #[cfg_attr(feature = "crds", schemars(range(min = 1, max = 22)))]
    pub compression_level: Option<u32>,
    /// Appends a checksum of the content. Off when absent.
    pub enable_checksum: Option<bool>,
    /// The strategy, from `Fast` to `BTUltra2`, which gives the smallest responses. `Default` when absent: the level
    /// selects it.
    pub strategy: Option<ZstdStrategy>,
    /// Size of the output buffer in bytes, from 4096 (the default) to 65536.
    #[cfg_attr(feature = "crds", schemars(range(min = 4096, max = 65536)))]
    pub chunk_size: Option<u32>,
}

string_enum! {
    /// A Zstandard strategy.
    pub closed enum ZstdStrategy {
        Default = "Default",
        Fast = "Fast",
        DFast = "DFast",
        Greedy = "Greedy",
        Lazy = "Lazy",
        Lazy2 = "Lazy2",
        BtLazy2 = "BTLazy2",
        BtOpt = "BTOpt",
        BtUltra = "BTUltra",
        BtUltra2 = "BTUltra2",
    }
}
