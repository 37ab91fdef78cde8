//! `convert`: turns the Ingresses of ingress-nginx into Gateway API manifests, and checks that they behave alike.

mod cases;
mod cluster;
mod compare;
mod directory;
mod names;

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_convert::conversion::{Conversion, convert};
use gateway_convert::decisions;
use gateway_convert::input::SelectionError;
use gateway_convert::options::Options;
use gateway_convert::proof::stand_ins::StandInCertificate;
use gateway_convert::proof::{Proof, prove_with_progress};
use gateway_convert::report::ReviewedReport;
use gateway_plugin_input::decoding::Configuration;
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_plugin_input::flags::FileFlags;
use gateway_plugin_input::input::Reader;
use gateway_tree::TreeRequest;
use gateway_tree::ingresses::{self, ConversionInput};
use indicatif::{ProgressBar, ProgressStyle};

use crate::args::convert::Convert;
use crate::args::output::DocumentFormat;
use crate::offline;
use crate::render::convert::manifests::manifests;
use crate::render::convert::summary::summary;
use crate::render::printer::Printer;
use crate::repository::renderer;

/// Converts files or the cluster's Ingresses.
///
/// # Errors
/// When the input can't be read, or has nothing to convert.
pub fn run(args: &Convert, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let mut conversion = read_and_convert(args, reader, printer)?;
    if args.cases.is_some() || !args.compare.is_empty() {
        require_one_class(&conversion.gateways)?;
    }

    let proof = check(&conversion)?;
    let mut written = Vec::new();
    if let Some(path) = &args.output_dir {
        written = directory::write(path, &conversion.manifests)?;
    }
    if let Some(path) = &args.cases {
        std::fs::write(path, cases::file(&proof.expectations, &conversion.probes)?)
            .map_err(|error| Failure::new(Exit::BadInput, format!("{} can't be written: {error}", path.display())))?;
    }
    if let [old, new] = args.compare.as_slice() {
        return compare::run(&conversion, &proof, [old, new], args, printer);
    }

    let decisions = decisions::review(&mut conversion, &args.accept);
    for id in &args.accept {
        if !decisions.iter().any(|decision| decision.id == *id) {
            printer.warning(&format!(
                "--accept {id} matches no decision: it has changed, or is gone"
            ));
        }
    }
    let report = ReviewedReport::new(&conversion, &proof, decisions);
    match args.output {
        DocumentFormat::Yaml if args.output_dir.is_some() => {}
        DocumentFormat::Yaml => printer.manifests(&manifests(&conversion.manifests)?)?,
        DocumentFormat::Json => printer.document(DocumentFormat::Json, &report)?,
    }
    let style = printer.style;
    for line in summary(&report, &written, args.all, &style) {
        printer.note(&line);
    }
    Ok(if report.conversion.needs_decision {
        Exit::Problem
    } else {
        Exit::Success
    })
}

fn read_and_convert(args: &Convert, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> Result<Conversion, Failure> {
    let named = match &args.config {
        Some(path) => Some(offline::named_configuration(path, reader, printer)?),
        None => None,
    };
    let ConversionInput {
        mut input,
        gaps,
        configuration,
    } = read_input(args, named.as_ref(), reader, printer)?;
    let gaps = gaps.sentences(args.all || args.output == DocumentFormat::Json);
    for gap in &gaps {
        input.add_unread(gap.clone());
    }

    if let Some(minor) = args.gateway_api_minor {
        input.set_gateway_api_minor(minor);
    }
    let agent = named.or(configuration);
    if let Some(agent) = &agent {
        input.set_agent_configuration(&agent.file, &agent.settings);
    }

    let options = options(args, agent.as_ref());
    let error = match convert(&input, &options) {
        Ok(conversion) => return Ok(conversion),
        Err(error) => error,
    };
    // What is missing may be in what wasn't read.
    let mut failure = selection_failure(error);
    for gap in gaps {
        failure = failure.hint(gap);
    }
    Err(failure)
}

fn options(args: &Convert, configuration: Option<&Configuration>) -> Options {
    let settings = configuration.map(|configuration| &configuration.settings);
    Options {
        ingress_class: args.ingress_class.clone(),
        controller_config: args.controller_config.clone(),
        gateway_namespace: args.gateway_namespace.clone(),
        gateway_class: args.tree.gateway_class.first().cloned(),
        default_certificate: args.default_certificate.clone(),
        allow_unprotected: args.allow_unprotected.clone(),
        is_lua_enabled: settings.is_some_and(|settings| settings.lua_enabled && settings.extension_backends_enabled),
        watches_ingress_without_class: args.watch_ingress_without_class,
    }
}

/// Checks `conversion` against the model of ingress-nginx. The progress bar is drawn only if stderr is a terminal.
fn check(conversion: &Conversion) -> Result<Proof, Failure> {
    let certificate = stand_in_certificate()?;
    let bar = ProgressBar::new(conversion.probes.len() as u64);
    // The template is a valid constant. The default style would work too.
    if let Ok(style) = ProgressStyle::with_template("Checking requests [{bar:30}] {pos} of {len}") {
        bar.set_style(style.progress_chars("=> "));
    }
    bar.tick();
    let proof = prove_with_progress(conversion, &certificate, &mut |done, _total| {
        bar.set_position(done as u64)
    });
    bar.finish_and_clear();
    Ok(proof)
}

/// Fails if a conversion has several `gateways`. It has one for each Ingress class.
fn require_one_class(gateways: &[ObjectKey]) -> Result<(), Failure> {
    if gateways.len() <= 1 {
        return Ok(());
    }
    let names: Vec<&str> = gateways.iter().map(|gateway| &*gateway.name).collect();
    let message = format!(
        "--cases and --compare need one Ingress class, but there are several: {}",
        names.join(", ")
    );
    Err(Failure::usage(message).hint("choose one: --ingress-class NAME"))
}

/// Reads the Ingresses and what they depend on: from `-f` or `-k`, or else from the cluster.
fn read_input(
    args: &Convert,
    configuration: Option<&Configuration>,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Result<ConversionInput, Failure> {
    let files = FileFlags {
        filename: args.filename.clone(),
        kustomize: args.kustomize.clone(),
        ..FileFlags::default()
    };
    if files.is_empty() {
        if args.namespace.is_some() {
            let why = "the Ingresses of a host can be in several namespaces and protect each other's paths, so all are converted";
            return Err(Failure::usage("-n needs -f or -k").hint(why));
        }
        return cluster::read(args, printer);
    }

    let request = TreeRequest {
        files: &files,
        flags: &args.tree,
        namespace: args.namespace.as_deref(),
        configuration,
        root: None,
        work_tree: None,
        edited: &BTreeMap::new(),
        renderer: renderer::render,
    };
    ingresses::read(request, args.connection.cluster.as_deref(), reader)
}

fn selection_failure(error: SelectionError) -> Failure {
    match error {
        SelectionError::NoIngresses(0) => Failure::new(Exit::BadInput, "there is no Ingress to convert"),
        SelectionError::NoIngresses(others) => Failure::new(
            Exit::BadInput,
            format!("there is no Ingress to convert; those of other classes: {others}"),
        )
        .hint("choose a class: --ingress-class NAME"),
        SelectionError::UnknownIngress(key) => Failure::usage(format!(
            "--allow-unprotected: Ingress {key} isn't among those that are converted"
        )),
        SelectionError::MissingConfig(key) => {
            Failure::usage(format!("--controller-config: there is no ConfigMap {key}"))
        }
        SelectionError::SeveralConfigs(class, keys) => {
            let keys: Vec<String> = keys.iter().map(ToString::to_string).collect();
            Failure::usage(format!(
                "several ConfigMaps can belong to the class {class}: {}",
                keys.join(", ")
            ))
            .hint("convert one class at a time: --ingress-class NAME --controller-config NAMESPACE/NAME")
        }
    }
}

fn stand_in_certificate() -> Result<StandInCertificate, Failure> {
    generate_certificate().map_err(|error| {
        Failure::new(
            Exit::Undetermined,
            format!("can't generate a certificate for the check: {error}"),
        )
    })
}

fn generate_certificate() -> Result<StandInCertificate, rcgen::Error> {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let parameters = rcgen::CertificateParams::new(["stand-in.invalid".to_owned()])?;
    Ok(StandInCertificate {
        certificate: parameters.self_signed(&key)?.pem(),
        key: key.serialize_pem(),
    })
}
