//! Checked-in descriptors of Envoy's messages, including those of its contrib build.
//! `tests/standard/integration/envoy_descriptors` generates them and checks that they are current.
//! Envoy's definitions are under the Apache License 2.0, as this project is.

use std::io::Read as _;
use std::sync::LazyLock;

use flate2::read::GzDecoder;
use prost_reflect::DescriptorPool;

pub(super) mod map_shapes;

/// The kind of a field, for walking an encoded message. Indexes point into [`map_shapes::SHAPES`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum Field {
    /// A message that holds a map somewhere inside.
    Message(usize),
    /// A map; its values may hold maps too.
    Map(Option<usize>),
}

static DESCRIPTORS: &[u8] = include_bytes!("envoy.binpb.gz");

/// All of Envoy's messages. The first use takes tens of milliseconds.
pub(super) static POOL: LazyLock<Result<DescriptorPool, String>> =
    LazyLock::new(|| DescriptorPool::decode(unpacked(DESCRIPTORS)?.as_slice()).map_err(|reason| reason.to_string()));

/// Envoy's field validation rules, in the format that [`super::rules`] parses.
pub(super) fn rules() -> String {
    // A test checks that this unpacks.
    unpacked(include_bytes!("rules.txt.gz"))
        .ok()
        .and_then(|text| String::from_utf8(text).ok())
        .unwrap_or_default()
}

fn unpacked(packed: &[u8]) -> Result<Vec<u8>, String> {
    let mut unpacked = Vec::new();
    GzDecoder::new(packed)
        .read_to_end(&mut unpacked)
        .map_err(|reason| reason.to_string())?;
    Ok(unpacked)
}
