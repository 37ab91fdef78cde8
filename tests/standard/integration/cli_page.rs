//! `docs/reference/cli.md` is the help of every command, with what an example of it prints. `make generate` writes it.

use std::fmt::Write as _;
use std::path::Path;

use gateway_plugin_input::exit::Exit;
use kubectl_gateway::args::command;

use crate::plugin::run_plugin_utf8;

/// How wide help is written.
const WIDTH: usize = 120;

/// The most lines that an example shows.
const LINES: usize = 24;

/// The placeholder for the support bundle, whose path differs in every run.
const BUNDLE: &str = "gateway-bundle.tar.gz";

/// An example, with its exit code, for each command that needs neither an agent nor a cluster. The first one writes the
/// support bundle. `tests/standard/e2e/trace/commands.rs` and `tests/long/cluster` run the other commands.
const EXAMPLES: [(&str, Exit); 16] = [
    (
        "bundle -f examples/quickstart --agent 127.0.0.1:1 -o gateway-bundle.tar.gz",
        Exit::Success,
    ),
    ("explain httproute/returns -f examples/quickstart", Exit::Problem),
    ("status -f examples/quickstart", Exit::Problem),
    ("status httproute --from gateway-bundle.tar.gz", Exit::Problem),
    (
        "trace http://www.example.com:8888/green -f examples/quickstart",
        Exit::Success,
    ),
    (
        "translate -f examples/quickstart --to xds --type cluster",
        Exit::Success,
    ),
    ("graph httproute/returns -f examples/quickstart", Exit::Problem),
    ("ir -f examples/quickstart", Exit::Success),
    ("snapshot -f examples/quickstart", Exit::Success),
    ("analyze -f examples/quickstart", Exit::Problem),
    (
        "diff -f examples/quickstart/routes.yaml --against gateway-bundle.tar.gz",
        Exit::Success,
    ),
    (
        "install --gateway-class eg --gateway-api-crds none -o yaml",
        Exit::Success,
    ),
    ("version --client", Exit::Success),
    ("completion bash", Exit::Success),
    ("x status all --from gateway-bundle.tar.gz", Exit::Problem),
    ("x validate --file examples/quickstart", Exit::Problem),
];

/// What `line` prints when the archive is at `bundle`.
fn printed(line: &str, wanted: Exit, bundle: &str) -> String {
    let arguments: Vec<&str> = line
        .split(' ')
        .map(|word| if word == BUNDLE { bundle } else { word })
        .collect();
    let (exit, out, err) = run_plugin_utf8(&arguments, std::io::empty());
    let text = out.replace(bundle, BUNDLE);
    assert_eq!(exit, wanted, "{line}\n{text}{err}");
    let mut shown: String = text.lines().take(LINES).map(|line| format!("{line}\n")).collect();
    if text.lines().count() > LINES {
        shown.push_str("…\n");
    }
    format!("\n```\n$ kubectl gateway {line}\n{shown}```\n")
}

/// The help of the subcommands of `command`, whose full name is `path`, each with its examples.
fn help(command: &mut clap::Command, path: &str, examples: &[(&str, String)], page: &mut String) {
    for verb in command.get_subcommands_mut().filter(|verb| !verb.is_hide_set()) {
        let path = format!("{path}{}", verb.get_name());
        let _ = write!(
            page,
            "\n## {path}\n\n```\n{}\n```\n",
            verb.render_help().to_string().trim_end()
        );
        for (line, shown) in examples {
            if line.split(' ').next() == Some(&path) {
                page.push_str(shown);
            }
        }
        help(verb, &format!("{path} "), examples, page);
    }
}

#[test]
fn cli_reference_page_matches_help_and_example_output() {
    // The examples name relative paths. No other test of this binary does, so none notices the change of directory.
    std::env::set_current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("..")).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let bundle = folder.path().join(BUNDLE).display().to_string();
    let examples = EXAMPLES.map(|(line, wanted)| (line, printed(line, wanted, &bundle)));
    let mut page = "# CLI\n\nThe `--help` of each command, with examples. See also [names, selectors and output \
                    formats](../commands/command-line.md), and the\n[exit codes](exit-codes.md).\n"
        .to_owned();
    let mut command = command("kubectl gateway").term_width(WIDTH);
    command.build();
    help(&mut command, "", &examples, &mut page);
    page.push_str("\n## egctl aliases\n\nScripts that call `egctl experimental` (or `x`) with `status`, `translate`, `collect` or `validate` keep working:\n");
    for (line, shown) in &examples {
        if line.starts_with("x ") {
            page.push_str(shown);
        }
    }
    gateway_bless::assert_generated("docs/reference/cli.md", &page);
}
