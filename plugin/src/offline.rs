//! Offline mode: decodes and translates files exactly as they are, with nothing rendered or assumed.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::envoy_gateway::EnvoyGateway;
use gateway_shared::api::envoy_gateway::defaults::SHUTDOWN_MANAGER_IMAGE;
use gateway_shared::api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_shared::config::Config;
use gateway_shared::infra;
use gateway_shared::pipeline::{self, PipelineOutput};
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::shell::ShellCommand;
use gateway_shared::resources::Resources;
use gateway_shared::resources::decode::{
    self, DecodedConfig, DecodedFile, DecodedObject, FoundConfig, ManifestFinding,
};
use gateway_shared::resources::externals::Externals;
use serde_json::Value;

use crate::args::source::FileFlags;
use crate::exit::{Exit, Failure};
use crate::input::{Reader, SourceFile};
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
    sources
        .warnings
        .iter()
        .for_each(|warning| printer.warning(&warning.to_string()));
    sources
        .faults
        .iter()
        .for_each(|error| printer.error(&error.to_string(), &[]));
    let mut resources: Resources = found.into_iter().map(|found| found.object).collect();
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

/// Reads the file of `--externals`.
pub(crate) fn externals(path: &Path, reader: &mut Reader<'_>) -> Result<Arc<Externals>, Failure> {
    let SourceFile { name, path: _, text } = reader.file(path)?;
    Externals::read(&text)
        .map(Arc::new)
        .map_err(|wrong| Failure::new(Exit::BadInput, format!("{name}: {wrong}")))
}

/// `object` moved to `namespace`, if it is namespaced and has no namespace.
pub fn with_default_namespace(object: &AnyObject, namespace: &str) -> Option<AnyObject> {
    if !object.row().names().namespaced || object.metadata().namespace.is_some() {
        return None;
    }
    let mut manifest = object.manifest().ok()?;
    let metadata = manifest.get_mut("metadata").and_then(Value::as_object_mut)?;
    metadata.insert("namespace".to_owned(), namespace.into());
    // A manifest doesn't have what was wrong with the object.
    Some(match (decode::object(object.row(), &manifest).ok()?, object) {
        (AnyObject::Raw(moved), AnyObject::Raw(policy)) => Arc::unwrap_or_clone(moved)
            .with_admission_errors(policy.refusals.clone())
            .into(),
        (moved, _) => moved.with_unknown_fields(object.metadata().unknown_fields.all().map(str::to_owned).collect()),
    })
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

/// Decodes `manifests` with the settings in `files`. What is wrong with a configuration goes to stderr; what is wrong with objects is returned with them.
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
    let named = config
        .as_deref()
        .map(|path| named_configuration(path, reader, printer))
        .transpose()?;
    let paths = manifests.iter().filter_map(|file| file.path.as_deref());
    if let Some(folder) = paths
        .filter(|path| path.file_stem().is_some_and(|stem| stem == "kustomization"))
        .find_map(Path::parent)
    {
        let folder = folder.to_string_lossy();
        let flag = ShellCommand::new("").option("-k", &folder);
        let build = ShellCommand::new("kubectl kustomize").argument(&folder);
        printer.warning(&format!(
            "-f doesn't build a kustomization, and reads its patches as objects; use {flag}, or: {build} | kubectl \
             gateway … -f -"
        ));
    }
    let (objects, configurations) = objects(&manifests, *as_stored, named.as_ref())?;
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

/// A configuration file, and what it means for translation.
#[derive(Clone, Debug, Default)]
pub struct Configuration {
    /// The parsed file.
    pub file: Arc<EnvoyGateway>,
    /// The translation settings derived from it.
    pub settings: Config,
}

impl Configuration {
    pub(crate) fn of(
        DecodedConfig {
            config,
            extras,
            warnings: _,
        }: DecodedConfig,
    ) -> Self {
        let mut settings = Config::new(&config);
        if let Some(namespace) = extras.namespace {
            settings.controller_namespace = namespace;
        }
        if let Some(domain) = extras.dns_domain {
            settings.dns_domain = domain;
        }
        Self {
            file: Arc::new(config),
            settings,
        }
    }

    /// The settings for rendering a fleet's objects. No control plane runs here, so the shutdown manager's image
    /// defaults to Envoy Gateway's.
    pub fn infra(&self) -> infra::settings::InfraSettings {
        let Self { file, settings } = self;
        infra::settings::InfraSettings {
            file: Arc::clone(file),
            controller_namespace: settings.controller_namespace.clone(),
            dns_domain: settings.dns_domain.clone(),
            ipv6_cluster: settings.ipv6_cluster,
            shutdown_manager_image: SHUTDOWN_MANAGER_IMAGE.to_owned(),
            ca_certificate: None,
        }
    }
}

/// The current time, as a running agent would use it.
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
    configuration(decode::config(&name, &text), printer)
}

/// Parses `text` as the configuration file called `name`.
///
/// # Errors
/// When it is invalid.
pub fn configuration_in(name: &str, text: &str) -> Result<Configuration, Failure> {
    decode::config(name, text)
        .map(Configuration::of)
        .map_err(|findings| input_error(&findings))
}

/// The configuration found among the manifests, or the defaults if there is none.
fn found_configuration(mut found: Configurations, printer: &mut Printer<'_>) -> Result<Configuration, Failure> {
    if let [(first, _), (second, _), ..] = found.as_slice() {
        let message =
            format!("{second}: found a second EnvoyGateway (the first is at {first}), but only one is allowed");
        return Err(Failure::new(Exit::BadInput, message).hint("remove one, or choose one: --config FILE"));
    }
    found.pop().map_or_else(
        || Ok(Configuration::default()),
        |(_, read)| configuration(read, printer),
    )
}

/// The result of decoding a configuration.
type ReadConfig = Result<DecodedConfig, Vec<ManifestFinding>>;

/// Derives the settings from a decoded configuration, and prints its warnings.
fn configuration(read: ReadConfig, printer: &mut Printer<'_>) -> Result<Configuration, Failure> {
    match read {
        Ok(decoded) => {
            decoded
                .warnings
                .iter()
                .for_each(|warning| printer.warning(&warning.to_string()));
            Ok(Configuration::of(decoded))
        }
        Err(findings) => Err(input_error(&findings)),
    }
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

/// Every object in `files`, and the configurations among them. The extension server kinds come from `named`, or else
/// from those configurations.
fn objects(
    files: &[SourceFile],
    as_stored: bool,
    named: Option<&Configuration>,
) -> Result<(ParsedObjects, Configurations), Failure> {
    let mut found = Vec::new();
    let mut configurations = Vec::new();
    let mut sources = Sources::default();
    let mut passed_over = Vec::new();
    let mut errors = Vec::new();
    let mut skipped = Vec::new();
    let mut places: BTreeMap<(String, ObjectKey), (String, usize)> = BTreeMap::new();
    let decoded = decode::files(
        files.iter().map(|file| (file.name.as_str(), file.text.as_str())),
        as_stored,
    );
    let beside = || {
        decoded
            .iter()
            .flat_map(|it| &it.configurations)
            .filter_map(|it| it.read.as_ref().ok())
    };
    let kinds: Vec<_> = match named {
        Some(named) => named.settings.extension_kinds(),
        None => beside()
            .flat_map(|it| Config::new(&it.config).extension_kinds())
            .collect(),
    };
    for (SourceFile { name, .. }, decoded) in files.iter().zip(decoded) {
        let DecodedFile {
            objects,
            configurations: beside,
            warnings,
            errors: broken,
            foreign,
        } = decoded.with_extension_kinds(&kinds);
        configurations.extend(
            beside
                .into_iter()
                .map(|FoundConfig { line, read }| (format!("{name}:{line}"), read)),
        );
        for decoded in objects {
            let id = (decoded.object.kind().to_owned(), decoded.object.key());
            let line = decoded.line;
            let place = format!("{name}:{}", decoded.line);
            if let Some((file, line)) = places.insert(id.clone(), (name.clone(), line)) {
                passed_over.push(ManifestFinding::duplicate_definition(
                    file,
                    line,
                    format!("{} {}", id.0, id.1),
                    &place,
                ));
            }
            sources.origins.insert(id, place);
            found.push(decoded);
        }
        passed_over.extend(warnings);
        errors.extend(broken);
        skipped.extend(foreign.into_iter().map(|(_, finding)| finding));
    }
    if found.is_empty() {
        let findings = [errors, passed_over, skipped]
            .into_iter()
            .find(|findings| !findings.is_empty());
        return Err(input_error(&findings.unwrap_or_default()));
    }
    sources.faults = errors;
    sources.warnings = passed_over;
    Ok((ParsedObjects { found, sources }, configurations))
}

/// A failure that lists the first few errors in the files.
pub(crate) fn input_error(findings: &[ManifestFinding]) -> Failure {
    const SHOWN: usize = 5;
    let Some((first, rest)) = findings.split_first() else {
        return Failure::new(Exit::BadInput, "the files contain no objects");
    };
    let mut failure = Failure::new(Exit::BadInput, first.to_string());
    for finding in rest.iter().take(SHOWN) {
        failure = failure.hint(finding.to_string());
    }
    if rest.len() > SHOWN {
        failure = failure.hint(format!("and {} more", rest.len() - SHOWN));
    }
    failure
}
