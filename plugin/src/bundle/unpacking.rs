//! Reads the files of a support bundle from its tar stream, within limits.

use std::collections::BTreeMap;
use std::io::{self, Read};

use gateway_documents::archive_headers::HeaderLimit;
use gateway_documents::yaml;

/// The maximum unpacked size, to guard against decompression bombs.
const MAX_UNPACKED_BYTES: u64 = 2 << 30;

/// The maximum number of values in one JSON file of the archive.
const MAX_JSON_VALUES: u64 = 25_000_000;

/// Why an archive isn't unpacked.
#[derive(Debug)]
pub(super) enum UnpackError {
    /// It is damaged, or is something else.
    Unreadable(io::Error),
    /// It exceeds a limit.
    TooLarge(String),
}

/// The contents of the files in `stream`, by their names without the first folder.
pub(super) fn unpack(stream: impl Read) -> Result<BTreeMap<String, String>, UnpackError> {
    use UnpackError::{TooLarge, Unreadable};
    let headers = HeaderLimit::default();
    let mut archive = tar::Archive::new(headers.stream(stream.take(MAX_UNPACKED_BYTES)));
    let mut texts = BTreeMap::new();
    for entry in headers.entries(archive.entries().map_err(Unreadable)?) {
        let mut entry = entry.map_err(Unreadable)?;
        if entry.raw_file_position().saturating_add(entry.size()) > MAX_UNPACKED_BYTES {
            return Err(TooLarge(format!(
                "it unpacks to more than the limit of {} GiB",
                MAX_UNPACKED_BYTES >> 30
            )));
        }
        // The holes of a sparse file are not in the stream, so they would bypass the limit.
        if entry.header().entry_type().is_gnu_sparse() {
            return Err(Unreadable(io::Error::other("it contains a sparse file")));
        }
        if !entry.header().entry_type().is_file() {
            io::copy(&mut entry, &mut io::sink()).map_err(Unreadable)?;
            continue;
        }
        let path = entry.path().map_err(Unreadable)?.to_string_lossy().into_owned();
        let text = read_text(&mut entry, &path)?;
        let name = match path.split_once('/') {
            Some((_folder, name)) => name,
            None => &path,
        };
        yaml::check_json(&text, MAX_JSON_VALUES).map_err(|limit| TooLarge(format!("{name}: {limit}")))?;
        texts.insert(name.to_owned(), text);
    }
    Ok(texts)
}

/// Reads the file `entry`. If there isn't enough memory, it fails instead of aborting the process.
fn read_text(entry: &mut tar::Entry<'_, impl Read>, path: &str) -> Result<String, UnpackError> {
    let size = entry.size();
    let mut text = String::new();
    if text
        .try_reserve_exact(usize::try_from(size).unwrap_or(usize::MAX))
        .is_err()
    {
        let why = format!("{path}: there is not enough memory for its {size} bytes");
        return Err(UnpackError::TooLarge(why));
    }
    entry.read_to_string(&mut text).map_err(UnpackError::Unreadable)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use tar::{EntryType, Header};

    use super::*;

    fn header(kind: EntryType, size: u64) -> Header {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_cksum();
        header
    }

    fn unreadable(stream: impl Read) -> String {
        match unpack(stream) {
            Err(UnpackError::Unreadable(error)) => error.to_string(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn oversized_tar_header_is_rejected_before_it_is_read() {
        for kind in [EntryType::GNULongName, EntryType::GNULongLink, EntryType::XHeader] {
            let mut content = io::repeat(b'a').take(64 << 20);
            let error = unreadable(header(kind, 64 << 20).as_bytes().chain(&mut content));
            assert!(error.contains("larger than the limit of 1 MiB"), "{error}");
            assert!(content.limit() >= 63 << 20, "{kind:?}");
        }
    }

    #[test]
    fn entries_larger_than_the_header_limit_are_read_or_skipped() {
        let mut archive = tar::Builder::new(Vec::new());
        let large = "a".repeat(2 << 20);
        for (kind, name) in [(EntryType::Continuous, "b/skipped"), (EntryType::Regular, "b/read")] {
            archive
                .append_data(&mut header(kind, 2 << 20), name, large.as_bytes())
                .unwrap();
        }
        let texts = unpack(archive.into_inner().unwrap().as_slice()).unwrap();
        assert!(texts == BTreeMap::from([("read".to_owned(), large)]));
    }

    #[test]
    fn sparse_file_is_rejected_before_its_holes_are_read() {
        let mut sparse = header(EntryType::GNUSparse, 0);
        let gnu = sparse.as_gnu_mut().unwrap();
        gnu.set_real_size(1 << 30);
        gnu.sparse[0].set_offset(1 << 30);
        gnu.sparse[0].set_length(0);
        sparse.set_cksum();
        assert_eq!(unreadable(sparse.as_bytes().as_slice()), "it contains a sparse file");
    }
}
