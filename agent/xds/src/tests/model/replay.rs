//! Keeps the fake honest: the real Envoy gets the responses of a run, and must do the same after each.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use envoy_types::pb::envoy::service::discovery::v3::DeltaDiscoveryRequest;
use serde_json::Value;
use tokio::net::TcpListener;

use super::fleet::{BACKEND_PORT, MISTAKES, Mistake, Version};
use super::random::seeds;
use super::real_envoy::{PATIENCE, RealEnvoy, Stream, config_dump};
use super::run::{Run, SEEDS_PER_HISTORY};
use super::world::{Event, Shared, World, describe};
use crate::fake_envoy::proxy::resource::{Kind, Library};
use crate::fake_envoy::proxy::state::{Proxy, Timing};

/// What is compared, as lines of text.
type Facts = BTreeSet<String>;

/// The real Envoy has no simulated time. So a drain ends at once or outlasts the run.
fn timing(ends_drains: bool) -> Timing {
    Timing {
        drain: if ends_drains {
            Duration::ZERO
        } else {
            Duration::from_secs(800)
        },
        first_health_check: Duration::ZERO,
    }
}

/// Adds the replies, subscriptions and reported versions in `request` to those of its stream.
fn note_request(request: &DeltaDiscoveryRequest, facts: &mut Facts) {
    // The preload listener also requests scoped routes.
    let Some(kind) = Kind::from_type_url(&request.type_url) else {
        return;
    };
    facts.insert(format!("requests {kind:?}"));
    if !request.response_nonce.is_empty() {
        let reply = match &request.error_detail {
            None => "ACK",
            Some(error) if error.message.starts_with("Error adding/updating") => "partial NACK",
            Some(_) => "NACK",
        };
        facts.insert(format!("{reply} {kind:?} #{}", request.response_nonce));
    }
    for name in &request.resource_names_subscribe {
        facts.insert(format!("subscribes to {kind:?} {name}"));
    }
    for name in &request.resource_names_unsubscribe {
        facts.remove(&format!("subscribes to {kind:?} {name}"));
    }
    for (name, version) in &request.initial_resource_versions {
        facts.insert(format!("reports {kind:?} {name}@{version}"));
    }
}

fn fake_state(proxy: &Proxy) -> Facts {
    let mut facts = Facts::new();
    for (name, cluster) in &proxy.clusters.active {
        facts.insert(format!("active cluster {name}@{}", cluster.version));
    }
    for (name, warming) in &proxy.clusters.warming {
        facts.insert(format!("warming cluster {name}@{}", warming.cluster.version));
    }
    // A listener whose filter chains are replaced keeps its version in the dump. Its routes and secrets tell it apart.
    for (state, listeners) in [
        ("active", &proxy.listeners.active),
        ("warming", &proxy.listeners.warming),
    ] {
        for (name, listener) in listeners {
            let needs = listener.needs.iter().filter(|(kind, _)| *kind != Kind::Slot);
            let needs: BTreeSet<&str> = needs.map(|(_, name)| &**name).collect();
            facts.insert(format!("{state} listener {name} {needs:?}"));
        }
    }
    // Envoy keeps the version of these if only that changes.
    for kind in [Kind::Route, Kind::Slot] {
        for name in proxy.names(kind) {
            if proxy.accepted(kind, name).is_some() || proxy.stored_rejected(name).is_some() {
                facts.insert(format!("has {kind:?} {name}"));
            }
        }
    }
    facts
}

fn real_state() -> Facts {
    let mut facts = Facts::new();
    for state in ["active", "warming"] {
        for entry in config_dump(&format!("dynamic_{state}_clusters")) {
            let name = entry["cluster"]["name"].as_str().unwrap();
            facts.insert(format!(
                "{state} cluster {name}@{}",
                entry["version_info"].as_str().unwrap()
            ));
        }
    }
    for entry in config_dump("dynamic_listeners") {
        for state in ["active", "warming"] {
            if let Some(listener) = entry.get(format!("{state}_state")) {
                let mut needs = BTreeSet::new();
                add_routes_and_secrets(listener, &mut needs);
                facts.insert(format!(
                    "{state} listener {} {needs:?}",
                    entry["name"].as_str().unwrap()
                ));
            }
        }
    }
    for (kind, list, field) in [
        (Kind::Route, "dynamic_route_configs", "route_config"),
        (Kind::Slot, "ecds_filters", "ecds_filter"),
    ] {
        for entry in config_dump(list) {
            facts.insert(format!("has {kind:?} {}", entry[field]["name"].as_str().unwrap()));
        }
    }
    facts
}

fn add_routes_and_secrets<'d>(dump: &'d Value, names: &mut BTreeSet<&'d str>) {
    names.extend(dump["route_config_name"].as_str());
    if dump.get("sds_config").is_some() {
        names.extend(dump["name"].as_str());
    }
    let fields = dump.as_object().into_iter().flat_map(|fields| fields.values());
    for part in fields.chain(dump.as_array().into_iter().flatten()) {
        add_routes_and_secrets(part, names);
    }
}

/// Waits until Envoy has sent the `expected` requests, and has the state of `fake`. The error lists the differences.
async fn compare(stream: &mut Stream, sent: &mut Facts, expected: &Facts, fake: &Proxy) -> Result<(), String> {
    let deadline = Instant::now() + PATIENCE;
    while sent != expected {
        let Ok(request) = tokio::time::timeout_at(deadline.into(), stream.requests.message()).await else {
            return Err(differences(sent, expected));
        };
        note_request(&request.unwrap().expect("Envoy keeps its stream"), sent);
    }
    let expected = fake_state(fake);
    loop {
        let state = tokio::task::spawn_blocking(real_state).await.unwrap();
        if state == expected {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(differences(&state, &expected));
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

fn differences(real: &Facts, fake: &Facts) -> String {
    let only_real: Vec<_> = real.difference(fake).collect();
    let only_fake: Vec<_> = fake.difference(real).collect();
    format!("only Envoy: {only_real:#?}\nonly the fake: {only_fake:#?}")
}

async fn replay(name: &str, world: &World<'_>, timing: Timing) {
    // Health checks connect to it.
    let _backend = TcpListener::bind(("127.0.0.1", BACKEND_PORT)).await.unwrap();
    let mut envoy = RealEnvoy::start(timing.drain).await;
    let mut stream = envoy.next_stream().await;
    let mut fake = Proxy::new(timing);
    let mut library = Library::default();
    let mut sent = Facts::new();
    let mut expected = Facts::new();
    for request in fake.on_new_stream() {
        note_request(&request, &mut expected);
    }
    compare(&mut stream, &mut sent, &expected, &fake).await.unwrap();

    let now = Instant::now();
    let mut replayed = String::new();
    for (_, event) in &world.events {
        let requests = match event {
            Event::Published(_) | Event::Request(_) => continue,
            Event::NewStream => {
                drop(stream);
                stream = envoy.next_stream().await;
                sent.clear();
                expected.clear();
                fake.on_new_stream()
            }
            Event::Response(response) => {
                stream.responses.send(Ok(response.clone())).unwrap();
                fake.on_response(response, &mut library, now)
            }
        };
        for request in requests {
            note_request(&request, &mut expected);
        }
        replayed.extend([&describe(event), "\n"]);
        if let Err(differences) = compare(&mut stream, &mut sent, &expected, &fake).await {
            panic!("{name}, {timing:?}:\n{replayed}{differences}");
        }
    }
    assert!(fake.is_serving(), "{name} ends before the proxy serves");
}

#[tokio::test]
async fn real_envoy_does_what_the_fake_does_in_seeded_runs() {
    for seed in seeds("REPLAY_SEEDS", 1) {
        let timing = timing(seed % 2 == 1);
        let mut shared = Shared::default();
        let mut world = World::new(&mut shared, timing, seed % 5 != 4);
        // Each has another history.
        let outcome = Run::new(seed * SEEDS_PER_HISTORY).take_steps(&mut world);
        replay(&format!("seed {seed}"), &world, timing).await;
        assert!(outcome.is_ok(), "seed {seed}: {outcome:?}\n{}", world.transcript());
    }
}

#[tokio::test]
async fn real_envoy_rejects_each_mistake_and_reconnects_as_the_fake_does() {
    let timing = timing(true);
    let mut shared = Shared::default();
    let mut world = World::new(&mut shared, timing, true);
    world.publish(Version::default()).unwrap();
    world.catch_up().unwrap();
    for (index, mistake) in MISTAKES.into_iter().enumerate() {
        // Each comes with valid changes of the same types.
        let version = Version {
            backend: (index + 1) % 3,
            authorizer: (index + 1) % 2,
            certificate: index % 3,
            first_tenant: index % 2,
            mistake: Some(mistake),
            ..Version::default()
        };
        world.publish(version).unwrap();
        world.catch_up().unwrap();
        world.reconnect().unwrap();
        world.publish(version.corrected()).unwrap();
        world.run_for(Duration::from_secs(3)).unwrap();
    }
    replay("the mistakes", &world, timing).await;
}

/// A proxy that has rejected a script, and whose stream has ended before the server read that.
fn after_a_lost_rejection(shared: &mut Shared, timing: Timing) -> World<'_> {
    let mut world = World::new(shared, timing, true);
    world.publish(Version::default()).unwrap();
    world.catch_up().unwrap();
    world.publish(with_unloadable_script()).unwrap();
    world.read_responses(usize::MAX).unwrap();
    world.reconnect().unwrap();
    world
}

fn with_unloadable_script() -> Version {
    Version {
        mistake: Some(Mistake::UnloadableScript),
        ..Version::default()
    }
}

#[tokio::test]
async fn filter_whose_rejection_was_lost_with_the_stream_is_rejected_again() {
    let timing = timing(false);
    let mut shared = Shared::default();
    let mut world = after_a_lost_rejection(&mut shared, timing);
    let outcome = world.publish(with_unloadable_script()).and_then(|()| world.catch_up());
    replay("the same script", &world, timing).await;
    assert!(outcome.is_ok(), "{outcome:?}\n{}", world.transcript());
}

#[tokio::test]
async fn listener_that_is_rejected_for_a_stored_filter_is_accepted_after_the_slot_is_reset() {
    let timing = timing(false);
    let mut shared = Shared::default();
    let mut world = after_a_lost_rejection(&mut shared, timing);
    // The second listener is built with the slots of the one that drains.
    for settings in [1, 0] {
        let version = Version {
            settings,
            ..Version::default()
        };
        world.publish(version).unwrap();
        world.run_for(Duration::from_secs(3)).unwrap();
    }
    replay("an undone listener", &world, timing).await;
    let outcome = world.finish();
    assert!(outcome.is_ok(), "{outcome:?}\n{}", world.transcript());
}
