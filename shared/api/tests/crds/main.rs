//! Checks that the CRD files that the binaries embed are those of the types. `BLESS=1 make crds` writes them.

mod generate;
mod kubernetes;
mod structural;

use std::path::Path;

#[test]
fn embedded_crd_files_equal_those_generated_from_the_types() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../resources/src/crds");
    for crd in generate::all_crds() {
        let path = folder
            .join(crd["spec"]["names"]["plural"].as_str().unwrap())
            .with_extension("json");
        let text = format!("{crd:#}\n");
        if std::env::var_os("BLESS").is_some() {
            std::fs::write(&path, &text).unwrap();
        }
        let current = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(
            current == text,
            "{} is out of date: run BLESS=1 make crds",
            path.display()
        );
    }
}
