//! Says whether an upgrade replaces the proxies.

use std::collections::BTreeSet;

use crate::installation::checks::InstallCheck;
use crate::installation::environment::proxies::RolloutForecast;

/// How many workloads, and how many fields, are named.
const MAX_NAMED: usize = 3;

pub(crate) fn check(forecast: &RolloutForecast) -> Vec<InstallCheck> {
    let RolloutForecast {
        replaced,
        created,
        unknown,
    } = forecast;
    let mut checks = Vec::new();
    if !replaced.is_empty() {
        let names = first_few(replaced.iter().map(|workload| workload.before.qualified_name()));
        let fields = first_few(replaced.iter().flat_map(|workload| workload.fields.clone()));
        checks.push(InstallCheck::warning(
            format!("the proxies of {names} will be replaced, because their pods change ({fields})"),
            "their open connections are closed within the drain time",
        ));
    }
    if !created.is_empty() {
        checks.push(InstallCheck::passed(format!(
            "new proxies will be created: {}",
            first_few(created.iter().cloned())
        )));
    }
    if let Some(why) = unknown {
        checks.push(InstallCheck::warning(
            "proxies may be replaced, but that was not checked for all",
            why,
        ));
    }
    if checks.is_empty() {
        checks.push(InstallCheck::passed("no proxy will be replaced"));
    }
    checks
}

/// `a, b, c and 2 more`.
fn first_few(names: impl Iterator<Item = String>) -> String {
    let names: BTreeSet<String> = names.collect();
    let more = names.len().saturating_sub(MAX_NAMED);
    let listed = Vec::from_iter(names.into_iter().take(MAX_NAMED)).join(", ");
    if more == 0 {
        listed
    } else {
        format!("{listed} and {more} more")
    }
}
