//! Checks that the CRD files that the binaries embed are those of the types. `make generate` writes them.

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
        gateway_bless::assert_generated(path, &format!("{crd:#}\n"));
    }
}
