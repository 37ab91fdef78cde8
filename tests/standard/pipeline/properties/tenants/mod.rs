//! Whatever a team creates, changes or deletes, valid or not, every other team's hosts behave as before.
//!
//! `FIRST_SEED` and `TENANT_SEEDS` choose the stories. `make tenants` runs 20,000.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use gateway_api::kubernetes::metadata::AdmissionError;
use gateway_pipeline::{Cache, PipelineOutput};
use gateway_pipeline_tests::tenants::{
    Exceptions, FLEET, PLATFORM, REFERENCES, Story, TEAMS, decoded, host, translate, with_objects,
};
use gateway_resources::Resources;

use crate::behavior::{Proxy, Socket};

/// The seeds of `make test`.
const QUICK_SEEDS: u64 = 200;

/// The port that clients use for each port of the proxies.
fn sockets(output: &PipelineOutput) -> BTreeSet<(u32, Socket)> {
    let mut sockets = BTreeSet::new();
    for listener in output.translation.xds[FLEET].listeners() {
        for is_udp in [false, true] {
            let port = listener.port;
            sockets.insert((listener.external_port, Socket { port, is_udp }));
        }
    }
    sockets
}

/// How many times a host was compared, and how often an exception applied instead.
#[derive(Debug, Default)]
struct Counts {
    compared: u64,
    excepted: u64,
}

/// The first difference that the story of `seed` makes to another team.
fn difference(seed: u64, counts: &mut Counts) -> Option<String> {
    static SHARED: LazyLock<Resources> = LazyLock::new(|| with_objects(&Resources::default(), &REFERENCES));
    let mut story = Story::generate(seed);
    for objects in [&mut story.before, &mut story.after] {
        objects.retain(|object| decoded(object).is_some());
    }
    let others = with_objects(&SHARED, &story.others);
    let mut changed = with_objects(&others, &story.after);
    // One story in eight also has the quarantine close an object of the team.
    let from_end = usize::try_from(seed % 32).ok()?;
    if from_end < 4
        && let Some(object) = story.after.iter().rev().nth(from_end)
    {
        let rejection = AdmissionError {
            path: String::new(),
            message: "rejected by Envoy".to_owned(),
        };
        changed.insert_for_fleet(&Arc::from(FLEET), decoded(object)?.with_rejection(rejection));
    }

    let mut cache = Cache::default();
    let before = translate(&with_objects(&others, &story.before), &mut cache);
    let after = translate(&changed, &mut cache);
    let exceptions = Exceptions::of(&story, &after);
    let [old_proxy, new_proxy] = [&before, &after].map(|output| Proxy::of(&output.snapshots[FLEET].table));
    let new_sockets = sockets(&after);

    for (port, socket) in sockets(&before) {
        let mut same_port = new_sockets
            .iter()
            .filter(|(other, new)| (*other, new.is_udp) == (port, socket.is_udp));
        let new_socket = same_port.next().map_or(socket, |(_, new)| *new);
        for namespace in TEAMS.into_iter().chain([PLATFORM]).filter(|name| *name != story.team) {
            let host = host(namespace);
            if !old_proxy.serves(socket, &host, namespace) {
                continue;
            }
            if exceptions.allow(port, socket.is_udp, namespace) {
                counts.excepted += 1;
                continue;
            }
            counts.compared += 1;
            let old = old_proxy.behavior_at(socket, &host);
            let new = new_proxy.behavior_at(new_socket, &host);
            if old != new {
                for result in before.patch_results().chain(after.patch_results()) {
                    println!("patch policy of seed {seed}: {}", result.summary());
                }
                return Some(describe(
                    seed,
                    &story,
                    &format!("{host}:{port}, {socket:?}"),
                    [&old, &new],
                ));
            }
        }
    }
    None
}

/// The first lines that differ, from shortly before the difference. With `TENANT_SEEDS=1`, the manifests follow.
fn describe(seed: u64, story: &Story, place: &str, [old, new]: [&BTreeSet<String>; 2]) -> String {
    let [removed, added] =
        [old.difference(new), new.difference(old)].map(|mut lines| lines.next().cloned().unwrap_or_default());
    let common = removed
        .chars()
        .zip(added.chars())
        .take_while(|(one, other)| one == other)
        .count();
    let mut text = vec![format!("seed {seed}: {} changes {place}", story.team)];
    for (sign, line) in [('-', removed), ('+', added)] {
        let part: String = line.chars().skip(common.saturating_sub(40)).take(140).collect();
        text.push(format!("  {sign} {line:.20}… {part}"));
    }
    if number("TENANT_SEEDS") == Some(1) {
        for (label, objects, others) in [
            ("other", &story.others, &story.after),
            ("before", &story.before, &Vec::new()),
            ("after", &story.after, &story.before),
        ] {
            let shown = objects
                .iter()
                .filter(|object| object["spec"].is_object() || !others.contains(object));
            for object in shown {
                text.push(format!(
                    "{label} {} {} {}",
                    object["kind"], object["metadata"], object["spec"]
                ));
            }
        }
    }
    text.join("\n")
}

fn number(variable: &str) -> Option<u64> {
    Some(std::env::var(variable).ok()?.parse().expect("it is a number"))
}

#[test]
fn change_of_one_team_leaves_the_hosts_of_all_others_as_they_were() {
    let first = number("FIRST_SEED").unwrap_or_default();
    let seeds = number("TENANT_SEEDS").unwrap_or(QUICK_SEEDS);
    let mut counts = Counts::default();
    let differences: Vec<String> = (first..first + seeds)
        .filter_map(|seed| difference(seed, &mut counts))
        .collect();
    println!("{seeds} seeds, {} with a difference: {counts:?}", differences.len());
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!(
        seeds < QUICK_SEEDS || counts.compared > seeds.max(counts.excepted * 5),
        "{counts:?}"
    );
}
