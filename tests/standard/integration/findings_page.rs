//! `docs/findings.md` says what the catalogues of findings and of mistakes say. `make generate` writes it.

use gateway_findings::page::page;
use gateway_tests::certificates::TestCa;
use gateway_tests::mistakes;

#[test]
fn findings_page_matches_the_finding_and_mistake_catalogs() {
    let cases = mistakes::all(&TestCa::new());
    let leading_to = |code: &str| {
        let leads = |case: &&mistakes::MistakeCase| case.head.answer.code == code;
        cases
            .iter()
            .filter(leads)
            .map(|case| case.head.mistake.clone())
            .collect()
    };
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/findings.md");
    gateway_bless::assert_generated(path, &page(leading_to));
}
