//! Protobuf descriptor sets for gRPC-JSON transcoding. An invalid one makes Envoy reject the listener.

mod http_rules;

use std::collections::BTreeSet;
use std::panic::catch_unwind;

use prost::Message as _;
use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::{FileDescriptorProto, FileDescriptorSet};

/// The most files in a set. Imports are resolved recursively.
const MAX_FILES: usize = 1000;
/// The most service names in a message.
const MAX_LISTED: usize = 10;

/// The file that the definition of `google.rpc.Status` imports.
const ANY_FILE: &str = "google/protobuf/any.proto";

/// A descriptor set that Envoy can load.
#[derive(Debug)]
pub struct ProtoDescriptors<'b> {
    encoded: &'b [u8],
    pool: DescriptorPool,
}

impl<'b> ProtoDescriptors<'b> {
    /// Reads the output of `protoc --include_imports --descriptor_set_out`.
    ///
    /// # Errors
    /// It isn't a descriptor set, an import is missing, or a definition is invalid.
    pub fn read(encoded: &'b [u8]) -> Result<Self, String> {
        let files = FileDescriptorSet::decode(encoded)
            .map(|set| set.file)
            .unwrap_or_default();
        if files.is_empty() {
            return Err(
                "it is not a protobuf descriptor set: create one with `protoc --include_imports --descriptor_set_out`"
                    .to_owned(),
            );
        }
        check_files(&files)?;
        // The library indexes by values from its input, and one tenant's ConfigMap must not stop a translation.
        let pool = catch_unwind(|| DescriptorPool::decode(encoded).map_err(|error| error.to_string()));
        let pool = pool.unwrap_or_else(|_| Err("its definitions are inconsistent".to_owned()));
        Ok(Self {
            encoded,
            pool: pool.map_err(|error| format!("the descriptor set is invalid: {error}"))?,
        })
    }

    /// The services to transcode: `wanted` without repetitions, or else those of the files that no file imports.
    ///
    /// # Errors
    /// A service isn't defined, or there is none.
    pub fn services(&self, wanted: &[String]) -> Result<Vec<String>, String> {
        let names = || self.pool.services().map(|service| service.full_name().to_owned());
        if names().next().is_none() {
            return Err("the descriptor set defines no gRPC service: compile the file that has the service".to_owned());
        }
        let defined = || names().take(MAX_LISTED).collect::<Vec<_>>().join(", ");
        if let Some(unknown) = wanted.iter().find(|name| !names().any(|known| known == **name)) {
            return Err(format!(
                "the descriptor set has no service {unknown:?}; it defines {}",
                defined()
            ));
        }
        if !wanted.is_empty() {
            let mut seen = BTreeSet::new();
            return Ok(wanted.iter().filter(|name| seen.insert(*name)).cloned().collect());
        }
        let imported: BTreeSet<&str> = self
            .pool
            .file_descriptor_protos()
            .flat_map(|file| &file.dependency)
            .map(String::as_str)
            .collect();
        let own = self
            .pool
            .services()
            .filter(|service| !imported.contains(service.parent_file().name()));
        let own: Vec<String> = own.map(|service| service.full_name().to_owned()).collect();
        if own.is_empty() {
            return Err(format!(
                "all services are in imported files: list those to transcode, out of {}",
                defined()
            ));
        }
        Ok(own)
    }

    /// Checks the `google.api.http` options of `services`, which `protoc` doesn't do.
    ///
    /// # Errors
    /// The first method with an invalid path template or body field.
    pub fn check_http_rules(&self, services: &[String]) -> Result<(), String> {
        http_rules::check(self.encoded, &self.pool, services)
    }

    /// Checks that Envoy can add the definitions that it needs to convert a gRPC status, where the set lacks them.
    ///
    /// # Errors
    /// The set uses the name of one of those files or messages for something else.
    pub fn check_status_conversion(&self) -> Result<(), String> {
        let file_of = |message| {
            self.pool
                .get_message_by_name(message)
                .map(|it| it.parent_file().name().to_owned())
        };
        let has = |file| self.pool.get_file_by_name(file).is_some();
        let any = file_of("google.protobuf.Any");
        let clashes = (any.is_none() && has(ANY_FILE))
            || (file_of("google.rpc.Status").is_none()
                && (has("google/rpc/status.proto") || any.is_some_and(|file| file != ANY_FILE)));
        if clashes {
            return Err(format!(
                "the descriptor set conflicts with {ANY_FILE} and google/rpc/status.proto, which Envoy adds: import \
                 the original files under these names"
            ));
        }
        Ok(())
    }
}

/// Envoy loads the files in order, so each import must come before the file that needs it.
fn check_files(files: &[FileDescriptorProto]) -> Result<(), String> {
    if files.len() > MAX_FILES {
        return Err(format!(
            "the descriptor set has {} files, and at most {MAX_FILES} are supported",
            files.len()
        ));
    }
    let mut loaded = BTreeSet::new();
    for file in files {
        let name = file.name();
        if let Some(syntax) = file
            .syntax
            .as_deref()
            .filter(|syntax| !matches!(*syntax, "proto2" | "proto3"))
        {
            return Err(format!(
                "{name:?} has the syntax {syntax:?}, which is not supported: use proto2 or proto3"
            ));
        }
        if let Some(import) = file.dependency.iter().find(|import| !loaded.contains(import.as_str())) {
            return Err(format!(
                "{name:?} imports {import:?}, which is missing or comes later in the descriptor set: create the set \
                 with `protoc --include_imports`"
            ));
        }
        loaded.insert(name);
    }
    Ok(())
}
