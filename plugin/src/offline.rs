//! Offline mode: decodes and translates files exactly as they are, with nothing rendered or assumed.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use gateway_api::config::Config;
use gateway_api::envoy_gateway::extension::GroupVersionKind;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_findings::shell::ShellCommand;
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_plugin_input::decoding::{Configuration, input_error, second_configuration_error};
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_plugin_input::flags::FileFlags;
use gateway_plugin_input::input::{Reader, SourceFile};
use gateway_reports::facts::sources::Sources;
use gateway_resources::Resources;
use gateway_resources::decode::{self, DecodedConfig, DecodedFile, DecodedObject, FoundConfig, ManifestFinding};
use gateway_resources::externals::Externals;

use crate::render::printer::Printer;

/// The result of translating files.
pub struct OfflineTranslation {
    /// The configuration used for translation.
    pub configuration: Configuration,
    /// The translation result.
    pub outcome: PipelineOutput,
    /// The file locations of objects, and what could not be read.
    pub sources: Sources,
}

impl OfflineTranslation {
    /// The final exit code: `exit`, or `BadInput` if part of a file was invalid. That was reported on stderr, and the
    /// result may be incomplete.
    pub fn exit(&self, exit: Exit) -> Exit {
        if self.sources.faults.is_empty() {
            exit
        } else {
            Exit::BadInput
        }
    }
}

/// Translates `manifests` with the settings in `files`. Errors in parts of them go to stderr, and are also returned.
///
/// # Errors
/// When a file can't be read, the configuration is invalid, or no object could be read at all.
pub fn translate(
    manifests: Vec<SourceFile>,
    files: &FileFlags,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Result<OfflineTranslation, Failure> {
    let ParsedInput {
        files: _,
        objects: ParsedObjects { found, sources },
        configuration,
    } = read(manifests, files, reader, printer)?;
    print_file_findings(&sources, printer);

    let mut resources: Resources = found.into_iter().map(|found| found.object).collect();
    resources.set_runtime_flags(configuration.runtime_flags());
    if let Some(time) = files.at.or_else(now) {
        resources.set_now(time);
    }
    if let Some(path) = &files.externals {
        resources.set_externals(externals(path, reader)?);
    }
    let outcome = pipeline::run(&resources, &configuration.settings, &mut pipeline::Cache::default());
    Ok(OfflineTranslation {
        configuration,
        outcome,
        sources,
    })
}

/// Prints the warnings and errors about the files to stderr.
pub(crate) fn print_file_findings(sources: &Sources, printer: &mut Printer<'_>) {
    for warning in &sources.warnings {
        printer.warning(&warning.to_string());
    }
    for error in &sources.faults {
        printer.error(&error.to_string(), &[]);
    }
}

/// Reads the file of `--externals`.
pub(crate) fn externals(path: &Path, reader: &mut Reader<'_>) -> Result<Arc<Externals>, Failure> {
    let SourceFile { name, path: _, text } = reader.file(path)?;
    Externals::read(&text)
        .map(Arc::new)
        .map_err(|why| Failure::new(Exit::BadInput, format!("{name}: {why}")))
}

/// Files that were read but not yet translated.
#[derive(Default)]
pub struct ParsedInput {
    /// The files.
    pub files: Vec<SourceFile>,
    /// The objects in them.
    pub objects: ParsedObjects,
    /// The configuration from `--config`, or else from among the files.
    pub configuration: Configuration,
}

/// Decodes `manifests` with the settings in `files`. Warnings about a configuration go to stderr. Findings about objects
/// are returned with them.
///
/// # Errors
/// When a file can't be read, the configuration is wrong, or no object could be read at all.
pub fn read(
    manifests: Vec<SourceFile>,
    files: &FileFlags,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Result<ParsedInput, Failure> {
    let FileFlags {
        filename: _,
        kustomize: _,
        recursive: _,
        config,
        externals: _,
        as_stored,
        at: _,
    } = files;
    let named = match config {
        Some(path) => Some(named_configuration(path, reader, printer)?),
        None => None,
    };
    warn_of_kustomization(&manifests, printer);

    let (objects, configurations) = decode_objects(&manifests, *as_stored, named.as_ref())?;
    let mut configuration = match named {
        Some(named) => named,
        None => found_configuration(configurations, printer)?,
    };
    configuration.settings.input_lacks_control_plane = true;
    Ok(ParsedInput {
        files: manifests,
        objects,
        configuration,
    })
}

/// Warns if `manifests` include a kustomization, which `-f` doesn't build.
fn warn_of_kustomization(manifests: &[SourceFile], printer: &mut Printer<'_>) {
    let paths = manifests.iter().filter_map(|file| file.path.as_deref());
    let mut kustomizations = paths.filter(|path| path.file_stem().is_some_and(|stem| stem == "kustomization"));
    let Some(folder) = kustomizations.find_map(Path::parent) else {
        return;
    };

    let folder = folder.to_string_lossy();
    let flag = ShellCommand::new("").option("-k", &folder);
    let build = ShellCommand::new("kubectl kustomize").argument(&folder);
    printer.warning(&format!(
        "-f doesn't build a kustomization, and reads its patches as objects; use {flag}, or: {build} | kubectl \
         gateway … -f -"
    ));
}

/// The current time, as a running agent would use it; `None` if the clock is out of range.
pub fn now() -> Option<Timestamp> {
    let seconds = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).ok()?.as_secs();
    Timestamp::from_unix_seconds(i64::try_from(seconds).ok()?)
}

/// Reads the configuration file `path`.
///
/// # Errors
/// When the file can't be read or is invalid.
pub fn named_configuration(
    path: &Path,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Result<Configuration, Failure> {
    let SourceFile { name, path: _, text } = reader.file(path)?;
    accept_configuration(decode::config(&name, &text), printer)
}

/// Parses `text` as the configuration file called `name`.
///
/// # Errors
/// When it is invalid.
pub fn configuration_in(name: &str, text: &str) -> Result<Configuration, Failure> {
    decode::config(name, text)
        .map(Configuration::from_decoded)
        .map_err(|findings| input_error(&findings))
}

/// The configuration found among the manifests, or the defaults if there is none.
fn found_configuration(mut found: Configurations, printer: &mut Printer<'_>) -> Result<Configuration, Failure> {
    if let [(first, _), (second, _), ..] = found.as_slice() {
        return Err(second_configuration_error(first, second));
    }
    match found.pop() {
        Some((_, read)) => accept_configuration(read, printer),
        None => Ok(Configuration::default()),
    }
}

/// The result of decoding a configuration.
type ReadConfig = Result<DecodedConfig, Vec<ManifestFinding>>;

/// Derives the settings from a decoded configuration, and prints its warnings.
fn accept_configuration(read: ReadConfig, printer: &mut Printer<'_>) -> Result<Configuration, Failure> {
    let decoded = read.map_err(|findings| input_error(&findings))?;
    for warning in &decoded.warnings {
        printer.warning(&warning.to_string());
    }
    Ok(Configuration::from_decoded(decoded))
}

/// The objects in files.
#[derive(Default)]
pub struct ParsedObjects {
    /// Every object, in order. Of duplicates the last one wins, as when they are applied in turn.
    pub found: Vec<DecodedObject>,
    /// Their file locations, and what could not be read.
    pub sources: Sources,
}

/// Configurations of the control plane, with their `file:line`.
type Configurations = Vec<(String, ReadConfig)>;

/// Every object in `files`, and the configurations among them. `named` is the configuration from `--config`.
fn decode_objects(
    files: &[SourceFile],
    as_stored: bool,
    named: Option<&Configuration>,
) -> Result<(ParsedObjects, Configurations), Failure> {
    let texts = files.iter().map(|file| (file.name.as_str(), file.text.as_str()));
    let decoded_files = decode::files(texts, as_stored);
    let extension_kinds = match named {
        Some(named) => named.settings.extension_kinds(),
        None => extension_kinds_in(&decoded_files),
    };

    let mut collected = CollectedFiles::default();
    for (file, decoded) in files.iter().zip(decoded_files) {
        collected.add_file(&file.name, decoded.with_extension_kinds(&extension_kinds));
    }

    if collected.objects.found.is_empty() {
        return Err(no_objects_error(&collected.objects.sources, &collected.ignored));
    }
    Ok((collected.objects, collected.configurations))
}

/// The extension server kinds of the configurations in `files`. An invalid configuration is reported later.
fn extension_kinds_in(files: &[DecodedFile]) -> Vec<GroupVersionKind> {
    let mut kinds = Vec::new();
    for found in files.iter().flat_map(|file| &file.configurations) {
        if let Ok(decoded) = &found.read {
            kinds.extend(Config::new(&decoded.config).extension_kinds());
        }
    }
    kinds
}

/// The contents of several decoded files.
#[derive(Default)]
struct CollectedFiles {
    objects: ParsedObjects,
    configurations: Configurations,
    /// Why the objects of other kinds are ignored.
    ignored: Vec<ManifestFinding>,
    /// The file and line of the latest definition of each object, by kind and key.
    definitions: BTreeMap<(String, ObjectKey), (String, usize)>,
}

impl CollectedFiles {
    fn add_file(&mut self, name: &str, decoded: DecodedFile) {
        let DecodedFile {
            objects,
            configurations,
            warnings,
            errors,
            foreign,
        } = decoded;
        for FoundConfig { line, read } in configurations {
            self.configurations.push((format!("{name}:{line}"), read));
        }
        for object in objects {
            self.add_object(name, object);
        }
        self.objects.sources.warnings.extend(warnings);
        self.objects.sources.faults.extend(errors);
        self.ignored.extend(foreign.into_iter().map(|(_, finding)| finding));
    }

    /// Adds an object of the file `name`, and warns if it replaces an earlier definition.
    fn add_object(&mut self, name: &str, decoded: DecodedObject) {
        let id = (decoded.object.kind().to_owned(), decoded.object.key());
        let location = format!("{name}:{}", decoded.line);

        let earlier = self.definitions.insert(id.clone(), (name.to_owned(), decoded.line));
        if let Some((file, line)) = earlier {
            let (kind, key) = &id;
            let warning = ManifestFinding::duplicate_definition(file, line, format!("{kind} {key}"), &location);
            self.objects.sources.warnings.push(warning);
        }

        self.objects.sources.origins.insert(id, location);
        self.objects.found.push(decoded);
    }
}

/// The failure for files without any object. It lists their errors, or else their warnings, or else the `ignored` objects.
pub(crate) fn no_objects_error(sources: &Sources, ignored: &[ManifestFinding]) -> Failure {
    if !sources.faults.is_empty() {
        input_error(&sources.faults)
    } else if !sources.warnings.is_empty() {
        input_error(&sources.warnings)
    } else {
        input_error(ignored)
    }
}
