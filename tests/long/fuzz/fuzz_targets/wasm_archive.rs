//! A downloaded Wasm module yields an error, or a module within the size limit. The last byte has the options.

#![no_main]

#[path = "../../../../agent/controller/src/externals/archive.rs"]
mod archive;

use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;
use gateway_fuzz::{archive_stream, with_bounded_buffers, with_tar_checksums};

use archive::ArchiveMember;

const LIMIT: u64 = 16 << 10;

fn gzip(content: &[u8]) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::none());
    packed.write_all(content).unwrap();
    packed.finish().unwrap()
}

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let Some(options) = input.last() else { return };
    let member = if options & 1 == 0 {
        ArchiveMember::Plugin
    } else {
        ArchiveMember::First
    };
    let archive = with_tar_checksums(input);
    let archive = if options >> 2 == 1 { gzip(&archive) } else { archive };
    let download = archive_stream(archive, options & 2 == 0);
    let mut module = Vec::new();
    if with_bounded_buffers(|| archive::unpack(download, member, &mut module, LIMIT)).is_ok() {
        assert!(module.starts_with(b"\0asm") && module.len() as u64 <= LIMIT);
    }
    assert!(module.len() as u64 <= LIMIT + 1);
});
