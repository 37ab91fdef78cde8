//! Closes what the Ingresses of unrendered charts protect. They aren't converted, so the rules of another Ingress would
//! take their requests.

use crate::annotations::reader::Closure;
use crate::annotations::{ConfiguredIngress, Settings};
use crate::controller::NginxController;
use crate::input::Input;
use crate::input::chart_ingresses::ChartIngress;
use crate::installation::NginxInstallation;
use crate::nginx::reply::Reply;
use crate::options::Options;
use crate::summary::{Notes, Summary};

const SUBJECT: &str = "chart values";

/// An Ingress that returns 500 for each protected one in the values of a chart whose requests `converted` could take.
pub(crate) fn closed_ingresses<'a>(
    installation: &'a NginxInstallation,
    converted: &[ConfiguredIngress<'_>],
    controller: &'a NginxController,
    input: &Input,
    options: &Options,
    summary: &mut Summary,
) -> Vec<ConfiguredIngress<'a>> {
    let mut closed = Vec::new();
    for guessed in &installation.chart_ingresses {
        let (source, _) = ConfiguredIngress::read(&guessed.ingress, input, controller, options);
        if converted.is_empty() || !(source.is_protected() || source.server_snippet_may_restrict()) {
            continue;
        }
        if guessed.has_unknown_host {
            let warning = format!(
                "{} has a protection, and its host is unknown; if a converted Ingress has that host, the protected paths \
                 will be open",
                guessed.origin
            );
            summary.input.not_converted(SUBJECT, &warning);
        }
        if !hosts(&source).any(|host| converted.iter().any(|other| serves(other, host))) {
            continue;
        }

        let mut notes = Notes::default();
        if options.allow_unprotected.contains(&guessed.ingress.key) {
            notes.unprotected(SUBJECT, &explanation(guessed));
        } else {
            notes.closed(SUBJECT, &explanation(guessed));
            closed.push(close(source, guessed.has_unknown_path));
        }
        summary.add_ingress(&guessed.ingress.key, &installation.class, notes);
    }
    closed
}

fn hosts<'s>(source: &'s ConfiguredIngress<'_>) -> impl Iterator<Item = &'s str> {
    let of_rules = source.ingress.rules.iter().map(|rule| &rule.host);
    of_rules.chain(&source.settings.aliases.names).map(String::as_str)
}

/// Whether `source` can get requests for `host`.
fn serves(source: &ConfiguredIngress<'_>, host: &str) -> bool {
    let covers = |name: &str| {
        name.is_empty() || name == host || name.strip_prefix('*').is_some_and(|suffix| host.ends_with(suffix))
    };
    source.ingress.rules.is_empty() || hosts(source).any(covers)
}

fn explanation(guessed: &ChartIngress) -> String {
    let mut places = Vec::new();
    for rule in &guessed.ingress.rules {
        places.extend(rule.paths.iter().map(|path| format!("{}{}", rule.host, path.path)));
    }
    format!(
        "{} protects {}, which another Ingress would serve without that protection; render the chart, and convert again",
        guessed.origin,
        places.join(", ")
    )
}

/// `source` with only the settings that decide which requests it gets.
fn close(source: ConfiguredIngress<'_>, has_unknown_path: bool) -> ConfiguredIngress<'_> {
    let protects_hosts = source.settings.client_certificates.is_some() || source.server_snippet_may_restrict();
    let scope = if protects_hosts || has_unknown_path {
        Closure::Hosts
    } else {
        Closure::Paths
    };

    let mut settings = Settings {
        aliases: source.settings.aliases,
        ..Settings::default()
    };
    settings.rewrites.uses_regex = source.settings.rewrites.uses_regex || source.settings.rewrites.target.is_some();
    settings.snippet.reply = Some(Reply::Closed);
    ConfiguredIngress {
        settings,
        closure: source.closure.max(scope),
        ..source
    }
}
