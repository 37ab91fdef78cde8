//! Two tests for each mistake of this folder: it is made, explained and fixed in files, and with a running agent and
//! Envoy. `make mistakes MISTAKE=port` runs those with `port` in their name.
//! `MISTAKE=fixes/` runs one test for each fix that can be applied, and `MISTAKE=company/` makes mistakes in generated installations.
//!
//! `make test` runs the first live test of each finding code. The names of the others end in `::sweep`.

mod blame;
mod commands;
mod company;
mod exemptions;
mod fix_cases;
mod fix_sources;
mod fixing;
mod hiding;
mod live;
mod offline;
mod views;

use std::collections::BTreeSet;
use std::process::ExitCode;

use gateway_tests::certificates::TestCa;
use gateway_tests::mistakes::{self, MistakeCase};
use gateway_tests::rng::{seeded_names, seeds};
use libtest_mimic::{Arguments, Trial};

fn main() -> anyhow::Result<ExitCode> {
    let mut tests = vec![Trial::test(
        "every_finding_code_has_a_mistake_case_or_an_exemption",
        || Ok(exemptions::check()?),
    )];
    tests.push(Trial::test("fixes/every_call_that_makes_a_patch_has_a_case", || {
        Ok(fix_sources::check()?)
    }));
    for case in fix_cases::all() {
        tests.push(Trial::test(format!("fixes/{}::sweep", case.name), move || {
            Ok(fixing::check(&case)?)
        }));
    }
    tests.extend(mistake_tests());
    for (name, seed) in seeded_names("company/", seeds("COMPANY_SEEDS", blame::DEFAULT_SEEDS)?) {
        tests.push(Trial::test(name, move || Ok(blame::check(seed)?)));
    }
    // The tests use the same ports, so a process runs one at a time.
    let arguments = Arguments {
        test_threads: Some(1),
        ..Arguments::from_args()
    };
    Ok(libtest_mimic::run(&arguments, tests).exit_code())
}

fn mistake_tests() -> Vec<Trial> {
    let mut tests = Vec::new();
    let mut tested_codes = BTreeSet::new();
    for name in mistakes::names() {
        tests.push(mistake_test(&name, "files", |case, _| {
            offline::check(&case)?;
            hiding::check(&case)
        }));
        if let Some(code) = mistakes::live_code(&name) {
            let is_first = tested_codes.insert(code);
            let suffix = if is_first { "live" } else { "live::sweep" };
            tests.push(mistake_test(&name, suffix, live::check));
        }
    }
    tests
}

fn mistake_test(name: &str, suffix: &str, check: fn(MistakeCase, TestCa) -> Result<(), String>) -> Trial {
    let name = name.to_owned();
    Trial::test(format!("{name}::{suffix}"), move || {
        let authority = TestCa::new();
        let case = mistakes::named(&name, &authority);
        println!("{}: {}", case.head.answer.code, case.head.mistake);
        Ok(check(case, authority)?)
    })
}
