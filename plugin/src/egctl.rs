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

/// The commands below `egctl experimental`: their name, ours, and their flags.
const COMMANDS: &[(&str, &str, &[Flag])] = &[
    (
        "status",
        "status",
        &[
            flag("quiet", Some('q'), false, None),
            flag("verbose", Some('v'), false, Some("--output=wide")),
        ],
    ),
    (
        "translate",
        "translate",
        &[
            flag("file", Some('f'), true, Some("--filename")),
            flag("namespace", Some('n'), true, None),
            flag("add-missing-resources", None, false, None),
            flag("dns-domain", None, true, None),
        ],
    ),
    (
        "collect",
        "bundle",
        &[
            flag("envoy-system-namespace", None, true, Some("--control-plane-namespace")),
            flag("envoy-proxy-namespaces", None, true, None),
            flag("sds", None, false, None),
        ],
    ),
    (
        "validate",
        "analyze",
        &[flag("file", Some('f'), true, Some("--filename"))],
    ),
    ("install", "install", &[]),
    ("uninstall", "uninstall", &[]),
];

/// `egctl config envoy-proxy`. Its `--namespace` selects pods, whereas ours selects Gateways.
const CONFIG: (&str, &str, &[Flag]) = (
    "config",
    "config",
    &[
        flag("labels", Some('l'), true, Some("--selector")),
        flag("namespace", Some('n'), true, None),
    ],
);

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
    let text = |index: usize| words.get(index).and_then(|word| word.to_str());
    let is_experimental = matches!(text(1), Some("x" | "experimental"));
    let known = COMMANDS
        .iter()
        .find(|(theirs, ..)| is_experimental && text(2) == Some(theirs));
    let is_config = matches!(
        (text(1), text(2)),
        (Some("config" | "c"), Some("envoy-proxy" | "proxy"))
    );
    let has_format = (0..words.len())
        .filter_map(text)
        .any(|word| word.starts_with("-o") || word.starts_with("--output"));
    let Some((theirs, ours, flags)) = known.or(is_config.then_some(&CONFIG)) else {
        return ConvertedArgs {
            words,
            notes: Vec::new(),
        };
    };
    let mut words = words.into_iter();
    let mut translated = ConvertedArgs {
        words: words.by_ref().take(1).collect(),
        notes: Vec::new(),
    };
    translated.words.push((*ours).into());
    let mut words = words.skip(2);
    while let Some(word) = words.next() {
        let Some(text) = word.to_str() else {
            translated.words.push(word);
            continue;
        };
        let (name, value) = text
            .split_once('=')
            .map_or((text, None), |(name, value)| (name, Some(value)));
        let is_it = |flag: &&Flag| {
            name.strip_prefix("--") == Some(flag.long)
                || flag
                    .short
                    .is_some_and(|short| name.strip_prefix('-') == Some(short.encode_utf8(&mut [0; 4])))
        };
        match flags.iter().find(is_it) {
            Some(Flag { has_value, ours, .. }) => {
                let value = value
                    .map(OsString::from)
                    .or_else(|| has_value.then(|| words.next()).flatten());
                match ours {
                    Some(ours) => translated.words.extend([OsString::from(ours)].into_iter().chain(value)),
                    None => translated
                        .notes
                        .push(format!("the egctl flag {name} has no effect here")),
                }
            }
            None => translated.words.extend(argument(theirs, text)),
        }
    }
    translated
        .words
        .extend((is_config && !has_format).then(|| "--output=json".into()));
    translated
}

/// Converts an argument that isn't one of the mapped flags, expanding type aliases.
fn argument(command: &str, word: &str) -> Option<OsString> {
    let several = TYPES
        .iter()
        .find(|(theirs, _)| command == "status" && word.eq_ignore_ascii_case(theirs));
    let word = several.map_or(word, |(_, types)| types);
    (!word.is_empty()).then(|| word.into())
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
