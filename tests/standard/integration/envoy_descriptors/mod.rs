//! The three checked-in descriptor files match Envoy's API in `tests/support/envoy-api`, and the `envoy-types` package.
//! They are checked in so that a build needs only its sources. `make generate` writes them.

mod rules;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use prost::Message as _;
use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorSet, MessageOptions};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../shared/xds/src/message/descriptors");

const API: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/support/envoy-api/api.binpb.gz");

#[test]
fn checked_in_envoy_descriptors_match_their_sources() {
    let package = fs::read(package().join("src/generated/types.bin")).unwrap();
    let api = unpacked(Path::new(API)).unwrap();
    let mut pool = DescriptorPool::decode(api.as_slice()).unwrap();
    // The package is older, but it also has the APIs of other projects, such as the rate limit service.
    let package = DescriptorPool::decode(package.as_slice()).unwrap();
    let others = package
        .file_descriptor_protos()
        .filter(|file| !file.name().starts_with("envoy/"));
    pool.add_file_descriptor_protos(others.cloned()).unwrap();
    assert_has_all_fields(&pool, &package);

    let set = stripped(&pool);
    let folder = Path::new(FOLDER);
    assert_packed(&folder.join("envoy.binpb.gz"), &set.encode_to_vec());
    assert_packed(&folder.join("rules.txt.gz"), rules::table(&pool).as_bytes());
    gateway_bless::assert_generated(folder.join("map_shapes.rs"), &map_shapes(&set));
}

fn unpacked(file: &Path) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    GzDecoder::new(fs::File::open(file)?).read_to_end(&mut content)?;
    Ok(content)
}

/// Asserts that the generated gzip `file` holds `wanted`.
fn assert_packed(file: &Path, wanted: &[u8]) {
    if unpacked(file).is_ok_and(|content| content == wanted) {
        return;
    }
    let name = file.display();
    assert!(
        gateway_bless::is_requested(),
        "{name} is out of date; run `make generate`"
    );
    let mut packed = GzEncoder::new(Vec::new(), Compression::best());
    packed.write_all(wanted).unwrap();
    fs::write(file, packed.finish().unwrap()).unwrap();
}

/// Asserts that `pool` describes every v3 field that the generated types of `package` can encode.
fn assert_has_all_fields(pool: &DescriptorPool, package: &DescriptorPool) {
    let mut missing = Vec::new();
    for message in package
        .all_messages()
        .filter(|message| message.package_name().ends_with(".v3"))
    {
        let described = pool.get_message_by_name(message.full_name());
        for field in message.fields() {
            let found = described
                .as_ref()
                .and_then(|described| described.get_field(field.number()));
            if found.is_none() {
                missing.push(field.full_name().to_owned());
            }
        }
    }
    assert!(missing.is_empty(), "tests/support/envoy-api lacks {missing:?}");
}

/// Where cargo keeps the `envoy-types` package of this build.
fn package() -> PathBuf {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--offline", "--locked"])
        .args(["--filter-platform", &host()])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let packages = metadata.get("packages").and_then(serde_json::Value::as_array).unwrap();
    let found = packages
        .iter()
        .find(|package| package.get("name").is_some_and(|name| name == "envoy-types"))
        .unwrap();
    Path::new(found.get("manifest_path").and_then(serde_json::Value::as_str).unwrap())
        .parent()
        .unwrap()
        .to_path_buf()
}

/// The host platform. Packages for other platforms may not be downloaded.
fn host() -> String {
    let output = Command::new("rustc").arg("-vV").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines()
        .find_map(|line| line.strip_prefix("host: "))
        .unwrap()
        .to_owned()
}

/// The set without comments, and without options other than `map_entry`.
fn stripped(pool: &DescriptorPool) -> FileDescriptorSet {
    let mut set = FileDescriptorSet {
        file: pool.file_descriptor_protos().cloned().collect(),
    };
    for file in &mut set.file {
        file.source_code_info = None;
        file.options = None;
        file.service.clear();
        file.extension.clear();
        for message in &mut file.message_type {
            without_options(message);
        }
        for enumeration in &mut file.enum_type {
            plain_enum(enumeration);
        }
    }
    set
}

fn without_options(message: &mut DescriptorProto) {
    let is_entry = message.options.as_ref().is_some_and(MessageOptions::map_entry);
    message.options = is_entry.then(|| MessageOptions {
        map_entry: Some(true),
        ..MessageOptions::default()
    });
    message.extension.clear();
    for field in &mut message.field {
        field.options = None;
    }
    for oneof in &mut message.oneof_decl {
        oneof.options = None;
    }
    for enumeration in &mut message.enum_type {
        plain_enum(enumeration);
    }
    for nested in &mut message.nested_type {
        without_options(nested);
    }
}

fn plain_enum(kind: &mut EnumDescriptorProto) {
    // `allow_alias` is the only enum option that affects validity.
    let aliases = kind.options.as_ref().and_then(|options| options.allow_alias);
    kind.options = aliases.map(|allow| prost_reflect::prost_types::EnumOptions {
        allow_alias: Some(allow),
        ..prost_reflect::prost_types::EnumOptions::default()
    });
    for value in &mut kind.value {
        value.options = None;
    }
}

/// What a message's field means to the walk: nothing, a message, or a map (of messages, by name).
enum Field {
    Message(String),
    Map(Option<String>),
}

const HEAD: &str =
    "//! Every message of Envoy's that is or holds a map, at any depth: `tests/standard/integration/envoy_descriptors` writes this.

use super::Field;

#[rustfmt::skip]
pub(crate) static SHAPES: &[(&str, &[(u32, Field)])] = &[
";

/// The source of a table with every message that is or holds a map, at any depth.
fn map_shapes(set: &FileDescriptorSet) -> String {
    let mut messages: BTreeMap<String, Vec<(i32, Field)>> = BTreeMap::new();
    for file in &set.file {
        for message in &file.message_type {
            collect(file.package(), message, &mut messages);
        }
    }
    let mut holds_map: BTreeMap<&str, bool> = messages.keys().map(|name| (name.as_str(), false)).collect();
    loop {
        let mut changed = false;
        for (name, fields) in &messages {
            let holds = fields.iter().any(|(_, field)| match field {
                Field::Map(_) => true,
                Field::Message(target) => holds_map.get(target.as_str()).copied().unwrap_or(false),
            });
            if holds && holds_map.insert(name, true) != Some(true) {
                changed = true;
            }
        }
        if !changed {
            break;
        }
    }
    let kept: BTreeMap<&str, usize> = holds_map
        .iter()
        .filter(|(_, holds)| **holds)
        .enumerate()
        .map(|(index, (name, _))| (*name, index))
        .collect();
    let mut source = String::from(HEAD);
    for (name, fields) in messages.iter().filter(|(name, _)| kept.contains_key(name.as_str())) {
        let mut entries = String::new();
        for (number, field) in fields {
            let entry = match field {
                Field::Map(None) => "Field::Map(None)".to_owned(),
                Field::Map(Some(value)) => match kept.get(value.as_str()) {
                    Some(index) => format!("Field::Map(Some({index}))"),
                    None => "Field::Map(None)".to_owned(),
                },
                Field::Message(target) => match kept.get(target.as_str()) {
                    Some(index) => format!("Field::Message({index})"),
                    None => continue,
                },
            };
            let _ = write!(entries, "({number}, {entry}), ");
        }
        let _ = writeln!(source, "    (\"{name}\", &[{entries}]),");
    }
    source.push_str("];\n");
    source
}

/// Adds `message` and all messages inside it, by full name.
fn collect(scope: &str, message: &DescriptorProto, messages: &mut BTreeMap<String, Vec<(i32, Field)>>) {
    let name = if scope.is_empty() {
        message.name().to_owned()
    } else {
        format!("{scope}.{}", message.name())
    };
    let mut fields = Vec::new();
    for field in &message.field {
        if field.r#type() != Type::Message {
            continue;
        }
        let target = field.type_name().trim_start_matches('.').to_owned();
        let entry = message.nested_type.iter().find(|nested| {
            nested.options.as_ref().is_some_and(|options| options.map_entry())
                && target == format!("{name}.{}", nested.name())
        });
        fields.push((
            field.number(),
            match entry {
                Some(entry) => Field::Map(
                    entry
                        .field
                        .iter()
                        .find(|field| field.number() == 2 && field.r#type() == Type::Message)
                        .map(|field| field.type_name().trim_start_matches('.').to_owned()),
                ),
                None => Field::Message(target),
            },
        ));
    }
    for nested in &message.nested_type {
        collect(&name, nested, messages);
    }
    messages.insert(name, fields);
}
