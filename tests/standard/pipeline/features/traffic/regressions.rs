//! Is the traffic worse than before?

use gateway_evidence::cause::Cause;
use gateway_evidence::history::{EventDetail, TimeSpent};

use super::recording::{
    CANARY, CART, NOT_FOUND, OK, REFUSED, Recording, Reply, problems_in, shop, traffic_layer, verdict_of,
};

/// `seconds` of five successes a second.
fn healthy(seconds: usize) -> Recording {
    let mut traffic = Recording::new(0);
    traffic.send_evenly(5 * seconds, 200, |_| OK);
    traffic
}

/// `reply` for one request in `period`, and else a success.
fn one_in(period: usize, reply: Reply) -> impl Fn(usize) -> Reply {
    move |number| if number % period == period - 1 { reply } else { OK }
}

#[test]
fn a_risen_share_of_404_warns_with_its_onset_and_ends_with_the_recovery() {
    let shop = shop();
    let mut traffic = healthy(30);
    traffic.change("Service", "cart", EventDetail::Endpoints { added: 3, removed: 0 });
    traffic.send_evenly(75, 200, one_in(2, NOT_FOUND));
    let finding = traffic.expect(&shop, "‼ EGX-5132", &["Service shop/cart", "404", "up from none"]);
    assert!(finding.since.is_some());
    assert!(
        finding
            .evidence
            .iter()
            .any(|fact| fact.text.contains("3 new endpoints")),
        "{finding:#?}"
    );
    assert_eq!(traffic.send_evenly(25, 200, |_| OK).verdict(&shop), "✓");
}

#[test]
fn a_fault_that_lasts_far_longer_than_the_healthy_past_keeps_its_warning() {
    let shop = shop();
    for (reply, verdict) in [(NOT_FOUND, "‼ EGX-5132"), (OK.after(900), "‼ EGX-5131")] {
        let mut traffic = healthy(120);
        for minute in 0..20 {
            traffic.send_evenly(120, 500, one_in(2, reply));
            assert_eq!(traffic.verdict(&shop), verdict, "after {minute} minutes");
        }
    }
}

#[test]
fn cancellations_warn_if_they_rose_and_not_if_long_polls_always_had_them() {
    let shop = shop();
    let cancelled = OK.ending(Cause::Cancelled, 0);
    let problems = healthy(30).send_evenly(100, 200, one_in(2, cancelled)).problems(&shop);
    assert!(problems[0].cause.contains("up from none"), "{problems:#?}");

    let mut polls = Recording::new(0);
    for _ in 0..8 {
        polls.send_evenly(40, 300, |number| {
            one_in(8, OK.ending(Cause::ClientGaveUp, 0))(number).after(1_200)
        });
        assert_eq!(polls.verdict(&shop), "✓");
    }
}

#[test]
fn a_large_share_of_429_warns_without_a_past_and_not_as_a_steady_pattern() {
    let shop = shop();
    let limited = OK.ending(Cause::RateLimited, 429).at("");
    let mut traffic = Recording::new(0);
    let problems = traffic.send_evenly(150, 200, one_in(2, limited)).problems(&shop);
    assert!(problems[0].cause.contains("got 429"), "{problems:#?}");
    assert_eq!(traffic.send_evenly(450, 200, one_in(2, limited)).verdict(&shop), "✓");
}

#[test]
fn a_backend_that_refuses_uploads_warns_without_a_past() {
    let mut traffic = Recording::new(0);
    traffic.send_evenly(90, 200, one_in(8, OK.ending(Cause::ClientError, 413)));
    traffic.expect(&shop(), "‼ EGX-5117", &["413"]);
}

#[test]
fn a_steady_share_of_redirects_is_fine_and_only_redirects_warn() {
    let shop = shop();
    let redirect = OK.ending(Cause::Redirect, 302);
    assert_eq!(
        Recording::new(0)
            .send_evenly(100, 200, one_in(2, redirect))
            .verdict(&shop),
        "✓"
    );
    Recording::new(0)
        .send_evenly(100, 200, |_| redirect)
        .expect(&shop, "‼ EGX-5123", &["302"]);
}

#[test]
fn a_scanner_that_arrives_beside_the_usual_clients_is_fine() {
    let scanner = Reply { client: 9, ..NOT_FOUND };
    assert_eq!(
        healthy(60).send_evenly(300, 100, one_in(2, scanner)).verdict(&shop()),
        "✓"
    );
}

#[test]
fn a_small_share_that_matches_no_route_after_a_deletion_names_the_route() {
    let mut shop = shop();
    let mut traffic = healthy(30);
    shop.remove("route.yaml");
    traffic.change("HTTPRoute", "checkout", EventDetail::Deleted);
    traffic.send_evenly(300, 50, one_in(40, OK.ending(Cause::NoRoute, 404)));
    let layer = traffic_layer(traffic.evidence(), &shop, "gateway", "infra/edge");
    let finding = layer.findings.iter().find(|finding| finding.code == "EGX-5122");
    assert!(
        finding.is_some_and(|finding| finding.cause.contains("deletion of HTTPRoute shop/checkout")),
        "{layer:#?}"
    );
}

#[test]
fn a_slow_backend_is_named_with_both_medians_until_it_recovers() {
    let shop = shop();
    let mut traffic = healthy(30);
    traffic.send_evenly(150, 200, |_| OK.after(1_200));
    let words = ["the median rose from 5 ms to 1.1 s, all of it in Service shop/cart"];
    assert!(traffic.expect(&shop, "‼ EGX-5131", &words).since.is_some());
    assert_eq!(traffic.send_evenly(30, 200, |_| OK).verdict(&shop), "✓");
}

#[test]
fn time_in_filters_or_in_the_queue_is_not_blamed_on_the_backend() {
    let shop = shop();
    let in_filters = TimeSpent {
        filters: 800,
        ..OK.time
    };
    let in_queue = TimeSpent { queue: 800, ..OK.time };
    for (time, words) in [(in_filters, "in the filters"), (in_queue, "waiting for a connection")] {
        let finding = healthy(30)
            .send_evenly(100, 200, |_| Reply { time, ..OK })
            .expect(&shop, "‼ EGX-5131", &[words]);
        assert_eq!(finding.object.kind, "HTTPRoute");
    }
}

#[test]
fn one_slow_endpoint_is_named_even_without_a_past() {
    let mut traffic = Recording::new(0);
    traffic.send_evenly(120, 200, |number| {
        OK.at(CART[number % 3]).after([5, 1_200, 5][number % 3])
    });
    let finding = traffic.expect(&shop(), "‼ EGX-5131", &[CART[1]]);
    assert!(!finding.cause.contains(CART[0]), "{finding:#?}");
}

#[test]
fn a_new_slow_canary_is_compared_with_the_past_of_its_rule() {
    let mut traffic = healthy(60);
    traffic.send_evenly(150, 200, one_in(10, OK.at(CANARY).after(400)));
    traffic.expect(&shop(), "‼ EGX-5131", &["median", "Service shop/canary"]);
}

#[test]
fn a_growing_tail_and_a_gradual_slowdown_warn() {
    let shop = shop();
    healthy(120)
        .send_evenly(300, 200, one_in(25, OK.after(1_200)))
        .expect(&shop, "‼ EGX-5131", &["99th percentile"]);
    healthy(30)
        .send_evenly(300, 200, |number| OK.after(2 * number as u64))
        .expect(&shop, "‼ EGX-5131", &["median"]);
}

#[test]
fn normal_latency_after_an_outage_of_fast_errors_is_no_slowdown() {
    let shop = shop();
    for error in [REFUSED, NOT_FOUND] {
        let mut traffic = Recording::new(0);
        traffic
            .send_evenly(300, 200, |_| error)
            .send_evenly(100, 200, |_| OK.after(400));
        assert_eq!(traffic.verdict(&shop), "✓");
    }
}

#[test]
fn many_requests_near_the_timeout_warn_if_some_exceed_it() {
    let shop = shop();
    let near = one_in(6, OK.after(1_800));
    assert_eq!(Recording::new(0).send_evenly(400, 70, &near).verdict(&shop), "✓");
    let timeout = OK.ending(Cause::RouteTimeout, 504).after(2_000);
    let mut traffic = Recording::new(0);
    traffic.send_evenly(400, 70, |number| if number == 200 { timeout } else { near(number) });
    traffic.expect(&shop, "‼ EGX-5134", &["timeout of 2.0 s"]);
}

#[test]
fn long_and_dense_traffic_that_stops_or_drops_by_nine_tenths_warns_until_it_returns() {
    let shop = shop();
    let mut traffic = healthy(1_000);
    assert_eq!(traffic.wait(40).verdict(&shop), "✓");
    traffic
        .wait(30)
        .expect(&shop, "‼ EGX-5133", &["for 70 s", "5 a second"]);
    assert_eq!(traffic.send_evenly(25, 200, |_| OK).verdict(&shop), "✓");

    healthy(1_000)
        .send_evenly(40, 2_000, |_| OK)
        .expect(&shop, "‼ EGX-5133", &["fell from 5 a second"]);
}

#[test]
fn silence_before_a_replica_left_is_no_stop_and_silence_since_then_is() {
    let shop = shop();
    let problems = |complete_seconds: u64| {
        let mut live = healthy(1_000).wait(100).evidence();
        let history = live.history.as_mut().unwrap();
        history.since = history.now - complete_seconds * 1000;
        problems_in(&live, &shop)
    };
    assert_eq!(verdict_of(&problems(10)), "✓");
    let stopped = problems(70);
    assert_eq!(verdict_of(&stopped), "‼ EGX-5133");
    assert!(stopped[0].cause.contains("for 70 s"), "{stopped:#?}");
}

#[test]
fn silence_after_a_short_burst_is_a_note_with_the_last_request_and_the_rate() {
    let shop = shop();
    let layer = traffic_layer(healthy(20).wait(40).evidence(), &shop, "httproute", "shop/checkout");
    assert!(layer.findings.is_empty(), "{layer:#?}");
    let note = "no recent requests: the last was 40 s ago, after 5 a second; the history goes back 60 s";
    assert!(layer.summary.ends_with(note), "{layer:#?}");
}

#[test]
fn stray_outcomes_do_not_revive_a_rise_that_has_ended_but_its_return_does() {
    let shop = shop();
    for (reply, verdict) in [(NOT_FOUND, "‼ EGX-5132"), (OK.after(900), "‼ EGX-5131")] {
        let mut traffic = Recording::new(0);
        traffic.send_evenly(1_500, 600, one_in(70, reply));
        assert_ne!(traffic.edit().send_evenly(160, 600, |_| reply).verdict(&shop), "✓");
        traffic.edit().send_evenly(600, 1_000, one_in(70, reply));

        for number in 0..3 {
            traffic.send_evenly(6, 1_000, one_in(6, reply));
            assert_eq!(traffic.verdict(&shop), "✓", "after {number} strays");
        }
        traffic.send_evenly(30, 1_000, |number| if number % 4 == 0 { OK } else { reply });
        assert_eq!(traffic.verdict(&shop), verdict);
    }
}

#[test]
fn one_page_load_after_one_or_two_outages_revives_no_rise() {
    let shop = shop();
    for outages in [1, 2] {
        let mut traffic = Recording::new(0);
        traffic.send_evenly(900, 1_000, |_| OK);
        for _ in 0..outages {
            traffic
                .send_evenly(60, 1_000, |_| NOT_FOUND)
                .send_evenly(400, 1_000, |_| OK);
        }
        traffic.send_evenly(3, 100, |_| NOT_FOUND);
        for second in 0..30 {
            let verdict = traffic.send_evenly(1, 1_000, |_| OK).verdict(&shop);
            assert_eq!(verdict, "✓", "{second} s after the page load, with {outages} outages");
        }
    }
}

#[test]
fn outage_that_becomes_a_partial_fault_keeps_its_warning() {
    let shop = shop();
    let mut traffic = Recording::new(0);
    traffic
        .send_evenly(900, 1_000, one_in(20, NOT_FOUND))
        .send_evenly(120, 1_000, |_| NOT_FOUND)
        .send_evenly(44, 1_000, one_in(4, NOT_FOUND));
    for step in 0..15 {
        let verdict = traffic.send_evenly(4, 1_000, one_in(4, NOT_FOUND)).verdict(&shop);
        assert_eq!(verdict, "‼ EGX-5132", "in step {step}");
    }
}

#[test]
fn few_quiet_seconds_revive_no_drop_after_the_traffic_has_returned() {
    let shop = shop();
    let mut traffic = Recording::new(0);
    traffic
        .send_evenly(1_500, 800, |_| OK)
        .wait(600)
        .send_evenly(40, 800, |_| OK);
    assert_eq!(traffic.verdict(&shop), "✓");
    for request in 0..5 {
        let verdict = traffic.send_evenly(1, 3_000, |_| OK).verdict(&shop);
        assert_eq!(verdict, "✓", "after {request} requests");
    }
}
