//! Text from manifests, file names and arguments controls neither a terminal, a CI system nor a shell.

use std::io::empty;
use std::path::Path;
use std::process::{Command, Stdio};

use gateway_plugin_input::exit::Exit;
use proptest::prelude::{Just, ProptestConfig, Strategy, proptest};
use serde_json::{Value, json};

use crate::plugin::run_plugin;

/// What a terminal or a CI system acts on. No output may have a line that starts with `FORGED`.
const HOSTILE: [&str; 12] = [
    "\x1b[35m",
    "\x1b]0;title\x07",
    "\nFORGED",
    "\n::error::made up",
    " ::error::wrapped ",
    "##[error]",
    "\r\t\x08",
    "\x7f",
    "\u{85}\u{9b}",
    "\u{202e}\u{2066}",
    "\u{2028}\u{ffff}",
    "<x&",
];

const FORMATS: &[&str] = &["table", "wide", "json", "yaml", "name"];
const CI_FORMATS: &[&str] = &["table", "wide", "json", "yaml", "name", "junit", "sarif"];

/// Manifests that refer to `name`. The Gateway lacks its Secret, Route `cart` its Service, and Route `grant` its grant.
fn manifests(name: &str) -> String {
    let object = |kind: &str, namespace: &str, name: &str, spec: Value| {
        let version = if kind == "Service" {
            "v1"
        } else {
            "gateway.networking.k8s.io/v1"
        };
        let metadata = if namespace.is_empty() {
            json!({"name": name})
        } else {
            json!({"name": name, "namespace": namespace})
        };
        json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec})
    };
    let all = json!({"namespaces": {"from": "All"}});
    let listeners = json!([
        {"name": "http", "protocol": "HTTP", "port": 80, "allowedRoutes": all},
        {"name": "https", "protocol": "HTTPS", "port": 443, "tls": {"certificateRefs": [{"name": name}]}},
    ]);
    let route = |route: &str, namespace: &str| {
        let rules = json!([{"backendRefs": [{"name": name, "namespace": namespace, "port": 80}]}]);
        let parents = json!([{"name": "edge", "namespace": "infra"}]);
        object(
            "HTTPRoute",
            "shop",
            route,
            json!({"parentRefs": parents, "rules": rules}),
        )
    };
    let ports = json!({"ports": [{"port": 80}]});
    let objects = [
        object(
            "GatewayClass",
            "",
            "eg",
            json!({"controllerName": "gateway.envoyproxy.io/gatewayclass-controller"}),
        ),
        object(
            "Gateway",
            "infra",
            "edge",
            json!({"gatewayClassName": "eg", "listeners": listeners}),
        ),
        route("cart", "shop"),
        route("grant", "other"),
        object("Service", "other", name, ports),
    ];
    objects.iter().map(document).collect()
}

/// `value` as a YAML document in ASCII, since a parser refuses most raw control characters.
fn document(value: &Value) -> String {
    let escape = |character: char| {
        if matches!(character, ' '..='~') {
            character.to_string()
        } else {
            format!("\\u{:04x}", u32::from(character))
        }
    };
    format!("---\n{}\n", value.to_string().chars().map(escape).collect::<String>())
}

fn write(folder: &Path, name: &str, text: &str) -> String {
    let path = folder.join(name);
    std::fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

/// Runs the plugin, checks both streams, and returns stdout.
fn run_safely(arguments: &[&str], stdin: &str) -> (Exit, String) {
    let (exit, out, err) = run_plugin(arguments, stdin.as_bytes());
    let mut text = format!("{out}\n{err}");
    if arguments.contains(&"--color=always") {
        for own in ["0", "1", "2", "31", "32", "33", "39", "38;5;1", "38;5;2", "38;5;3"] {
            text = text.replace(&format!("\x1b[{own}m"), "");
        }
    }
    for line in text.split('\n') {
        let is_raw = |character: char| character.is_control() || "\u{202e}\u{2066}\u{2028}\u{ffff}".contains(character);
        let is_forged = line.starts_with("FORGED") || line.trim_start().starts_with("::") || line.contains("##[");
        assert!(!line.contains(is_raw) && !is_forged, "{arguments:?} prints {line:?}");
    }
    (exit, out)
}

fn check_every_command(name: &str) {
    let folder = tempfile::tempdir().unwrap();
    let invalid = json!({
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "HTTPRoute",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {name: name},
    });
    let file = write(
        folder.path(),
        &format!("{name}.yaml"),
        &(manifests(name) + &document(&invalid)),
    );
    let before = tempfile::tempdir().unwrap();
    write(before.path(), "app.yaml", &manifests("plain"));
    let cases = json!([{"name": name, "request": "http://shop.example.com/", "expect": {"status": 200}}]);
    let cases = write(folder.path(), "cases.txt", &document(&cases));
    let commands: [(&[&str], &[&str]); 10] = [
        (&["analyze"], CI_FORMATS),
        (&["diff", "--against", before.path().to_str().unwrap()], CI_FORMATS),
        (&["status", "-A"], FORMATS),
        (&["explain", "httproute/cart", "-n", "shop"], FORMATS),
        (&["explain", "httproute/grant", "-n", "shop", "--fix"], FORMATS),
        (&["trace", "http://shop.example.com/"], FORMATS),
        (&["trace", "--cases", &cases], FORMATS),
        (
            &["graph", "-A"],
            &["tree", "svg", "mermaid", "dot", "json", "yaml", "name"],
        ),
        (&["ir"], FORMATS),
        (&["translate", "--to", "status,ir,xds,infra"], &["json", "yaml"]),
    ];
    for (command, formats) in commands {
        for format in formats {
            let color = if ["table", "tree"].contains(format) {
                "--color=always"
            } else {
                "--color=never"
            };
            let arguments = [command, &["-f", &file, "-o", format, color]].concat();
            let (exit, out) = run_safely(&arguments, "");
            assert_ne!(exit, Exit::Usage, "{arguments:?}");
            let value: Value = match *format {
                "json" | "sarif" if !out.is_empty() => serde_json::from_str(&out).unwrap(),
                "yaml" => serde_yaml::from_str(&out).unwrap(),
                "junit" | "svg" => {
                    assert!(!out.contains("<x&"), "{arguments:?}: {out}");
                    continue;
                }
                _ => continue,
            };
            if command.contains(&"httproute/cart") {
                assert!(
                    value.to_string().contains(json!(name).to_string().trim_matches('"')),
                    "{format} loses the name"
                );
            }
        }
    }
    for arguments in [&[name][..], &["status", "-o", name], &["status", &format!("--{name}")]] {
        assert_eq!(run_safely(arguments, "").0, Exit::Usage, "{arguments:?}");
    }
    assert_eq!(
        run_safely(&["translate", "-f", &format!("{file}.absent")], "").0,
        Exit::BadInput
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3, max_shrink_iters: 0, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_command_prints_control_characters_or_lines_of_its_input(
        parts in Just(HOSTILE.to_vec()).prop_shuffle(),
        padding in "[a-z]{1,30}",
    ) {
        check_every_command(&(padding + &parts.concat()));
    }
}

#[test]
fn manifests_on_stdout_keep_their_values() {
    let unsafe_one =
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  a: |\n    ::error::\u{202e}\n";
    let safe_one = "---\n# A\ttab.\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: b}\n";
    let input = format!("{unsafe_one}{safe_one}{}", manifests("cart"));
    let arguments = ["explain", "httproute/grant", "-n", "shop", "-f", "-", "--fix=apply"];
    let (_, out, err) = run_plugin(&arguments, input.as_bytes());
    let (first, _) = out.split_once(safe_one).unwrap_or_else(|| panic!("{out}{err}"));
    assert!(
        first.is_ascii() && !first.lines().any(|line| line.trim_start().starts_with("::")),
        "{first}"
    );
    assert_eq!(
        serde_yaml::from_str::<Value>(first).unwrap(),
        serde_yaml::from_str::<Value>(unsafe_one).unwrap()
    );
}

/// Runs `script` with a kubectl that prints its arguments, a line each, and then its input. Nothing else may run.
fn paste(script: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let script = format!("kubectl() {{ printf '%s\\n' \"$@\"; cat; }}\n{script}");
    let output = Command::new("sh")
        .args(["-c", &script])
        .current_dir(&folder)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    assert!(
        output.status.success() && output.stderr.is_empty(),
        "{script}\n{output:?}"
    );
    assert_eq!(folder.path().read_dir().unwrap().count(), 0, "{script}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn pasted_commands_run_only_kubectl() {
    let folder = tempfile::tempdir().unwrap();
    let long = format!("{} $(touch MARK)", "a  long name ".repeat(8));
    let names = [
        "edge$(touch MARK)",
        "a`touch MARK`",
        "a'; touch MARK; '\"",
        "a >MARK",
        "--all",
        &long,
        "a\nEOF\ntouch MARK\n",
    ];
    for name in names {
        let file = write(folder.path(), "app.yaml", &manifests(name));
        let run = |arguments: &[&str]| {
            let (exit, out, err) = run_plugin(&[arguments, &["-f", &file]].concat(), empty());
            assert!(
                !out.is_empty(),
                "{arguments:?} for {name:?} prints nothing and exits with {exit:?}: {err}"
            );
            out
        };
        for report in [run(&["analyze"]), run(&["explain", "gateway/edge", "-n", "infra"])] {
            let commands = report
                .lines()
                .filter_map(|line| line.get(line.find("kubectl create")?..));
            let received: String = commands.map(paste).collect();
            let shown = name.replace('\n', "\\n");
            let want = match name {
                "--all" => "create\nsecret\ntls\n-n\ninfra\n--cert=FILE\n--key=FILE\n--\n--all\n".to_owned(),
                _ => format!("create\nsecret\ntls\n{shown}\n-n\ninfra\n--cert=FILE\n--key=FILE\n"),
            };
            assert_eq!(received, want, "{report}");
        }
        let script = run(&["explain", "httproute/grant", "-n", "shop", "--fix"]);
        let received = paste(&script);
        let grant: Value = serde_yaml::from_str(received.strip_prefix("create\n-f\n-\n").unwrap()).unwrap();
        assert_eq!(grant.pointer("/spec/to/0/name"), Some(&json!(name)), "{script}");
    }
}
