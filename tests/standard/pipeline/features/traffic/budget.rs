//! What visits, batch jobs, scanners and stray errors do to the verdict, alone and among many Routes.

use gateway_evidence::cause::Cause;
use gateway_evidence::requests::RuleId;
use gateway_pipeline_tests::manifests::{http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

use super::recording::{ERROR, NOT_FOUND, OK, REFUSED, RULE, Recording, problems_in, shop, verdict_of, write_route};

fn shop_among_many_routes() -> Pipeline {
    let mut shop = shop();
    let routes: Vec<String> = (0..50)
        .map(|number| {
            http_route(
                &format!("other-{number}"),
                &format!("  hostnames: [r{number}.example.com]"),
            )
        })
        .collect();
    shop.write("others.yaml", &routes.iter().map(String::as_str).collect::<Vec<_>>());
    shop
}

/// Ten minutes with a visit in each.
fn visited() -> Recording {
    let mut traffic = Recording::new(0);
    for _ in 0..10 {
        traffic.send_evenly(5, 100, |_| OK).wait(59);
    }
    traffic
}

#[test]
fn silence_after_visits_a_batch_or_a_long_job_never_warns() {
    let shop = shop();
    let mut batch = Recording::new(0);
    batch.send_evenly(300, 200, |_| OK);
    let mut long_job = Recording::new(0);
    long_job.wait(1_200).send_evenly(1_200, 1_000, |_| OK);
    for mut traffic in [visited(), batch, long_job] {
        for minute in 0..20 {
            assert_eq!(traffic.wait(60).verdict(&shop), "✓", "after {minute} minutes");
        }
    }
}

#[test]
fn slow_batch_job_on_a_quiet_route_warns_only_if_the_visitors_stay_slow() {
    let shop = shop_among_many_routes();
    let usual = [OK.after(40), OK.after(120), OK.after(240)];
    let slow = OK.after(1_000);
    let with_job = || {
        let mut traffic = Recording::new(0);
        traffic
            .send_evenly(120, 20_000, |number| usual[number % 3])
            .send_evenly(250, 200, |_| slow);
        traffic
    };

    let mut traffic = with_job();
    for number in 0..30 {
        traffic.wait(30).send_evenly(1, 100, |_| usual[number % 3]);
        assert_eq!(traffic.verdict(&shop), "✓", "after {number} visitors");
    }
    assert_ne!(with_job().send_evenly(30, 20_000, |_| slow).verdict(&shop), "✓");
}

#[test]
fn route_with_only_a_batch_job_warns_if_the_job_stays_slow() {
    let mut traffic = Recording::new(0);
    for milliseconds in [40, 40, 1_000] {
        traffic.send_evenly(250, 200, |_| OK.after(milliseconds)).wait(850);
    }
    traffic.send_evenly(250, 200, |_| OK.after(1_000));
    assert_ne!(traffic.verdict(&shop_among_many_routes()), "✓");
}

#[test]
fn stray_error_of_a_quiet_route_changes_no_verdict() {
    let mut traffic = visited();
    assert_eq!(traffic.send_evenly(1, 100, |_| ERROR).verdict(&shop()), "✓");
    assert_eq!(traffic.wait(300).verdict(&shop()), "✓");
}

#[test]
fn quiet_route_that_fails_every_request_stays_failing_until_a_success() {
    let shop = shop_among_many_routes();
    let mut traffic = visited();
    traffic.send_evenly(2, 120_000, |_| REFUSED);
    for _ in 0..5 {
        traffic
            .send_evenly(1, 100, |_| REFUSED)
            .expect(&shop, "✗ EGX-5105", &[]);
        traffic
            .wait(400)
            .expect(&shop, "✗ EGX-5105", &["none has succeeded since"]);
    }

    let mut after_restart = traffic.evidence();
    after_restart.requests.as_mut().unwrap().clear();
    assert_eq!(verdict_of(&problems_in(&after_restart, &shop)), "✗ EGX-5105");
    assert_eq!(traffic.send_evenly(1, 100, |_| OK).verdict(&shop), "✓");
}

#[test]
fn scan_of_one_among_many_routes_warns_only_after_a_change_of_that_route() {
    let shop = shop_among_many_routes();
    let mut traffic = visited();
    assert_eq!(traffic.edit().send_evenly(300, 200, |_| NOT_FOUND).verdict(&shop), "✓");

    let mut live = traffic.evidence();
    live.history.as_mut().unwrap().events[0].routes = Some(vec![RuleId::route(RULE).unwrap()]);
    assert_eq!(verdict_of(&problems_in(&live, &shop)), "‼ EGX-5123");
}

#[test]
fn errors_among_many_routes_warn_if_they_displace_successes_or_last() {
    let shop = shop_among_many_routes();
    for (one_in, requests) in [(2, 300), (10, 2_000)] {
        let mut traffic = Recording::new(0);
        traffic
            .send_evenly(3_000, 200, |_| OK)
            .send_evenly(
                requests,
                200,
                |number| if (number + 1) % one_in == 0 { NOT_FOUND } else { OK },
            );
        traffic.expect(&shop, "‼ EGX-5132", &["404"]);
    }
}

#[test]
fn steady_refusals_of_a_route_that_is_older_than_the_history_are_no_warning() {
    let mut shop = shop();
    let limited = OK.ending(Cause::RateLimited, 429).at("");
    let mut traffic = Recording::new(0);
    traffic.send_evenly(150, 200, |number| if number % 2 == 1 { limited } else { OK });
    assert_ne!(traffic.verdict(&shop), "✓");

    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    shop.write(
        "route.yaml",
        &[&route.replacen(
            "metadata: {",
            "metadata: {creationTimestamp: '2020-01-01T00:00:00Z', ",
            1,
        )],
    );
    assert_eq!(traffic.verdict(&shop), "✓");
}

#[test]
fn cause_of_one_kind_of_failure_counts_the_others_too() {
    let mut traffic = Recording::new(0);
    traffic.send_evenly(100, 100, |number| [OK, OK, ERROR, REFUSED][number % 4]);
    let problems = traffic.problems(&shop());
    assert!(problems[0].cause.contains("50 of 100 failed in all"), "{problems:#?}");
}

#[test]
fn requests_to_a_missing_service_or_one_without_endpoints_are_an_outage_until_the_fix() {
    for (name, status) in [("missing", 500), ("empty", 503)] {
        let mut shop = shop_among_many_routes();
        shop.write("empty.yaml", &[&service("shop", "empty", &[])]);
        write_route(&mut shop, &format!("{{name: {name}, port: 80}}"));
        let mut traffic = visited();
        traffic
            .send_evenly(4, 6_000, |_| OK.ending(Cause::DirectResponse, status).at(""))
            .wait(200);
        traffic.expect(&shop, "✗ EGX-5119", &[name]);

        write_route(&mut shop, "{name: cart, port: 80}");
        assert_eq!(traffic.verdict(&shop), "✓");
    }
}

#[test]
fn quiet_rule_that_turns_away_every_visit_warns_between_the_visits_too() {
    let shop = shop_among_many_routes();
    let mut traffic = visited();
    for minute in 0..12 {
        let verdict = traffic.send_evenly(2, 100, |_| NOT_FOUND).wait(60).verdict(&shop);
        assert!(minute < 6 || verdict == "‼ EGX-5123", "{minute}: {verdict}");
    }
    assert_eq!(traffic.send_evenly(1, 100, |_| OK).verdict(&shop), "✓");
}

#[test]
fn backend_that_is_slow_for_all_of_more_requests_warns_after_five_minutes() {
    let mut traffic = Recording::new(0);
    traffic
        .send_evenly(600, 500, |_| OK)
        .send_evenly(2_000, 166, |_| OK.after(1_200));
    traffic.expect(&shop_among_many_routes(), "‼ EGX-5131", &["median"]);
}
