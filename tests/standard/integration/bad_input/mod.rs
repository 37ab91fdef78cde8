//! Invalid input: the plugin reports the error and its location, exits with 65, and never panics.

mod hostile_text;
mod limits;

use gateway_plugin_input::exit::Exit;
use gateway_tests::manifests::{GATEWAY, http_route, service};

use crate::plugin::run_plugin;

/// The exit code and output of the plugin.
struct PluginOutput {
    exit: Exit,
    out: String,
    err: String,
}

/// Runs `command` on a file with this content. The output has `FILE` in place of the file's name.
fn run(command: &[&str], content: &[u8]) -> PluginOutput {
    let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    std::fs::write(file.path(), content).unwrap();
    let name = file.path().display().to_string();
    let (exit, out, err) = run_plugin(&[command, &["-f", name.as_str()]].concat(), std::io::empty());
    PluginOutput {
        exit,
        out: out.replace(&name, "FILE"),
        err: err.replace(&name, "FILE"),
    }
}

fn translate(content: &[u8]) -> PluginOutput {
    run(&["translate", "--to", "ir"], content)
}

/// Asserts that the input was rejected with an error that contains `place`.
#[track_caller]
fn assert_bad_input(output: &PluginOutput, place: &str) {
    assert_eq!(output.exit, Exit::BadInput, "{}", output.err);
    assert!(output.err.starts_with("error: "), "{}", output.err);
    assert!(output.err.contains(place), "no `{place}` in: {}", output.err);
}

/// A valid Gateway, Service and HTTPRoute.
fn valid_manifests() -> String {
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    format!(
        "{GATEWAY}\n---\n{}\n---\n{route}",
        service("shop", "cart", &[("10.0.0.1", 8080)])
    )
}

#[test]
fn invalid_yaml_is_rejected_with_its_line() {
    let output = translate(b"apiVersion: v1\nkind: Service\n  metadata: {name: a\n");
    assert_bad_input(&output, "FILE:3");
    assert_eq!(output.out, "");
}

#[test]
fn empty_or_comment_only_file_is_rejected() {
    for content in [&b""[..], b"\n\n", b"# nothing\n---\n---\n"] {
        assert_bad_input(&translate(content), "FILE");
    }
}

#[test]
fn binary_file_is_rejected_as_binary() {
    let mut elf = b"\x7fELF\x02\x01\x01\n".to_vec();
    elf.extend([0; 64]);
    let output = translate(&elf);
    assert_bad_input(&output, "FILE:2");
    assert!(output.err.contains("binary"), "{}", output.err);
    assert_bad_input(&translate(b"kind: \xff\xfe\n"), "FILE:1");
}

#[test]
fn yaml_that_is_not_a_kubernetes_object_is_rejected() {
    for content in [
        "just words\n",
        "- 1\n- 2\n",
        "42\n",
        "name: x\n",
        "apiVersion: v1\n",
        "kind: Gateway\n",
    ] {
        assert_bad_input(&translate(content.as_bytes()), "FILE:1");
    }
}

#[test]
fn file_with_only_an_unknown_kind_is_rejected() {
    let output = translate(b"apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: a}\n");
    assert_bad_input(&output, "FILE:1");
    assert!(output.err.contains("Widget"), "{}", output.err);
}

#[test]
fn an_unknown_kind_among_others_is_skipped() {
    let widget = "\n---\napiVersion: example.com/v1\nkind: Widget\nmetadata: {name: a}\n";
    let output = translate((valid_manifests() + widget).as_bytes());
    assert_eq!(output.exit, Exit::Success, "{}", output.err);
    assert!(!output.err.contains("Widget"), "{}", output.err);
    assert!(output.out.contains("httproute/shop/checkout/rule/0"), "{}", output.out);
}

#[test]
fn type_error_has_line_and_path_and_other_objects_are_translated() {
    let good = valid_manifests();
    let line = good.lines().count() + 8;
    let broken = http_route("broken", "  rules: [{backendRefs: [{name: cart, port: eighty}]}]");
    let output = translate(format!("{good}\n---{broken}").as_bytes());
    assert_bad_input(&output, &format!("FILE:{line}"));
    assert!(
        output.err.contains("spec.rules[0].backendRefs[0].port"),
        "{}",
        output.err
    );
    assert!(output.out.contains("httproute/shop/checkout/rule/0"), "{}", output.out);
}

#[test]
fn an_unknown_field_is_a_warning_with_its_line_and_path() {
    let output = translate(
        valid_manifests()
            .replace("  gatewayClassName: eg", "  gatewayClasName: x\n  gatewayClassName: eg")
            .as_bytes(),
    );
    assert_eq!(output.exit, Exit::Success, "{}", output.err);
    assert!(
        output.err.contains("FILE:11") && output.err.contains("spec.gatewayClasName"),
        "{}",
        output.err
    );
}

#[test]
fn ten_thousand_valid_and_broken_documents_are_all_read() {
    let mut many = valid_manifests();
    for number in 0..5_000 {
        many.push_str("\n---");
        many.push_str(&http_route(
            &format!("route-{number}"),
            "  rules: [{backendRefs: [{name: cart, port: 80}]}]",
        ));
        many.push_str("\n---\nkind: [\n");
    }
    let output = translate(many.as_bytes());
    assert_bad_input(&output, "FILE:");
    assert!(
        output.out.contains("httproute/shop/route-4999/rule/0"),
        "the last good document is used"
    );
}

#[test]
fn deep_nesting_and_alias_bombs_are_rejected() {
    assert_bad_input(&translate("[".repeat(100_000).as_bytes()), "FILE:");
    let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..12 {
        let before = format!("*a{}, ", level - 1).repeat(10);
        bomb.push_str(&format!("a{level}: &a{level} [{before}]\n"));
    }
    assert_bad_input(&translate(bomb.as_bytes()), "FILE:");
}

#[test]
fn missing_file_is_reported_with_its_path() {
    let (exit, _, err) = run_plugin(&["translate", "-f", "/nowhere/at-all.yaml"], std::io::empty());
    assert_eq!(exit, Exit::BadInput, "{err}");
    assert!(err.starts_with("error: /nowhere/at-all.yaml"), "{err}");
}

#[test]
fn explain_and_status_reject_invalid_binary_and_empty_files() {
    for command in [&["explain", "httproute/checkout", "-n", "shop"][..], &["status"]] {
        assert_bad_input(&run(command, b"kind: [\n"), "FILE:");
        assert_bad_input(&run(command, &[0; 16]), "FILE:1");
        assert_bad_input(&run(command, b""), "FILE");
    }
}
