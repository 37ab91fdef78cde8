//! `translate`: translates manifests or an intermediate representation.

mod document;

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_shared::extension_server::{HookRequest, HookResponses};
use gateway_shared::infra::render::render;
use gateway_shared::reading::read;
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::translate::fleets::fleet::{Fleet, GatewayContext};
use gateway_shared::translate::status::object::{ObjectStatus, each_object_status};
use gateway_shared::translate::status::policies::patched_status;
use gateway_shared::translate::translate::Translation;
use gateway_shared::{ir, pipeline, xds};
use serde::Deserialize as _;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::args::translate::{Translate, TranslateInput, TranslateOutput, XdsTypeFilter};
use crate::bundle::support_bundle::SupportBundle;
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::{Reader, SourceFile};
use crate::offline::{self, Configuration, OfflineTranslation};
use crate::render::printer::Printer;
use crate::render::streamed::StreamedValue;
use crate::tree;
use document::{envoy_resources, representation};

/// Prints the translation of `-f`.
///
/// # Errors
/// When the files can't be translated at all.
pub fn run(args: &Translate, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let is_file = !matches!(args.from, TranslateInput::Bundle(_));
    if args.files.is_empty() && is_file {
        return Err(Failure::usage("there is nothing to translate")
            .hint("pass files, directories or `-`: kubectl gateway translate -f manifests/"));
    }
    match &args.from {
        TranslateInput::GatewayApi => {
            let manifests = tree::manifests::read(&args.files, &args.build, reader)?;
            let offline = offline::translate(manifests, &args.files, reader, printer)?;
            print_translation(args, &offline, printer)
        }
        TranslateInput::Bundle(_) if !args.files.is_empty() => {
            Err(Failure::usage("-f can't be used with --from BUNDLE"))
        }
        TranslateInput::Bundle(path) => {
            let recorded = SupportBundle::open(path)?;
            for object in &recorded.metadata.altered {
                printer.warning(&format!(
                    "redaction changes the status of {object}; `explain` has the recorded one"
                ));
            }
            let (configuration, outcome) = recorded.translated();
            let offline = OfflineTranslation {
                configuration,
                outcome,
                sources: Sources::default(),
            };
            print_translation(args, &offline, printer)
        }
        TranslateInput::Ir => from_ir(args, reader, printer),
    }
}

/// Prints the requested outputs of translated objects.
fn print_translation(args: &Translate, offline: &OfflineTranslation, printer: &mut Printer<'_>) -> CommandResult {
    let Translate {
        files: _,
        from: _,
        to,
        only,
        output,
        build: _,
    } = args;
    let pipeline::PipelineOutput {
        resources,
        config: _,
        translation,
        snapshots,
    } = &offline.outcome;
    for url in resources.externals().missing_urls(&translation.wanted) {
        let what = "not fetched offline, so what depends on it fails closed";
        printer.warning(&format!("{url}: {what}; provide the response with --externals FILE"));
    }
    // Patch results are only reported if xDS output is requested.
    let mut served = offline.outcome.xds_build_report();
    served.patched.retain(|_| to.contains(&TranslateOutput::Xds));
    let mut document = Vec::new();
    if to.contains(&TranslateOutput::Status) {
        let statuses = each_object_status(resources, &offline.configuration.settings, translation, None, &served);
        document.push((
            "status".to_owned(),
            StreamedValue::list(statuses.map(|status| StreamedValue::of(&status))),
        ));
    }
    if to.contains(&TranslateOutput::Ir) {
        document.extend(representation(translation).map_err(encoding_error)?);
    }
    let mut problems = false;
    if to.contains(&TranslateOutput::Xds) {
        let mut tables = Vec::new();
        for (key, snapshot) in snapshots {
            tables.push((key.to_string(), envoy_resources(&snapshot.table, *only)));
            problems |= !snapshot.problems.is_empty();
            snapshot
                .problems
                .iter()
                .for_each(|problem| printer.error(&format!("{key}: {problem}"), &[]));
            warn_about_skipped_hooks(&format!("{key}: "), &snapshot.open, printer);
            if let Some(pipeline::HeldBack { faults }) = &snapshot.held_back {
                problems = true;
                faults
                    .iter()
                    .for_each(|fault| printer.error(&format!("{key}: nothing can be served: {fault}"), &[]));
            }
        }
        document.push(("xds".to_owned(), StreamedValue::Object(tables)));
    }
    if to.contains(&TranslateOutput::Infra) {
        let (refused, fleets): (Vec<_>, Vec<_>) = translation
            .fleets
            .values()
            .partition(|fleet| has_invalid_envoy_proxy(translation, fleet));
        for context in translation
            .fleets
            .values()
            .filter(|fleet| fleet.keeps_current_config())
            .flat_map(|it| &it.gateways)
        {
            let Some(fault) = context.failed.as_ref().or(context.rejected.as_ref()) else {
                continue;
            };
            let message = format!(
                "{}: the agent creates or changes no objects for it: {fault}",
                context.parent()
            );
            if refused.iter().any(|fleet| fleet.ir_key == context.ir_key) {
                printer.error(&message, &[]);
                problems = true;
            } else {
                printer.warning(&message);
            }
        }
        let fleets = fleets
            .into_iter()
            .map(|fleet| (Some(&fleet.ir_key), fleet.infra.as_ref()));
        let (objects, rendered) = render_infra(fleets, &offline.configuration, printer);
        document.push(("infra".to_owned(), StreamedValue::Value(objects)));
        problems |= !rendered;
    }
    printer.streamed(*output, StreamedValue::Object(document))?;
    Ok(offline.exit(if problems { Exit::Problem } else { Exit::Success }))
}

/// Translates IR to Envoy resources or Kubernetes objects. The input is a bare IR, or the fleets of a document that
/// `--to ir` printed.
fn from_ir(args: &Translate, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Translate {
        files,
        from: _,
        to,
        only,
        output,
        build,
    } = args;
    if to
        .iter()
        .any(|to| matches!(to, TranslateOutput::Status | TranslateOutput::Ir))
    {
        return Err(Failure::usage(
            "IR input can't be translated to status or IR: use --to xds or --to infra",
        ));
    }
    let configuration = match &files.config {
        Some(path) => offline::named_configuration(path, reader, printer)?,
        None => Configuration::default(),
    };
    let files = tree::manifests::read(files, build, reader)?;
    let mut exit = Exit::Success;
    let mut document = Vec::new();
    if to.contains(&TranslateOutput::Xds) {
        let fleets: BTreeMap<_, Arc<ir::xds::Xds>> = representations(&files, ["xdsIR", "xdsIr"])?;
        let (tables, patched, served) = translate_to_xds(&fleets, &configuration, *only, printer);
        document.push(("xds".to_owned(), tables));
        if !patched.is_empty() {
            document.push((
                "status".to_owned(),
                StreamedValue::of(&patched).map_err(encoding_error)?,
            ));
        }
        exit = if served { exit } else { Exit::Problem };
    }
    if to.contains(&TranslateOutput::Infra) {
        let fleets: BTreeMap<_, ir::infra::Infra> = representations(&files, ["infraIR", "infraIr"])?;
        let fleets = fleets.iter().map(|(key, ir)| (key.as_ref(), ir));
        let (objects, rendered) = render_infra(fleets, &configuration, printer);
        document.push(("infra".to_owned(), StreamedValue::Value(objects)));
        exit = if rendered { exit } else { Exit::Problem };
    }
    printer.streamed(*output, StreamedValue::Object(document))?;
    Ok(exit)
}

/// Warns about the extension server hooks that the resources lack, since no server is called here.
fn warn_about_skipped_hooks(place: &str, open: &[Arc<HookRequest>], printer: &mut Printer<'_>) {
    for HookRequest {
        server,
        hook,
        about,
        request: _,
    } in open.iter().map(AsRef::as_ref)
    {
        let hook = hook.as_str();
        printer.warning(&format!(
            "{place}{about} is shown without the changes of extension server {server} ({hook})"
        ));
    }
}

/// The Envoy resources of fleets, the statuses of policies that patch them, and whether all can be served.
fn translate_to_xds(
    fleets: &BTreeMap<Option<Arc<str>>, Arc<ir::xds::Xds>>,
    configuration: &Configuration,
    only: XdsTypeFilter,
    printer: &mut Printer<'_>,
) -> (StreamedValue<'static>, Vec<ObjectStatus>, bool) {
    let options = xds::XdsBuildOptions::from(&configuration.settings);
    let mut served = true;
    let mut tables = Vec::new();
    let mut statuses = Vec::new();
    for (key, ir) in fleets {
        let place = key.as_ref().map(|key| format!("{key}: ")).unwrap_or_default();
        let draft = xds::translate(ir, &options, &mut xds::XdsBuildCache::default());
        match draft.map(|draft| draft.finish(&options, &HookResponses::new(), &mut xds::ValidationCache::default())) {
            Ok(xds::TranslatedXds {
                table,
                problems,
                patched,
                heard,
            }) => {
                warn_about_skipped_hooks(&place, &heard.open, printer);
                let policies = ir.envoy_patch_policies.iter().map(|policy| &policy.status);
                let applied = policies.filter(|policy| !policy.is_refused()).zip(&patched);
                statuses.extend(applied.map(|(policy, patched)| patched_status(policy, patched)));
                for problem in &problems {
                    served = false;
                    printer.error(&format!("{place}{problem}"), &[]);
                }
                tables.push((
                    key.as_deref().unwrap_or_default().to_owned(),
                    envoy_resources(&table, only),
                ));
            }
            Err(faults) => {
                served = false;
                faults
                    .iter()
                    .for_each(|fault| printer.error(&format!("{place}{fault}"), &[]));
            }
        }
    }
    let bare = fleets.keys().all(Option::is_none);
    let tables = tables
        .pop_if(|_| bare)
        .map_or(StreamedValue::Object(tables), |(_, one)| one);
    (tables, statuses, served)
}

/// The Kubernetes objects of fleets in the order they are applied, and whether every fleet could be rendered.
fn render_infra<'a>(
    fleets: impl Iterator<Item = (Option<&'a Arc<str>>, &'a ir::infra::Infra)>,
    configuration: &Configuration,
    printer: &mut Printer<'_>,
) -> (Value, bool) {
    let settings = configuration.infra();
    let mut all = true;
    let mut objects = Vec::new();
    for (key, ir) in fleets {
        match render(ir, &settings) {
            Ok(rendered) => objects.extend(rendered.into_iter().map(|object| object.content)),
            Err(faults) => {
                all = false;
                let place = key.map(|key| format!("{key}: ")).unwrap_or_default();
                faults
                    .iter()
                    .for_each(|fault| printer.error(&format!("{place}{fault}"), &[]));
            }
        }
    }
    (Value::Array(objects), all)
}

/// IRs by IR key, if they have one.
type Representations<T> = BTreeMap<Option<Arc<str>>, T>;

/// The IRs in files: those under one of the fields `names`, or else the document itself.
fn representations<T: DeserializeOwned + Default>(
    files: &[SourceFile],
    names: [&str; 2],
) -> Result<Representations<T>, Failure> {
    let mut found = BTreeMap::new();
    for file in files {
        found.extend(representations_in(file, names)?);
    }
    Ok(found)
}

/// An IR, and its IR key if it has one.
type KeyedIr<T> = (Option<Arc<str>>, T);

fn representations_in<T: DeserializeOwned + Default>(
    file: &SourceFile,
    names: [&str; 2],
) -> Result<Vec<KeyedIr<T>>, Failure> {
    let SourceFile { name, path: _, text } = file;
    let bad = |place: &str, error: &dyn std::fmt::Display| {
        Failure::new(
            Exit::BadInput,
            format!("{name}{place}: not a valid intermediate representation: {error}"),
        )
    };
    let mut found = Vec::new();
    let documents = gateway_shared::yaml::documents(text);
    for document in documents.map_err(|error| Failure::new(Exit::BadInput, format!("{name}: {error}")))? {
        let document = Value::deserialize(document).map_err(|error| {
            let place = error
                .location()
                .map(|location| format!(":{}", location.line()))
                .unwrap_or_default();
            bad(&place, &error)
        })?;
        match (names.iter().find_map(|name| document.get(name)), &document) {
            (Some(Value::Object(fleets)), _) => {
                for (key, ir) in fleets {
                    let key = Some(Arc::from(key.as_str()));
                    found.push((key, read(ir).map_err(|error| bad("", &error))?));
                }
            }
            (None, Value::Object(_)) => {
                found.push((None, read(&document).map_err(|error| bad("", &error))?));
            }
            // An empty IR is written as an empty document, or as null.
            (None, Value::Null) => found.push((None, T::default())),
            _ => {
                let [field, _] = names;
                let wanted = format!("expected a mapping with the IR itself, or with fleets under {field}");
                return Err(bad(":1", &wanted));
            }
        }
    }
    if found.is_empty() {
        return Err(bad(":1", &"the file is empty"));
    }
    Ok(found)
}

/// Whether the fleet isn't rendered because the EnvoyProxy of a Gateway or of its class is invalid.
fn has_invalid_envoy_proxy(translation: &Translation, fleet: &Fleet) -> bool {
    let is_invalid = |context: &GatewayContext| {
        let class = translation
            .classes
            .get(context.gateway.spec.gateway_class_name.as_str());
        !context.own_envoy_proxy_faults.is_empty() || class.is_some_and(|class| !class.envoy_proxy_faults.is_empty())
    };
    fleet.keeps_current_config() && fleet.gateways.iter().any(|context| is_invalid(context))
}

fn encoding_error(error: String) -> Failure {
    Failure::new(Exit::Undetermined, format!("can't encode the output as JSON: {error}"))
}
