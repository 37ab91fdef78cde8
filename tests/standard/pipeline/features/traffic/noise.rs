//! Seeded simulations: how often noisy healthy traffic gets a warning, and how often a steady fault doesn't.

use gateway_evidence::cause::Cause;

use super::recording::{CART, Dice, ERROR, NOT_FOUND, OK, Recording, shop};

const SEEDS: u64 = 12;
const RATES: [f64; 3] = [2.0, 6.0, 20.0];

/// Sends 15 seconds of traffic at about the given rate. The number counts these steps.
type Step = fn(&mut Recording, f64, u64);

/// A time around `median` with a long tail.
fn heavy_tailed(dice: &mut Dice, median: f64) -> u64 {
    let fraction = dice.fraction();
    (median * (fraction / (1.0 - fraction)).powf(0.6)).min(1_400.0) as u64
}

const HEALTHY: [(&str, Step); 10] = [
    ("a cache with steady 404s", |traffic, rate, _| {
        traffic.send(15, rate, |dice| dice.sometimes(45.0, NOT_FOUND));
    }),
    ("some 401s", |traffic, rate, _| {
        traffic.send(15, rate, |dice| dice.sometimes(8.0, OK.ending(Cause::Denied, 401)));
    }),
    ("bimodal latency", |traffic, rate, _| {
        traffic.send(15, rate, |dice| dice.sometimes(48.0, OK.after(800)));
    }),
    ("a long tail at three endpoints", |traffic, rate, _| {
        traffic.send(15, rate, |dice| {
            OK.after(heavy_tailed(dice, 80.0))
                .at(CART[(3.0 * dice.fraction()) as usize])
        });
    }),
    ("a tiny background of errors", |traffic, rate, _| {
        traffic.send(15, rate, |dice| dice.sometimes(0.2, ERROR));
    }),
    ("a warm-up", |traffic, rate, step| {
        traffic.send(15, rate, |_| OK.after(900 >> (2 * step)));
    }),
    ("bursts", |traffic, rate, step| {
        traffic
            .send(3, 4.0 * rate, |_| OK)
            .send(12, (step % 2) as f64 * rate + 0.01, |_| OK);
    }),
    ("a slow job each 45 s", |traffic, rate, step| {
        let percent = if step % 3 == 0 { 60.0 } else { 0.0 };
        traffic
            .send(8, 2.0 * rate, |dice| dice.sometimes(percent, OK.after(1_000)))
            .send(7, rate, |_| OK);
    }),
    ("a scanner each 30 s", |traffic, rate, step| {
        let percent = if step % 2 == 0 { 70.0 } else { 0.0 };
        traffic
            .send(6, 3.0 * rate, |dice| dice.sometimes(percent, NOT_FOUND))
            .send(9, rate, |_| OK);
    }),
    ("a rate that swings", |traffic, rate, step| {
        traffic.send(15, rate * [1.0, 1.6, 1.0, 0.4][step as usize % 4], |_| OK);
    }),
];

const FAULTS: [(&str, Step); 6] = [
    ("a tenth fails", |traffic, rate, _| {
        traffic.send(15, rate, |dice| dice.sometimes(10.0, ERROR));
    }),
    ("half fails", |traffic, rate, _| {
        traffic.send(15, rate, |dice| dice.sometimes(50.0, ERROR));
    }),
    ("a crash each 15 s", |traffic, rate, _| {
        traffic.send(4, rate, |_| ERROR).send(11, rate, |_| OK);
    }),
    ("a third gets 404", |traffic, rate, _| {
        traffic.send(15, rate, |dice| dice.sometimes(33.0, NOT_FOUND));
    }),
    ("a fifth is slow", |traffic, rate, _| {
        traffic.send(15, rate, |dice| dice.sometimes(20.0, OK.after(1_200)));
    }),
    ("a pause each 15 s", |traffic, rate, _| {
        traffic.send(5, rate, |_| OK.after(1_200)).send(10, rate, |_| OK);
    }),
];

#[test]
fn noisy_healthy_traffic_warns_in_at_most_one_query_of_fifty() {
    let shop = shop();
    let mut too_often = Vec::new();
    for (name, send) in HEALTHY {
        let mut warnings = Vec::new();
        for seed in 0..SEEDS {
            let mut traffic = Recording::new(seed);
            for step in 0..12 {
                send(&mut traffic, RATES[seed as usize % 3], step);
                if let Some(finding) = traffic.problems(&shop).pop() {
                    warnings.push(format!("seed {seed}, step {step}: {}", finding.cause));
                }
            }
        }
        if 50 * warnings.len() as u64 > 12 * SEEDS {
            too_often.push((name, warnings));
        }
    }
    assert!(too_often.is_empty(), "{too_often:#?}");
}

#[test]
fn a_steady_fault_is_one_warning_in_nineteen_queries_of_twenty() {
    let shop = shop();
    let mut too_often = Vec::new();
    for (name, send) in FAULTS {
        let mut misses = Vec::new();
        for seed in 0..SEEDS {
            let rate = RATES[seed as usize % 3];
            let mut traffic = Recording::new(seed);
            send(traffic.send(60, rate, |_| OK), rate, 0);
            for step in 1..9 {
                send(&mut traffic, rate, step);
                let verdict = traffic.verdict(&shop);
                if !verdict.starts_with('‼') {
                    misses.push(format!("seed {seed}, step {step}: {verdict}"));
                }
            }
        }
        if 20 * misses.len() as u64 > 8 * SEEDS {
            too_often.push((name, misses));
        }
    }
    assert!(too_often.is_empty(), "{too_often:#?}");
}
