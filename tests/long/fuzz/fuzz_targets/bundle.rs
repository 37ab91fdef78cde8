//! The tar stream of a support bundle yields an error or its files. The last byte has the options.

#![no_main]

#[path = "../../../../plugin/src/bundle/unpacking.rs"]
mod unpacking;

use gateway_fuzz::{archive_stream, with_bounded_buffers, with_tar_checksums};

use unpacking::UnpackError;

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let Some(options) = input.last() else { return };
    let stream = archive_stream(with_tar_checksums(input), options & 1 == 0);
    match with_bounded_buffers(|| unpacking::unpack(stream)) {
        Ok(files) => assert!(files.values().map(String::len).sum::<usize>() <= input.len()),
        Err(UnpackError::Unreadable(error)) => assert!(!error.to_string().is_empty()),
        Err(UnpackError::TooLarge(why)) => assert!(!why.is_empty()),
    }
});
