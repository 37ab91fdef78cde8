//! `ir`: the intermediate representation, from a running agent or translated from files.

use gateway_shared::inspect::representation::representation;
use gateway_shared::proto::v1::RepresentationRequest;
use gateway_shared::redaction;
use gateway_shared::reports::facts::Facts;
use serde_json::Value;

use super::fleets_of;
use crate::args::inspect::ir::Ir;
use crate::args::output::Format;
use crate::client::Live;
use crate::exit::{Exit, Failure, Outcome};
use crate::input::Reader;
use crate::offline;
use crate::render::inspect::resources::fields;
use crate::render::printer::Printer;
use crate::render::style::Style;
use crate::render::yaml;

/// Prints the IR of one Gateway's fleet, or of all fleets.
///
/// # Errors
/// When files can't be read, or the agent doesn't respond.
pub fn run(asked: &Ir, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> Outcome {
    let Ir { gateway: named, scope, show_secrets, files, agent, output } = asked;
    let (mut document, exit) = if let Some(live) = Live::unless(files, agent)? {
        let gateway = scope.gateways(named.as_deref(), live.namespace());
        (live.representation(RepresentationRequest { gateway, selector: scope.selector.clone() })?, Exit::Fine)
    } else {
        let offline = offline::translate(files, reader, printer)?;
        let fleets = fleets_of(&Facts::new(&offline.outcome, &offline.sources, None), named.as_deref(), scope)?;
        let document = representation(&offline.outcome.translation, Some(&fleets))
            .map_err(|error| Failure::new(Exit::Undetermined, format!("can't encode the output as JSON: {error}")))?;
        (Value::Object(document), offline.exit(Exit::Fine))
    };
    if !show_secrets {
        redaction::cover(&mut document);
        redaction::translated(&mut document);
    }
    printer.data(&text(&document, *output, &printer.style)?)?;
    Ok(exit)
}

fn text(document: &Value, output: Format, style: &Style) -> Result<String, Failure> {
    let fleets = document.get("xdsIR").and_then(Value::as_object).into_iter().flatten();
    Ok(match output {
        Format::Json => format!("{document:#}\n"),
        Format::Yaml => yaml::from_json(document)
            .map_err(|error| Failure::new(Exit::Undetermined, format!("can't encode the output as YAML: {error}")))?,
        Format::Name => fleets.map(|(key, _)| format!("{key}\n")).collect(),
        Format::Table | Format::Wide => {
            fleets.map(|(key, ir)| fields(key, ir, style, output == Format::Wide)).collect()
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::snapshots::check_wide;

    #[test]
    fn every_format_of_a_fleet() {
        let route = serde_json::json!({"name": "httproute/shop/checkout/rule/0/match/0/checkout_shop_example_com"});
        let document = serde_json::json!({"xdsIR": {"infra/edge": {"http": [{"port": 10080, "routes": [route]}]}}});
        let formats = [Format::Table, Format::Wide, Format::Name, Format::Json, Format::Yaml];
        check_wide("ir", |style| formats.map(|format| text(&document, format, style).unwrap()).join("\n"));
    }
}
