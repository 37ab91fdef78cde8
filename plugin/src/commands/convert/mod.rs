//! `convert`: turns the Ingresses of ingress-nginx into Gateway API manifests, and checks that they behave alike.

mod cases;
mod cluster;
mod compare;

use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::convert::conversion::convert;
use gateway_shared::convert::input::{Input, SelectionError};
use gateway_shared::convert::options::Options;
use gateway_shared::convert::proof::prove;
use gateway_shared::convert::proof::stand_ins::StandInCertificate;
use gateway_shared::convert::report::ConversionReport;

use crate::args::convert::Convert;
use crate::args::output::DocumentFormat;
use crate::args::source::FileFlags;
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::render::convert::manifests::manifests;
use crate::render::convert::summary::summary;
use crate::render::printer::Printer;
use crate::tree;

/// Converts files or the cluster's Ingresses.
///
/// # Errors
/// When the input can't be read, or has nothing to convert.
pub fn run(args: &Convert, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let input = read_input(args, reader, printer)?;
    let conversion = convert(&input, &options(args)).map_err(selection_failure)?;
    if args.cases.is_some() || !args.compare.is_empty() {
        require_one_class(&conversion.gateways)?;
    }

    let proof = prove(&conversion, &stand_in_certificate()?);
    if let Some(path) = &args.cases {
        std::fs::write(path, cases::file(&proof.expectations)?)
            .map_err(|error| Failure::new(Exit::BadInput, format!("{} can't be written: {error}", path.display())))?;
    }
    if let [old, new] = args.compare.as_slice() {
        return compare::run(&conversion.probes, &proof, [old, new], args, printer);
    }

    let report = ConversionReport::new(&conversion, &proof);
    match args.output {
        DocumentFormat::Yaml => printer.manifests(&manifests(&conversion.manifests)?)?,
        DocumentFormat::Json => printer.document(DocumentFormat::Json, &report)?,
    }
    let style = printer.style;
    for line in summary(&report, args.all, &style) {
        printer.note(&line);
    }
    Ok(if report.needs_decision {
        Exit::Problem
    } else {
        Exit::Success
    })
}

fn options(args: &Convert) -> Options {
    Options {
        ingress_class: args.ingress_class.clone(),
        controller_config: args.controller_config.clone(),
        gateway_namespace: args.gateway_namespace.clone(),
        gateway_class: args.gateway_class.clone(),
        default_certificate: args.default_certificate.clone(),
        allow_unprotected: args.allow_unprotected.clone(),
    }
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
fn read_input(args: &Convert, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> Result<Input, Failure> {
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
        return cluster::read(&args.connection, args.controller_config.as_ref(), printer);
    }

    let mut input = Input::default();
    for file in tree::manifests::read(&files, &args.build, reader)? {
        let namespace = args.namespace.as_deref().unwrap_or("default");
        input
            .add_file(&file.name, &file.text, namespace)
            .map_err(|fault| Failure::new(Exit::BadInput, fault))?;
    }
    Ok(input)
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
    let made = rcgen::generate_simple_self_signed(["stand-in.invalid".to_owned()]).map_err(|error| {
        Failure::new(
            Exit::Undetermined,
            format!("can't generate a certificate for the check: {error}"),
        )
    })?;
    Ok(StandInCertificate {
        certificate: made.cert.pem(),
        key: made.signing_key.serialize_pem(),
    })
}
