//! Data that a released type holds in a packed form has one reader. `shared/README.md` lists these types.

use crate::conventions::{code_lines, product_folders, sources};

/// Each packed form as code spells it, the method that reads it, and the files that may name it.
const PACKED_FORMS: [(&str, &str, &[&str]); 4] = [
    (
        "ProxyRestarted",
        "EventDetail::kind",
        &["evidence/src/history/events.rs", "evidence/src/aliases.rs"],
    ),
    (
        ".tls_annotation",
        "ProxyServicePort::annotation",
        &["evidence/src/service/mod.rs"],
    ),
    (".protects_loopback", "Config::mode", &["api/src/config.rs"]),
    (
        ".proxy_profile",
        "profile",
        &[
            "api/src/config.rs",
            "api/src/envoy_gateway/mod.rs",
            "install/src/values.rs",
            // There it is the flag, whose type has all profiles.
            "plugin/src/installation/settings.rs",
        ],
    ),
];

#[test]
fn packed_form_is_named_only_by_the_files_that_pack_and_unpack_it() {
    let mut files: Vec<_> = product_folders().into_iter().flat_map(sources).collect();
    files.retain(|(path, _)| !path.ends_with("tests.rs"));

    let mut broken = Vec::new();
    for (form, method, owners) in PACKED_FORMS {
        for (path, text) in &files {
            let is_owner = owners.iter().any(|owner| path.ends_with(owner));
            let names_form = code_lines(text).any(|line| line.contains(form));
            if names_form && !is_owner {
                broken.push(format!(
                    "{}: call `{method}` instead of reading `{form}`",
                    path.display()
                ));
            } else if is_owner && !names_form {
                broken.push(format!("{}: no longer has `{form}`: update this test", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
