//! What would come of applying manifests: what would be wrong, which statuses and resources of proxies would change, and which
//! requests would get another answer. Both sides are translated by the code that serves.

mod findings;
mod overlay;
pub mod report;
mod requests;
mod served;
mod statuses;

use std::sync::Arc;

use overlay::Overlay;
use report::Preview;

use crate::api::any_object::AnyObject;
use crate::config::Config;
use crate::explain::facts::Facts;
use crate::explain::facts::nameable::Nameable;
use crate::explain::facts::sources::Sources;
use crate::pipeline::{self, Outcome};
use crate::resources::Resources;

/// What would come of applying `objects` where `before` is. Advice names no other objects than `nameable` ones.
///
/// What isn't there yet because it takes time is taken for granted, and noted: the pods of a new Service, the answer of an
/// issuer that nobody asked.
#[must_use]
pub fn preview(before: &Resources, objects: &[AnyObject], config: &Config, nameable: &Nameable) -> Preview {
    preview_with(pipeline::Cache::default(), before, objects, config, nameable)
}

/// The same, where `cache` is what translations with `config` have left: only what differs from the last of them is translated.
#[must_use]
pub fn preview_with(
    mut cache: pipeline::Cache,
    before: &Resources,
    objects: &[AnyObject],
    config: &Config,
    nameable: &Nameable,
) -> Preview {
    let Overlay { resources, applied, mut assumed } = overlay::over(before, objects);
    let has_servers = !config.extension_servers.is_empty();
    if has_servers {
        assumed.push("extension servers change nothing of what is new: they aren't asked".to_owned());
    }
    // What comes out as it was is kept, which tells what didn't change. But what waits for a server would stay as it was.
    let mut translate = |resources: &Resources| {
        if has_servers {
            cache = pipeline::Cache::default();
        }
        pipeline::run(resources, config, &mut cache)
    };
    let (was, will) = (translate(before), translate(&resources));
    let will = with_answers(&will, &mut assumed).map_or(will, |answered| translate(&answered));

    let sources = Sources::default();
    let was = Facts::new(&was, &sources, None).naming(nameable.clone());
    let will = Facts::new(&will, &sources, None).naming(nameable.clone());
    let (requests, untried) = requests::changes(&was, &will);
    Preview {
        objects: applied,
        findings: findings::judged(&was, &will),
        statuses: statuses::changes(&was, &will, config),
        resources: served::changes(was.outcome, will.outcome),
        requests,
        untried,
        assumed,
        ..Preview::new()
    }
}

/// The input once everybody has answered who has still to be asked, if anybody has.
fn with_answers(outcome: &Outcome, assumed: &mut Vec<String>) -> Option<Resources> {
    let mut resources = outcome.resources.clone();
    let externals = resources.externals();
    let wanted = &outcome.translation.wanted;
    let unasked = externals.lacking(wanted);
    if unasked.is_empty() {
        return None;
    }
    assumed.extend(unasked.iter().map(|url| format!("{url} answers when the agent asks there")));
    resources.set_externals(Arc::new(externals.clone().answered_by(wanted)));
    Some(resources)
}

#[cfg(test)]
mod tests;
