//! `translate`: translates manifests or an intermediate representation.

mod document;
mod saved_ir;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use gateway_api::extension_server::{HookRequest, HookResponses};
use gateway_infra::render::render;
use gateway_ir as ir;
use gateway_pipeline as pipeline;
use gateway_plugin_input::decoding::Configuration;
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_plugin_input::input::Reader;
use gateway_reports::facts::sources::Sources;
use gateway_translate::fleets::fleet::{Fleet, GatewayContext};
use gateway_translate::status::object::each_object_status;
use gateway_translate::status::policies::patched_status;
use gateway_translate::translate::Translation;
use gateway_xds as xds;
use serde_json::Value;

use crate::args::output::DocumentFormat;
use crate::args::translate::{Translate, TranslateInput, TranslateOutput, XdsTypeFilter};
use crate::bundle::support_bundle::SupportBundle;
use crate::offline::{self, OfflineTranslation};
use crate::render::printer::Printer;
use crate::render::streamed::StreamedValue;
use crate::repository::renderer;
use document::{envoy_resources, representation};
use saved_ir::{IrByFleet, read_saved_ir};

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
            let manifests = gateway_tree::manifests::read(&args.files, &args.build, renderer::render, reader)?;
            let offline = offline::translate(manifests, &args.files, reader, printer)?;
            print_translation(args, &offline, printer)
        }
        TranslateInput::Bundle(_) if !args.files.is_empty() => {
            Err(Failure::usage("-f can't be used with --from BUNDLE"))
        }
        TranslateInput::Bundle(path) => {
            let offline = translate_bundle(path, printer)?;
            print_translation(args, &offline, printer)
        }
        TranslateInput::Ir => from_ir(args, reader, printer),
    }
}

/// Translates the objects in the support bundle `path`.
fn translate_bundle(path: &Path, printer: &mut Printer<'_>) -> Result<OfflineTranslation, Failure> {
    let bundle = SupportBundle::open(path)?;
    for warning in bundle.warnings() {
        printer.warning(&warning);
    }
    for object in &bundle.metadata.altered {
        printer.warning(&format!(
            "redaction changes the status of {object}; `explain` has the recorded one"
        ));
    }
    let (configuration, outcome) = bundle.translated();
    Ok(OfflineTranslation {
        configuration,
        outcome,
        sources: Sources::default(),
    })
}

/// The document that is being assembled, and whether an error has been printed about its contents.
#[derive(Default)]
struct Output<'a> {
    fields: Vec<(String, StreamedValue<'a>)>,
    has_errors: bool,
}

impl<'a> Output<'a> {
    fn add(&mut self, name: &str, value: StreamedValue<'a>) {
        self.fields.push((name.to_owned(), value));
    }

    /// Prints an error, which makes the command fail.
    fn error(&mut self, message: &str, printer: &mut Printer<'_>) {
        printer.error(message, &[]);
        self.has_errors = true;
    }

    fn print(self, format: DocumentFormat, printer: &mut Printer<'_>) -> CommandResult {
        printer.streamed(format, StreamedValue::Object(self.fields))?;
        Ok(if self.has_errors { Exit::Problem } else { Exit::Success })
    }
}

/// Prints the requested outputs of translated objects.
fn print_translation(args: &Translate, offline: &OfflineTranslation, printer: &mut Printer<'_>) -> CommandResult {
    let Translate {
        files: _,
        from: _,
        to,
        only,
        output: format,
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
    let mut xds_report = offline.outcome.xds_build_report();
    if !to.contains(&TranslateOutput::Xds) {
        xds_report.patched.clear();
    }

    let mut output = Output::default();
    if to.contains(&TranslateOutput::Status) {
        let statuses = each_object_status(
            resources,
            &offline.configuration.settings,
            translation,
            None,
            &xds_report,
        );
        output.add(
            "status",
            StreamedValue::list(statuses.map(|status| StreamedValue::of(&status))),
        );
    }
    if to.contains(&TranslateOutput::Ir) {
        output
            .fields
            .extend(representation(translation).map_err(encoding_error)?);
    }
    if to.contains(&TranslateOutput::Xds) {
        add_snapshots(snapshots, *only, &mut output, printer);
    }
    if to.contains(&TranslateOutput::Infra) {
        report_frozen_fleets(translation, &mut output, printer);
        let fleets = translation
            .fleets
            .values()
            .filter(|fleet| !has_invalid_envoy_proxy(translation, fleet))
            .map(|fleet| (Some(&*fleet.ir_key), fleet.infra.as_ref()));
        add_infra(fleets, &offline.configuration, &mut output, printer);
    }

    let exit = output.print(*format, printer)?;
    Ok(offline.exit(exit))
}

/// Adds the Envoy resources of each fleet, and reports what is wrong with them.
fn add_snapshots(
    snapshots: &BTreeMap<Arc<str>, pipeline::Snapshot>,
    only: XdsTypeFilter,
    output: &mut Output<'_>,
    printer: &mut Printer<'_>,
) {
    let mut tables = Vec::new();
    for (key, snapshot) in snapshots {
        tables.push((key.to_string(), envoy_resources(&snapshot.table, only)));

        for problem in snapshot.problems.iter() {
            output.error(&format!("{key}: {problem}"), printer);
        }
        warn_about_skipped_hooks(&format!("{key}: "), &snapshot.open, printer);
        if let Some(pipeline::HeldBack { faults }) = &snapshot.held_back {
            output.has_errors = true;
            for fault in faults.iter() {
                printer.error(&format!("{key}: nothing can be served: {fault}"), &[]);
            }
        }
    }
    output.add("xds", StreamedValue::Object(tables));
}

/// Reports the Gateways whose Kubernetes objects the agent would leave as they are. That is an error if they can't be
/// rendered either.
fn report_frozen_fleets(translation: &Translation, output: &mut Output<'_>, printer: &mut Printer<'_>) {
    for fleet in translation.fleets.values().filter(|fleet| fleet.keeps_current_config()) {
        for gateway in &fleet.gateways {
            let Some(fault) = gateway.failed.as_ref().or(gateway.rejected.as_ref()) else {
                continue;
            };
            let message = format!(
                "{}: the agent creates or changes no objects for it: {fault}",
                gateway.parent()
            );
            if has_invalid_envoy_proxy(translation, fleet) {
                output.error(&message, printer);
            } else {
                printer.warning(&message);
            }
        }
    }
}

/// Translates IR to Envoy resources or Kubernetes objects. The input is a bare IR, or the fleets of a document that
/// `--to ir` printed.
fn from_ir(args: &Translate, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Translate {
        files,
        from: _,
        to,
        only,
        output: format,
        build,
    } = args;
    if to.contains(&TranslateOutput::Status) || to.contains(&TranslateOutput::Ir) {
        return Err(Failure::usage(
            "IR input can't be translated to status or IR: use --to xds or --to infra",
        ));
    }
    let configuration = match &files.config {
        Some(path) => offline::named_configuration(path, reader, printer)?,
        None => Configuration::default(),
    };
    let files = gateway_tree::manifests::read(files, build, renderer::render, reader)?;

    let mut output = Output::default();
    if to.contains(&TranslateOutput::Xds) {
        let fleets = read_saved_ir(&files, ["xdsIR", "xdsIr"])?;
        add_xds_from_ir(&fleets, &configuration, *only, &mut output, printer)?;
    }
    if to.contains(&TranslateOutput::Infra) {
        let fleets: IrByFleet<ir::infra::Infra> = read_saved_ir(&files, ["infraIR", "infraIr"])?;
        let fleets = fleets.iter().map(|(key, ir)| (key.as_deref(), ir));
        add_infra(fleets, &configuration, &mut output, printer);
    }
    output.print(*format, printer)
}

/// Warns about the extension server hooks that the resources lack, since no server is called here.
fn warn_about_skipped_hooks(prefix: &str, hooks: &[Arc<HookRequest>], printer: &mut Printer<'_>) {
    for request in hooks {
        let HookRequest {
            server,
            hook,
            about,
            request: _,
        } = request.as_ref();
        let hook = hook.as_str();
        printer.warning(&format!(
            "{prefix}{about} is shown without the changes of extension server {server} ({hook})"
        ));
    }
}

/// The start of a message about the fleet `key`. A bare IR has none.
fn message_prefix(key: Option<&str>) -> String {
    key.map(|key| format!("{key}: ")).unwrap_or_default()
}

/// Adds the Envoy resources of `fleets` and the statuses of the policies that patch them, and reports what is wrong.
fn add_xds_from_ir(
    fleets: &IrByFleet<Arc<ir::xds::Xds>>,
    configuration: &Configuration,
    only: XdsTypeFilter,
    output: &mut Output<'_>,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let options = xds::XdsBuildOptions::from(&configuration.settings);
    let mut tables = Vec::new();
    let mut patch_statuses = Vec::new();
    for (key, ir) in fleets {
        let prefix = message_prefix(key.as_deref());
        let draft = match xds::translate(ir, &options, &mut xds::XdsBuildCache::default()) {
            Ok(draft) => draft,
            Err(faults) => {
                output.has_errors = true;
                for fault in faults.iter() {
                    printer.error(&format!("{prefix}{fault}"), &[]);
                }
                continue;
            }
        };
        let xds::TranslatedXds {
            table,
            problems,
            patched,
            heard,
        } = draft.finish(&options, &HookResponses::new(), &mut xds::ValidationCache::default());

        warn_about_skipped_hooks(&prefix, &heard.open, printer);
        for problem in &problems {
            output.error(&format!("{prefix}{problem}"), printer);
        }

        // `patched` has one result for each policy that isn't refused, in the same order.
        let policies = ir.envoy_patch_policies.iter().map(|policy| &policy.status);
        for (policy, result) in policies.filter(|policy| !policy.is_refused()).zip(&patched) {
            patch_statuses.push(patched_status(policy, result));
        }
        tables.push((
            key.as_deref().unwrap_or_default().to_owned(),
            envoy_resources(&table, only),
        ));
    }

    // The resources of a bare IR are printed without a fleet's key around them.
    let is_bare = fleets.keys().all(Option::is_none);
    if is_bare && let Some((_, resources)) = tables.pop() {
        output.add("xds", resources);
    } else {
        output.add("xds", StreamedValue::Object(tables));
    }
    if !patch_statuses.is_empty() {
        output.add("status", StreamedValue::of(&patch_statuses).map_err(encoding_error)?);
    }
    Ok(())
}

/// Adds the Kubernetes objects of `fleets` in the order they are applied, and reports those that can't be rendered.
fn add_infra<'f>(
    fleets: impl Iterator<Item = (Option<&'f str>, &'f ir::infra::Infra)>,
    configuration: &Configuration,
    output: &mut Output<'_>,
    printer: &mut Printer<'_>,
) {
    let settings = configuration.infra();
    let mut objects = Vec::new();
    for (key, ir) in fleets {
        match render(ir, &settings) {
            Ok(rendered) => objects.extend(rendered.into_iter().map(|object| object.content)),
            Err(faults) => {
                output.has_errors = true;
                let prefix = message_prefix(key);
                for fault in faults.iter() {
                    printer.error(&format!("{prefix}{fault}"), &[]);
                }
            }
        }
    }
    output.add("infra", StreamedValue::Value(Value::Array(objects)));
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
