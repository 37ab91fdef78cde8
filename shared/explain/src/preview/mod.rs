//! Previews the effect of applying manifests: findings, changes to statuses and proxy resources, and requests that
//! would get a different response. Both states are translated by the same code that serves.

mod findings;
mod overlay;
pub mod report;
mod requests;
mod served;
mod statuses;

use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_resources::Resources;
use overlay::Overlay;
use report::Preview;

use crate::reports::facts::Facts;
use crate::reports::facts::nameable::Nameable;
use crate::reports::facts::sources::Sources;
use gateway_pipeline::{self as pipeline, Outcome};

/// Previews applying `objects` on top of `before`. Suggestions only name `nameable` objects.
///
/// Things that take time to appear are assumed to succeed, and are listed as assumptions: the pods of a new Service, or
/// the response of an issuer that hasn't been queried yet.
pub fn preview(before: &Resources, objects: &[AnyObject], config: &Config, nameable: &Nameable) -> Preview {
    preview_with(pipeline::Cache::default(), before, objects, config, nameable)
}

/// Like `preview`, with the `cache` of earlier translations with `config`: only changes since the last of them are
/// translated.
pub fn preview_with(
    cache: pipeline::Cache,
    before: &Resources,
    objects: &[AnyObject],
    config: &Config,
    nameable: &Nameable,
) -> Preview {
    preview_from(cache, before, objects, config, nameable, &Sources::default())
}

/// Like `preview_with`, for objects `before` that were read from `sources`.
pub(crate) fn preview_from(
    mut cache: pipeline::Cache,
    before: &Resources,
    objects: &[AnyObject],
    config: &Config,
    nameable: &Nameable,
    sources: &Sources,
) -> Preview {
    let Overlay { resources, applied, mut assumed } = overlay::over(before, objects);
    let has_servers = !config.extension_servers.is_empty();
    if has_servers {
        assumed.push("extension servers don't modify new resources (they aren't called for a preview)".to_owned());
    }
    // The cache reuses unchanged output, which shows what didn't change. It is reset with extension servers, since
    // output that waits for a server would stay stale.
    let mut translate = |resources: &Resources| {
        if has_servers {
            cache = pipeline::Cache::default();
        }
        pipeline::run(resources, config, &mut cache)
    };
    let (was, will) = (translate(before), translate(&resources));
    let will = with_answers(&will, &mut assumed).map_or(will, |answered| translate(&answered));

    let was = Facts::new(&was, sources, None).naming(nameable.clone());
    let will = Facts::new(&will, sources, None).naming(nameable.clone());
    let (requests, untried) = requests::changes(&was, &will);
    Preview {
        objects: applied,
        findings: findings::judged(&was, &will, &requests),
        statuses: statuses::changes(&was, &will, config),
        resources: served::changes(was.outcome, will.outcome),
        requests,
        untried,
        assumed,
        ..Preview::new()
    }
}

/// The input resources with assumed responses for all pending external fetches; `None` if there are none.
fn with_answers(outcome: &Outcome, assumed: &mut Vec<String>) -> Option<Resources> {
    let mut resources = outcome.resources.clone();
    let externals = resources.externals();
    let wanted = &outcome.translation.wanted;
    let unasked = externals.lacking(wanted);
    if unasked.is_empty() {
        return None;
    }
    assumed.extend(unasked.iter().map(|url| format!("{url} responds when the agent fetches it")));
    resources.set_externals(Arc::new(externals.clone().answered_by(wanted)));
    Some(resources)
}

#[cfg(test)]
mod tests;
