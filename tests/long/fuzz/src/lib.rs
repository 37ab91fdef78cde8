//! What the fuzz targets share. libFuzzer's inputs are small, so these functions make large ones from them.

use std::alloc::System;
use std::borrow::Cow;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, Cursor, Read};

use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The size of an enlarged text, which is about the most that a Kubernetes object can hold.
const ENLARGED_BYTES: usize = 1 << 20;
/// The size of the padding after an archive, which stands for a decompression bomb.
const PADDING_BYTES: u64 = 16 << 20;
/// How much the buffers of a parser may grow for one archive.
const MAX_GROWTH_BYTES: isize = 8 << 20;

/// For one text in `one_in`, repeats a short part of it, so that quadratic time becomes a timeout.
pub fn sometimes_enlarged(text: &str, one_in: u64) -> Cow<'_, str> {
    let mut hasher = DefaultHasher::new();
    text.hash(&mut hasher);
    let hash = hasher.finish();
    if text.is_empty() || !hash.is_multiple_of(one_in) {
        return text.into();
    }
    let (before, rest) = text.split_at(text.floor_char_boundary((hash >> 40) as usize % text.len()));
    let (part, after) = rest.split_at(rest.ceil_char_boundary(1 + (hash >> 32) as usize % 4));
    [before, &part.repeat(ENLARGED_BYTES / part.len()), after]
        .concat()
        .into()
}

/// `archive` with a correct checksum in each tar header. Without that, hardly any mutated header would be parsed.
pub fn with_tar_checksums(archive: &[u8]) -> Vec<u8> {
    let mut archive = archive.to_vec();
    for block in archive
        .as_chunks_mut::<512>()
        .0
        .iter_mut()
        .filter(|block| block[257..].starts_with(b"ustar"))
    {
        let mut header = tar::Header::from_byte_slice(block).clone();
        header.set_cksum();
        *block = *header.as_bytes();
    }
    archive
}

/// A stream of `archive`, with much more data after it if `is_padded`.
pub fn archive_stream(archive: Vec<u8>, is_padded: bool) -> impl Read {
    Cursor::new(archive).chain(io::repeat(b'a').take(if is_padded { PADDING_BYTES } else { 0 }))
}

/// Calls `parse`.
///
/// # Panics
/// If its buffers grow with the padding of an [`archive_stream`].
pub fn with_bounded_buffers<T>(parse: impl FnOnce() -> T) -> T {
    let region = Region::new(ALLOCATOR);
    let result = parse();
    let growth = region.change().bytes_reallocated;
    assert!(growth <= MAX_GROWTH_BYTES, "buffers grew by {growth} bytes");
    result
}
