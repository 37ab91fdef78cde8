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
        match catch_unwind(|| DescriptorPool::decode(encoded).map_err(|error| error.to_string())) {
            Ok(Ok(pool)) => Ok(Self { encoded, pool }),
            Ok(Err(error)) => Err(format!("the descriptor set is invalid: {error}")),
            Err(_panic) => Err("the descriptor set is invalid: its definitions are inconsistent".to_owned()),
        }
    }

    /// The services to transcode: `wanted` without repetitions, or else those of the files that no file imports.
    ///
    /// # Errors
    /// A service isn't defined, or there is none.
    pub fn services(&self, wanted: &[String]) -> Result<Vec<String>, String> {
        if self.service_names().next().is_none() {
            return Err("the descriptor set defines no gRPC service: compile the file that has the service".to_owned());
        }
        if wanted.is_empty() {
            return self.top_level_services();
        }

        let mut seen = BTreeSet::new();
        let mut services = Vec::new();
        for name in wanted {
            if !self.service_names().any(|known| known == *name) {
                let defined = self.listed_services();
                return Err(format!(
                    "the descriptor set has no service {name:?}; it defines {defined}"
                ));
            }
            if seen.insert(name) {
                services.push(name.clone());
            }
        }
        Ok(services)
    }

    /// The services of the files that no file imports; an error if there are none.
    fn top_level_services(&self) -> Result<Vec<String>, String> {
        let imports = self.pool.file_descriptor_protos().flat_map(|file| &file.dependency);
        let imported: BTreeSet<&str> = imports.map(String::as_str).collect();

        let mut services = Vec::new();
        for service in self.pool.services() {
            if !imported.contains(service.parent_file().name()) {
                services.push(service.full_name().to_owned());
            }
        }
        if services.is_empty() {
            let defined = self.listed_services();
            return Err(format!(
                "all services are in imported files: list those to transcode, out of {defined}"
            ));
        }
        Ok(services)
    }

    fn service_names(&self) -> impl Iterator<Item = String> {
        self.pool.services().map(|service| service.full_name().to_owned())
    }

    /// The names of the first services, for a message.
    fn listed_services(&self) -> String {
        self.service_names().take(MAX_LISTED).collect::<Vec<_>>().join(", ")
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
        let has_file = |name: &str| self.pool.get_file_by_name(name).is_some();
        let any = self.pool.get_message_by_name("google.protobuf.Any");
        let status = self.pool.get_message_by_name("google.rpc.Status");

        // Envoy adds each missing message in a file of the usual name. The file of `Status` imports that of `Any`.
        let cannot_add_any = any.is_none() && has_file(ANY_FILE);
        let is_any_elsewhere = any.is_some_and(|any| any.parent_file().name() != ANY_FILE);
        let cannot_add_status = status.is_none() && (has_file("google/rpc/status.proto") || is_any_elsewhere);
        if cannot_add_any || cannot_add_status {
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
        if let Some(syntax) = file.syntax.as_deref()
            && !matches!(syntax, "proto2" | "proto3")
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
