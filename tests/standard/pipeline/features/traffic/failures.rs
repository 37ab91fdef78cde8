//! Does the gateway or a backend fail requests?

use gateway_evidence::history::EventDetail;

use super::recording::{
    CANARY, CART, Dice, ERROR, OK, REFUSED, Recording, Reply, problems_in, shop, traffic_layer, verdict_of, write_route,
};

/// A minute of ten successes a second.
fn healthy() -> Recording {
    let mut traffic = Recording::new(0);
    traffic.send_evenly(600, 100, |_| OK);
    traffic
}

#[test]
fn an_outage_is_an_error_and_a_few_successes_end_it() {
    let shop = shop();
    let mut traffic = healthy();
    traffic.send_evenly(150, 100, |_| REFUSED);
    let finding = traffic.expect(&shop, "✗ EGX-5105", &["503"]);
    assert!(finding.since.is_some());
    assert_eq!(traffic.send_evenly(6, 100, |_| OK).verdict(&shop), "✓");

    // Neither the outage nor its end makes a later stray error a problem.
    traffic.send_evenly(400, 100, |number| if number == 398 { ERROR } else { OK });
    assert_eq!(traffic.verdict(&shop), "✓");
    let layer = traffic_layer(traffic.evidence(), &shop, "httproute", "shop/checkout");
    assert!(
        layer.summary.contains("151 failed earlier") && layer.summary.contains("--since 30m"),
        "{layer:?}"
    );
}

/// Seven minutes of outage at two endpoints of a quiet rule, and then this many `successes` within `seconds`.
fn after_a_long_outage(seed: u64, successes: usize, seconds: u64) -> Recording {
    let mut traffic = Recording::new(seed);
    traffic
        .send_evenly(150, 4_000, |number| OK.at(CART[number % 2]))
        .send_evenly(110, 4_000, |number| REFUSED.at(CART[number % 2]))
        .send_evenly(successes, 1000 * seconds / successes as u64, |number| {
            OK.at(CART[number % 2])
        });
    traffic
}

#[test]
fn a_stray_error_after_an_outage_of_a_quiet_rule_does_not_prolong_its_warning() {
    let shop = shop();
    let mut prolonged = Vec::new();
    for seed in 0..8 {
        for (successes, seconds, later_successes) in [(4, 90, 1), (8, 90, 3), (18, 200, 1), (30, 200, 1)] {
            let mut traffic = after_a_long_outage(seed, successes, seconds);
            traffic.send_evenly(1, 1_000, |_| ERROR).send_evenly(
                later_successes,
                70_000 / later_successes as u64,
                |_| OK,
            );
            let verdict = traffic.verdict(&shop);
            if verdict != "✓" {
                prolonged.push((seed, successes, verdict));
            }
        }
    }
    assert_eq!(prolonged, []);
}

#[test]
fn a_stray_error_after_one_visit_does_not_prolong_an_outage_wherever_in_a_minute_that_ended() {
    let shop = shop();
    let mut prolonged = Vec::new();
    for endpoints in 1..=CART.len() {
        let endpoint = |number: usize| CART[number % endpoints];
        for second in 0..60 {
            let mut traffic = Recording::new(0);
            traffic
                .wait(second)
                .send_evenly(150, 4_000, |number| OK.at(endpoint(number)))
                .send_evenly(110, 4_000, |number| REFUSED.at(endpoint(number)))
                .wait(48)
                .send_evenly(4, 300, |number| OK.at(endpoint(number)))
                .wait(42)
                .send_evenly(2, 100, |number| [ERROR, OK][number].at(endpoint(number)));
            if traffic.wait(80).verdict(&shop) != "✓" {
                prolonged.push((endpoints, second));
            }
        }
    }
    assert_eq!(prolonged, []);
}

#[test]
fn a_stray_error_does_not_revive_an_outage_that_ended_within_a_minute_of_the_history() {
    let shop = shop();
    let mut revived = Vec::new();
    let cases = [
        (0.4, 210, 1),
        (0.1, 210, 1),
        (0.4, 60, 90),
        (2.0, 140, 1),
        (0.1, 100, 50),
        (0.05, 200, 20),
    ];
    for seed in 0..80 {
        for (rate, before_error, after_error) in cases {
            let mut traffic = Recording::new(seed);
            let endpoint = |dice: &mut Dice| CART[usize::from(dice.fraction() < 0.5)];
            traffic
                .send(600, rate, |dice| OK.at(endpoint(dice)))
                .send(450, rate, |dice| REFUSED.at(endpoint(dice)))
                .send(before_error, rate, |dice| OK.at(endpoint(dice)))
                .send_evenly(1, 1, |_| ERROR)
                .send(after_error, rate, |dice| OK.at(endpoint(dice)));
            let verdict = traffic.verdict(&shop);
            if verdict != "✓" {
                revived.push((seed, rate, before_error, verdict));
            }
        }
    }
    assert_eq!(revived, []);
}

#[test]
fn three_failures_soon_after_an_outage_of_a_quiet_rule_are_a_second_outage() {
    let shop = shop();
    for seed in 0..8 {
        let mut traffic = after_a_long_outage(seed, 18, 90);
        traffic
            .send_evenly(3, 5_000, |_| REFUSED)
            .send_evenly(5, 10_000, |_| OK);
        traffic.expect(&shop, "‼ EGX-5105", &["come and go"]);
    }
}

#[test]
fn a_quiet_canary_that_stays_down_after_an_outage_keeps_its_warning() {
    let shop = shop();
    let endpoint = |number: usize| if number % 700 == 699 { CANARY } else { CART[0] };
    let mut traffic = healthy();
    traffic
        .send_evenly(4_200, 100, |number| REFUSED.at(endpoint(number)))
        .send_evenly(1_500, 100, |number| match endpoint(number) {
            CANARY => REFUSED.at(CANARY),
            _ => OK,
        });
    assert_eq!(traffic.verdict(&shop), "‼ EGX-5105");
}

#[test]
fn a_quiet_canary_that_answered_minutes_before_the_end_of_an_outage_keeps_its_warning() {
    let mut traffic = healthy();
    traffic
        .send_evenly(3_900, 100, |number| match number {
            2_499 => OK.at(CANARY),
            _ if number % 700 == 699 => REFUSED.at(CANARY),
            _ => REFUSED,
        })
        .send_evenly(4_500, 100, |number| {
            if number % 2_000 == 1_999 {
                REFUSED.at(CANARY)
            } else {
                OK
            }
        });
    assert_eq!(traffic.verdict(&shop()), "‼ EGX-5105");
}

#[test]
fn a_quiet_canary_that_answered_just_before_a_short_outage_keeps_its_warning() {
    let mut traffic = Recording::new(0);
    traffic
        .send_evenly(14, 4_000, |_| OK)
        .send_evenly(1, 3_000, |_| ERROR)
        .send_evenly(1, 3_000, |_| OK.at(CANARY))
        .send_evenly(
            40,
            1_000,
            |number| if number % 8 == 7 { REFUSED.at(CANARY) } else { REFUSED },
        )
        .send_evenly(143, 1_000, |number| if number == 97 { REFUSED.at(CANARY) } else { OK });
    assert_eq!(traffic.verdict(&shop()), "‼ EGX-5105");
}

/// 25 seconds of successes, ten a second, and then one request to the canary.
fn with_canary(traffic: &mut Recording, canary: Reply) {
    traffic.send_evenly(250, 100, |number| if number == 249 { canary.at(CANARY) } else { OK });
}

#[test]
fn a_quiet_canary_that_failed_before_an_outage_keeps_its_warning_after_one_success() {
    let mut traffic = healthy();
    for canary in [OK, ERROR, ERROR].repeat(7) {
        with_canary(&mut traffic, canary);
    }
    traffic.send_evenly(300, 100, |_| REFUSED);
    for canary in [OK, ERROR, ERROR, OK] {
        with_canary(&mut traffic, canary);
    }
    assert_eq!(traffic.verdict(&shop()), "‼ EGX-5108");
}

#[test]
fn a_quiet_canary_that_answers_once_and_fails_again_keeps_its_warning() {
    let mut traffic = healthy();
    for canary in [[ERROR; 16].as_slice(), &[OK]].concat() {
        with_canary(&mut traffic, canary);
    }
    traffic.send_evenly(600, 100, |_| OK);
    with_canary(&mut traffic, ERROR);
    traffic.send_evenly(400, 100, |_| OK);
    assert_eq!(traffic.verdict(&shop()), "‼ EGX-5108");
}

#[test]
fn a_series_of_outages_warns_until_the_successes_outlast_its_pauses() {
    let shop = shop();
    for seed in 0..5 {
        let mut traffic = Recording::new(seed);
        for pause in [110, 110, 40] {
            traffic
                .send_evenly(40, 100, |_| REFUSED)
                .send_evenly(pause, 100, |_| OK);
        }
        traffic.expect(&shop, "‼ EGX-5105", &["come and go"]);
        assert_eq!(traffic.send_evenly(450, 100, |_| OK).verdict(&shop), "✓", "{seed}");
    }
}

#[test]
fn outages_whose_last_one_is_no_longer_recent_still_warn() {
    let mut traffic = healthy();
    for pause in [600, 400] {
        traffic
            .send_evenly(50, 100, |_| REFUSED)
            .send_evenly(pause, 100, |_| OK);
    }
    traffic.expect(&shop(), "‼ EGX-5105", &["earlier requests got 503"]);
}

#[test]
fn a_canary_that_fails_one_request_in_eight_is_named_until_it_is_removed() {
    let mut shop = shop();
    let mut traffic = Recording::new(0);
    traffic.send_evenly(600, 50, |number| match number % 80 {
        0 => ERROR.at(CANARY),
        rest if rest % 10 == 0 => OK.at(CANARY),
        _ => OK,
    });
    let finding = traffic.expect(&shop, "‼ EGX-5108", &["backendRefs[1]"]);
    assert_eq!(finding.object.name, "canary");
    let gateway = traffic_layer(traffic.evidence(), &shop, "gateway", "infra/edge");
    assert!(
        gateway.findings[0]
            .cause
            .ends_with("the gateway works (HTTPRoute shop/checkout)"),
        "{gateway:?}"
    );

    write_route(&mut shop, "{name: cart, port: 80}");
    assert_eq!(traffic.edit().verdict(&shop), "✓");
}

#[test]
fn an_endpoint_that_hides_in_the_background_of_its_rule_warns() {
    let mut traffic = Recording::new(0);
    traffic.send_evenly(3_000, 10, |number| match number % 300 {
        299 => ERROR.at(CART[1]),
        rest if rest % 30 == 0 => OK.at(CART[1]),
        _ => OK,
    });
    traffic.expect(&shop(), "‼ EGX-5108", &["500"]);
}

#[test]
fn one_failing_path_with_a_small_share_warns() {
    let mut traffic = healthy();
    traffic.send_evenly(450, 100, |number| if number % 70 == 0 { ERROR } else { OK });
    traffic.expect(&shop(), "‼ EGX-5108", &["500"]);
}

#[test]
fn recurring_bursts_of_failures_warn_and_end_without_an_edit() {
    let shop = shop();
    let mut traffic = Recording::new(0);
    for _ in 0..3 {
        traffic.send_evenly(400, 25, |_| OK).send_evenly(6, 25, |_| ERROR);
    }
    // Each pause had more successes than these.
    traffic.send_evenly(30, 40, |_| OK);
    traffic.expect(&shop, "‼ EGX-5108", &["500"]);
    assert_eq!(traffic.send_evenly(1_500, 40, |_| OK).verdict(&shop), "✓");
}

#[test]
fn one_or_two_stray_errors_are_fine() {
    let shop = shop();
    let mut traffic = Recording::new(0);
    for _ in 0..2 {
        traffic.send_evenly(20, 1_000, |_| OK).send_evenly(1, 1_000, |_| ERROR);
        assert_eq!(traffic.verdict(&shop), "✓");
    }
}

#[test]
fn a_quarter_of_failures_is_one_steady_warning_through_a_rollout() {
    let shop = shop();
    let endpoints = EventDetail::Endpoints { added: 1, removed: 1 };
    let mut flickers = Vec::new();
    for seed in 0..5 {
        let mut traffic = Recording::new(seed);
        traffic
            .send(30, 10.0, |_| OK)
            .send(5, 10.0, |dice| dice.sometimes(25.0, ERROR));
        for second in 0..60 {
            if second % 3 == 0 {
                traffic.change("Service", "cart", endpoints.clone());
            }
            let verdict = traffic.send(1, 10.0, |dice| dice.sometimes(25.0, ERROR)).verdict(&shop);
            if verdict != "‼ EGX-5108" {
                flickers.push((seed, second, verdict));
            }
        }
    }
    assert!(flickers.is_empty(), "{flickers:?}");
}

#[test]
fn an_outage_is_a_warning_after_an_edit_until_a_request_shows_its_effect() {
    let shop = shop();
    for (next, verdict) in [(OK, "✓"), (ERROR, "✗ EGX-5108")] {
        let mut traffic = Recording::new(0);
        traffic.send_evenly(20, 40, |_| ERROR).edit();
        traffic.expect(&shop, "‼ EGX-5125", &["500"]);
        assert_eq!(traffic.send_evenly(1, 500, |_| next).verdict(&shop), verdict);
    }
}

#[test]
fn the_failures_of_a_removed_endpoint_end_at_once() {
    let shop = shop();
    let mut traffic = Recording::new(0);
    traffic.send_evenly(90, 300, |number| {
        if number % 3 == 2 {
            REFUSED.at("10.0.0.9:8080")
        } else {
            OK
        }
    });
    traffic.change("Service", "cart", EventDetail::Endpoints { added: 0, removed: 1 });
    assert_eq!(traffic.send_evenly(3, 300, |_| OK).verdict(&shop), "✓");
}

#[test]
fn without_a_history_the_recent_requests_give_the_verdict() {
    let shop = shop();
    for (one_in, verdict) in [(1, "✗ EGX-5108"), (10, "‼ EGX-5108"), (200, "✓")] {
        let mut traffic = Recording::new(0);
        traffic.send_evenly(200, 100, |number| if (number + 1) % one_in == 0 { ERROR } else { OK });
        let mut live = traffic.evidence();
        live.history = None;
        assert_eq!(verdict_of(&problems_in(&live, &shop)), verdict);
    }
}
