//! `docs/findings.md` says what the catalogues of findings and of mistakes say;
//! `BLESS=1 cargo test --workspace --test integration findings_page` writes it.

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
    let page = page(leading_to);
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/findings.md");
    if std::env::var_os("BLESS").is_some() {
        assert!(std::fs::write(path, &page).is_ok(), "{path} can't be written");
    }
    let written = std::fs::read_to_string(path).unwrap_or_default();
    assert!(
        written == page,
        "docs/findings.md isn't what the catalogues say; BLESS=1 writes it"
    );
}
