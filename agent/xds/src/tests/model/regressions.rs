//! The steps of runs that once broke an invariant. In each, a listener or cluster is removed or changed, and restored while
//! the proxy reconnects, or ends the subscriptions of the drained one.

use super::fleet::{Mistake, Version};
use super::seeds::TIMING;
use super::step::ALL;
use super::step::Step::{self, CatchUp, Publish, ReadRequests, ReadResponses, Reconnect, RunFor, Stall};
use super::world::{Shared, World};

/// Runs `steps` with and without filter slots.
fn check(steps: &[Step]) {
    let mut shared = Shared::default();
    for has_slots in [false, true] {
        let mut world = World::new(&mut shared, TIMING, has_slots);
        for step in steps {
            let result = world.take(*step);
            assert!(result.is_ok(), "{result:?}\n{}", world.transcript());
        }
        let result = world.finish();
        assert!(result.is_ok(), "{result:?}\n{}", world.transcript());
    }
}

/// The version with this backend, scripts, authorizer, settings and certificate.
fn version([backend, scripts, authorizer, settings, certificate]: [usize; 5]) -> Version {
    Version {
        backend,
        scripts,
        authorizer,
        settings,
        certificate,
        ..Version::default()
    }
}

fn with_mistake(numbers: [usize; 5], mistake: Mistake) -> Version {
    Version {
        mistake: Some(mistake),
        ..version(numbers)
    }
}

#[test]
fn restored_listener_with_undecodable_routes_gets_them_after_a_stall() {
    check(&[
        Publish(version([2, 5, 0, 1, 2])),
        RunFor(16000),
        Publish(version([0, 5, 0, 1, 0])),
        Publish(with_mistake([2, 5, 0, 1, 2], Mistake::UndecodableRoutes)),
        ReadResponses(2),
        Stall(9000),
        Publish(version([2, 5, 0, 1, 2])),
    ]);
}

#[test]
fn listener_that_returns_with_undecodable_routes_gets_the_corrected_ones() {
    check(&[
        Publish(version([0, 0, 1, 0, 1])),
        RunFor(3000),
        Publish(with_mistake([0, 1, 1, 0, 0], Mistake::UndecodableRoutes)),
        ReadResponses(ALL),
        Stall(9000),
        Publish(with_mistake([0, 0, 1, 0, 1], Mistake::UndecodableRoutes)),
        Publish(version([0, 0, 1, 0, 1])),
    ]);
}

#[test]
fn cluster_that_returns_and_goes_again_keeps_its_ca_in_a_proxy_that_stalls() {
    check(&[
        Publish(version([1, 0, 1, 0, 1])),
        RunFor(3000),
        Publish(version([2, 0, 1, 0, 2])),
        ReadResponses(ALL),
        ReadRequests(1),
        ReadRequests(1),
        ReadResponses(ALL),
        ReadRequests(1),
        ReadRequests(1),
        ReadRequests(1),
        ReadResponses(ALL),
        Publish(version([1, 0, 1, 0, 1])),
        Publish(version([0, 2, 1, 0, 0])),
        Stall(16000),
    ]);
}

#[test]
fn listener_that_returns_during_its_drain_and_goes_again_keeps_its_secret() {
    check(&[
        Publish(version([1, 0, 0, 0, 2])),
        RunFor(6000),
        Publish(version([0, 0, 0, 0, 0])),
        CatchUp,
        Publish(with_mistake([1, 0, 0, 0, 2], Mistake::UndecodableRoutes)),
        Stall(6000),
        Publish(version([1, 5, 0, 0, 0])),
    ]);
}

#[test]
fn listener_that_is_restored_after_a_reconnect_gets_its_routes() {
    check(&[
        Publish(version([0, 5, 0, 1, 0])),
        RunFor(3000),
        Publish(version([1, 1, 0, 1, 0])),
        RunFor(2500),
        Reconnect,
        Publish(with_mistake([0, 5, 0, 1, 0], Mistake::UndecodableRoutes)),
        Stall(16000),
        ReadRequests(1),
        ReadRequests(1),
        ReadRequests(1),
        ReadRequests(1),
        RunFor(20000),
        Publish(version([0, 5, 0, 1, 0])),
    ]);
}

#[test]
fn listener_after_a_rejected_one_waits_for_its_routes() {
    check(&[
        Publish(version([0, 0, 0, 1, 0])),
        RunFor(3000),
        Publish(with_mistake([1, 3, 1, 1, 0], Mistake::UnloadableListener)),
        ReadResponses(ALL),
        ReadRequests(1),
        ReadResponses(ALL),
        ReadRequests(1),
        ReadRequests(1),
        ReadRequests(1),
        ReadResponses(ALL),
        ReadRequests(1),
        ReadRequests(1),
        ReadRequests(1),
        ReadResponses(ALL),
        ReadRequests(1),
        Publish(with_mistake([1, 3, 1, 1, 0], Mistake::UndecodableRoutes)),
        Publish(version([1, 3, 1, 1, 0])),
    ]);
}

/// The proxy reconnects with the right routes for the new listener, and without the filters in the slots that they name.
#[test]
fn listener_after_a_reconnect_waits_for_routes_that_move_to_other_slots() {
    let one_by_one = [
        ReadResponses(ALL),
        ReadRequests(1),
        ReadRequests(1),
        ReadRequests(1),
        ReadRequests(1),
    ];
    let mut steps = vec![
        Publish(version([1, 3, 1, 1, 1])),
        RunFor(3000),
        Publish(version([2, 4, 1, 0, 1])),
        Stall(16000),
    ];
    steps.extend(one_by_one.repeat(3));
    steps.extend([
        Publish(version([1, 4, 1, 1, 0])),
        Stall(2500),
        Publish(version([0, 3, 1, 0, 0])),
        ReadRequests(1),
        Publish(version([2, 4, 1, 0, 1])),
    ]);
    steps.extend(one_by_one.repeat(2));
    steps.extend([Stall(6000), Reconnect, Publish(version([2, 4, 1, 0, 1]))]);
    check(&steps);
}

#[test]
fn routes_wait_for_the_ca_of_a_cluster_that_stopped_warming_without_it_on_an_earlier_stream() {
    let plain = version([0, 1, 1, 0, 0]);
    let with_ca = version([1, 1, 1, 0, 0]);
    let exchange = [ReadResponses(ALL), ReadRequests(4)];
    let mut steps = vec![Publish(plain), RunFor(3000), Publish(with_ca)];
    steps.extend(exchange.repeat(2));
    steps.extend([Reconnect, Publish(plain), Stall(16000)]);
    steps.extend(exchange.repeat(5));
    steps.extend([ReadRequests(1), Reconnect, Publish(with_ca), ReadRequests(1)]);
    steps.extend([ReadResponses(ALL), ReadRequests(4), ReadResponses(ALL)]);
    check(&steps);
}
