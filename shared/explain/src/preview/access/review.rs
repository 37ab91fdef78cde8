//! Decides from its changes whether a fix may be applied.

use super::{AccessChange, AccessEffect};
use crate::reports::report::ReportedObject;
use crate::reports::words::list;

/// The requests that a fix with `changes` makes reachable, one line each. `own` are the objects that it is meant for.
///
/// # Errors
/// With the reason, if a request loses a protection or the requests of another Route change. Another Route may only
/// begin to serve if the same invalid object kept it from serving.
pub fn review(changes: &[AccessChange], own: &[ReportedObject]) -> Result<Vec<String>, String> {
    let is_own = |object: &ReportedObject| own.iter().any(|it| it.kind == object.kind && it.key() == object.key());
    let mut reachable = Vec::new();
    for change in changes {
        let AccessChange {
            effect,
            route,
            requests,
            through,
            protections,
        } = change;
        let is_meant = route.iter().chain(through).any(is_own);
        let route = route
            .as_ref()
            .map_or_else(|| "a Route that you may not get".to_owned(), ToString::to_string);
        let protections = list(protections.iter().map(ToString::to_string), "and");
        match effect {
            AccessEffect::Unprotected => return Err(format!("{requests} ({route}) would lose {protections}")),
            AccessEffect::Taken if !is_meant => return Err(format!("it takes requests for {requests} from {route}")),
            AccessEffect::Changed if !is_meant => {
                return Err(format!("it changes the requests of {route}: {requests}"));
            }
            AccessEffect::Reachable if !is_meant => return Err(format!("it also makes {route} reachable: {requests}")),
            AccessEffect::Taken | AccessEffect::Changed => {}
            AccessEffect::Reachable | AccessEffect::Repaired => {
                let gateway = through.iter().find(|it| it.kind == "Gateway");
                let place = gateway.map(|gateway| format!(" at {gateway}")).unwrap_or_default();
                let needs = match protections.as_str() {
                    "" => "without TLS or authentication".to_owned(),
                    protections => format!("with {protections}"),
                };
                reachable.push(format!("{requests} ({route}{place}), {needs}"));
            }
        }
    }
    Ok(reachable)
}
