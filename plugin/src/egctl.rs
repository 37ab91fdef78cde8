//! Aliases for scripts written for `egctl`: `config envoy-proxy`, `x status`, `x translate`, `x collect`, `x validate`.

use std::ffi::OsString;

/// A command line converted to our syntax, with notes on what was ignored.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ConvertedArgs {
    /// The command line; the first word is the program's own name.
    pub words: Vec<OsString>,
    /// The flags that were ignored, one sentence each.
    pub notes: Vec<String>,
}

/// An `egctl` flag that has another name here, or no equivalent.
struct Flag {
    long: &'static str,
    short: Option<char>,
    /// Whether a value follows.
    has_value: bool,
    /// Our equivalent, or `None` if the flag is ignored.
    ours: Option<&'static str>,
}

const fn flag(long: &'static str, short: Option<char>, has_value: bool, ours: Option<&'static str>) -> Flag {
    Flag {
        long,
        short,
        has_value,
        ours,
    }
}

impl Flag {
    /// Whether `word` is the long or the short name of this flag.
    fn has_name(&self, word: &str) -> bool {
        let is_long_name = word.strip_prefix("--") == Some(self.long);
        let is_short_name = self.short.is_some_and(|short| word == format!("-{short}"));
        is_long_name || is_short_name
    }
}

/// An `egctl` command that has an equivalent here.
struct Command {
    egctl_name: &'static str,
    our_name: &'static str,
    flags: &'static [Flag],
}

/// The commands below `egctl experimental`.
const EXPERIMENTAL_COMMANDS: &[Command] = &[
    Command {
        egctl_name: "status",
        our_name: "status",
        flags: &[
            flag("quiet", Some('q'), false, None),
            flag("verbose", Some('v'), false, Some("--output=wide")),
        ],
    },
    Command {
        egctl_name: "translate",
        our_name: "translate",
        flags: &[
            flag("file", Some('f'), true, Some("--filename")),
            flag("namespace", Some('n'), true, None),
            flag("add-missing-resources", None, false, None),
            flag("dns-domain", None, true, None),
        ],
    },
    Command {
        egctl_name: "collect",
        our_name: "bundle",
        flags: &[
            flag("envoy-system-namespace", None, true, Some("--control-plane-namespace")),
            flag("envoy-proxy-namespaces", None, true, None),
            flag("sds", None, false, None),
        ],
    },
    Command {
        egctl_name: "validate",
        our_name: "analyze",
        flags: &[flag("file", Some('f'), true, Some("--filename"))],
    },
    Command {
        egctl_name: "install",
        our_name: "install",
        flags: &[],
    },
    Command {
        egctl_name: "uninstall",
        our_name: "uninstall",
        flags: &[],
    },
];

/// `egctl config envoy-proxy`. Its `--namespace` selects pods, whereas ours selects Gateways.
const CONFIG: Command = Command {
    egctl_name: "config",
    our_name: "config",
    flags: &[
        flag("labels", Some('l'), true, Some("--selector")),
        flag("namespace", Some('n'), true, None),
    ],
};

/// The aliases for several types in `egctl x status`.
const TYPES: [(&str, &str); 3] = [
    ("all", ""),
    ("xroute", "httproute,grpcroute,tcproute,udproute,tlsroute"),
    (
        "xpolicy",
        "backendtlspolicy,backendtrafficpolicy,clienttrafficpolicy,securitypolicy,envoypatchpolicy,envoyextensionpolicy",
    ),
];

/// Converts an `egctl` command line to ours. Any other is returned unchanged.
pub fn convert(words: Vec<OsString>) -> ConvertedArgs {
    let Some(command) = find_command(&words) else {
        return ConvertedArgs {
            words,
            notes: Vec::new(),
        };
    };
    let has_format = words
        .iter()
        .filter_map(|word| word.to_str())
        .any(|word| word.starts_with("-o") || word.starts_with("--output"));

    // The program's name stays, and the two words of egctl's command become one.
    let mut words = words.into_iter();
    let mut converted = ConvertedArgs::default();
    converted.words.extend(words.next());
    converted.words.push(command.our_name.into());
    convert_arguments(command, words.skip(2), &mut converted);

    // `egctl config` prints JSON by default.
    if command.egctl_name == CONFIG.egctl_name && !has_format {
        converted.words.push("--output=json".into());
    }
    converted
}

/// The `egctl` command that the two words after the program's name select.
fn find_command(words: &[OsString]) -> Option<&'static Command> {
    let [_program, group, name, ..] = words else {
        return None;
    };
    match (group.to_str()?, name.to_str()?) {
        ("x" | "experimental", name) => EXPERIMENTAL_COMMANDS.iter().find(|command| command.egctl_name == name),
        ("config" | "c", "envoy-proxy" | "proxy") => Some(&CONFIG),
        _ => None,
    }
}

/// Adds the arguments of `command` to `converted`, with its flags renamed or left out.
fn convert_arguments(command: &Command, mut words: impl Iterator<Item = OsString>, converted: &mut ConvertedArgs) {
    while let Some(word) = words.next() {
        let Some(text) = word.to_str() else {
            converted.words.push(word);
            continue;
        };
        let (name, inline_value) = match text.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (text, None),
        };
        let Some(flag) = command.flags.iter().find(|flag| flag.has_name(name)) else {
            converted.words.extend(expand_type_alias(command, text));
            continue;
        };

        let value = match inline_value {
            Some(value) => Some(OsString::from(value)),
            None if flag.has_value => words.next(),
            None => None,
        };
        match flag.ours {
            Some(our_flag) => {
                converted.words.push(our_flag.into());
                converted.words.extend(value);
            }
            None => converted
                .notes
                .push(format!("the egctl flag {name} has no effect here")),
        }
    }
}

/// `word`, or the types that it is an alias for. `None` for `all`, which needs no argument here.
fn expand_type_alias(command: &Command, word: &str) -> Option<OsString> {
    let alias = TYPES.iter().find(|(alias, _)| word.eq_ignore_ascii_case(alias));
    let expanded = match alias {
        Some((_, types)) if command.egctl_name == "status" => *types,
        _ => word,
    };
    if expanded.is_empty() {
        None
    } else {
        Some(expanded.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn convert_and_parse(words: &str) -> (String, usize) {
        let words = format!("kubectl-gateway {words}")
            .split(' ')
            .map(OsString::from)
            .collect();
        let ConvertedArgs { words, notes } = convert(words);
        let words: Vec<String> = words
            .into_iter()
            .skip(1)
            .map(|word| word.into_string().unwrap())
            .collect();
        let line = words.join(" ");
        let parsed = crate::args::parse(
            [vec!["x".to_owned()], words]
                .concat()
                .into_iter()
                .map(Into::into)
                .collect(),
            "gateway",
        );
        assert!(parsed.is_ok(), "{line}: {}", parsed.unwrap_err());
        (line, notes.len())
    }

    #[test]
    fn egctl_example_commands_convert_to_valid_commands() {
        for (theirs, wanted, notes) in [
            ("x status gatewayclass", "status gatewayclass", 0),
            ("x status gateway -q", "status gateway", 1),
            (
                "x status httproute -v -n foobar",
                "status httproute --output=wide -n foobar",
                0,
            ),
            ("experimental status all -A", "status -A", 0),
            (
                "x status xroute -A",
                "status httproute,grpcroute,tcproute,udproute,tlsroute -A",
                0,
            ),
            (
                "experimental translate --from gateway-api --to xds --type cluster --output json --file f -n gw",
                "translate --from gateway-api --to xds --type cluster --output json --filename f",
                1,
            ),
            (
                "x translate --from gateway-api --to gateway-api,xds -t all -f f",
                "translate --from gateway-api --to gateway-api,xds -t all --filename f",
                0,
            ),
            (
                "x translate --to=ir --file=f --add-missing-resources",
                "translate --to=ir --filename f",
                1,
            ),
            ("experimental collect", "bundle", 0),
            (
                "x collect -o out --envoy-system-namespace gw --sds",
                "bundle -o out --control-plane-namespace gw",
                1,
            ),
            ("config envoy-proxy all pod -n pods", "config all pod --output=json", 1),
            ("c proxy route -l a=b -o yaml", "config route --selector a=b -o yaml", 0),
            ("x validate -f f", "analyze --filename f", 0),
        ] {
            assert_eq!(convert_and_parse(theirs), (wanted.to_owned(), notes), "{theirs}");
        }
    }

    #[test]
    fn native_command_line_is_not_converted() {
        assert_eq!(convert_and_parse("status all-of-it/x -n x").0.split(' ').count(), 4);
    }
}
