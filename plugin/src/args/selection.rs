//! Which objects are meant: `TYPE/NAME`, `TYPE NAME`, `-n`, `-A`, `-l`.

use clap::Args;
use gateway_findings::extension_kind::parse_type_and_name;
use gateway_findings::query::ExplainKind;

/// The namespace flags.
#[derive(Clone, Debug, Default, Args)]
pub struct NamespaceFlag {
    /// Namespace to use
    #[arg(short, long, value_name = "NAMESPACE")]
    pub namespace: Option<String>,
}

/// The flags that limit a query by namespace and labels.
#[derive(Clone, Debug, Default, Args)]
pub struct ScopeFlags {
    /// Namespace to use
    #[arg(short, long, value_name = "NAMESPACE")]
    pub namespace: Option<String>,

    /// Use all namespaces
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    pub all_namespaces: bool,

    /// Label selector: key=value, key!=value, key, !key
    #[arg(
        short = 'l',
        long,
        value_name = "SELECTOR",
        default_value = "",
        hide_default_value = true
    )]
    pub selector: String,
}

impl ScopeFlags {
    /// The selected namespace; `None` for all. With files, there is no `context_namespace`.
    pub fn namespace_or(&self, context_namespace: Option<&str>) -> Option<String> {
        if self.all_namespaces {
            return None;
        }
        self.namespace.as_deref().or(context_namespace).map(str::to_owned)
    }

    /// The Gateways to query, as `namespace/name`; an empty part matches all. Gateways are often in another namespace
    /// than the user's, so `context_namespace` applies only if a `gateway` is named.
    pub fn gateways(&self, gateway: Option<&str>, context_namespace: &str) -> String {
        let Some(gateway) = gateway else {
            let namespace = self.namespace_or(None).unwrap_or_default();
            return format!("{namespace}/");
        };

        let name = gateway.trim_start_matches("gateway/");
        if name.contains('/') {
            return name.to_owned();
        }
        let namespace = self.namespace_or(Some(context_namespace)).unwrap_or_default();
        format!("{namespace}/{name}")
    }
}

/// Kinds, and maybe names of objects of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectArgument {
    /// The kind.
    pub kind: ExplainKind,
    /// The name; none means every object of the kind.
    pub name: Option<String>,
}

/// Reads `TYPE/NAME…`, `TYPE NAME…`, `TYPE,TYPE`, each with commas where kubectl takes them.
///
/// # Errors
/// What can't be read, and what could be written instead.
pub fn targets(words: &[String]) -> Result<Vec<ObjectArgument>, String> {
    parse_targets(words, |word, name| {
        Ok(ObjectArgument {
            kind: parse_kind(word)?,
            name: name.map(str::to_owned),
        })
    })
}

/// Like [`targets`], but an unknown type is kept as an extension server's kind, to be resolved later.
///
/// # Errors
/// What can't be read, and what could be written instead.
pub fn targets_with_extension_kinds(words: &[String]) -> Result<Vec<ObjectArgument>, String> {
    parse_targets(words, |word, name| {
        let (kind, name) = parse_type_and_name(word, name);
        Ok(ObjectArgument { kind, name })
    })
}

/// Makes a target from a type as the user wrote it, and a name.
type MakeTarget = fn(&str, Option<&str>) -> Result<ObjectArgument, String>;

fn parse_targets(words: &[String], make_target: MakeTarget) -> Result<Vec<ObjectArgument>, String> {
    match words {
        [] => Ok(Vec::new()),
        [first, ..] if first.contains('/') => parse_type_name_pairs(words, make_target),
        [types, names @ ..] => parse_types_then_names(types, names, make_target),
    }
}

/// Parses `TYPE/NAME TYPE/NAME,TYPE/NAME`.
fn parse_type_name_pairs(words: &[String], make_target: MakeTarget) -> Result<Vec<ObjectArgument>, String> {
    let mut targets = Vec::new();
    for word in words.iter().flat_map(|word| word.split(',')) {
        let Some((kind, name)) = word.split_once('/') else {
            return Err(format!("`{word}` has no name; specify every object as TYPE/NAME"));
        };
        if name.is_empty() || name.contains('/') {
            return Err(format!("`{word}` is not TYPE/NAME; use -n for the namespace"));
        }
        targets.push(make_target(kind, Some(name))?);
    }
    Ok(targets)
}

/// Parses `TYPE,TYPE NAME NAME,NAME`. Each name applies to each type, and there may be none.
fn parse_types_then_names(
    types: &str,
    names: &[String],
    make_target: MakeTarget,
) -> Result<Vec<ObjectArgument>, String> {
    let names: Vec<&str> = names
        .iter()
        .flat_map(|word| word.split(','))
        .filter(|name| !name.is_empty())
        .collect();

    let mut targets = Vec::new();
    for kind in types.split(',') {
        if names.is_empty() {
            targets.push(make_target(kind, None)?);
        }
        for &name in &names {
            if name.contains('/') {
                return Err(format!(
                    "`{name}` must be a name without a type, because it follows `{types}`"
                ));
            }
            targets.push(make_target(kind, Some(name))?);
        }
    }
    Ok(targets)
}

/// The kind that `word` means.
fn parse_kind(word: &str) -> Result<ExplainKind, String> {
    ExplainKind::parse(word).ok_or_else(|| {
        let known: Vec<String> = ExplainKind::all().map(|kind| kind.kind().to_lowercase()).collect();
        format!("unknown resource type `{word}`; use one of {}", known.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(words: &[&str]) -> String {
        let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
        match targets(&words) {
            Ok(targets) => {
                let name = |target: &ObjectArgument| target.name.clone().unwrap_or_else(|| "*".to_owned());
                targets
                    .iter()
                    .map(|t| format!("{}:{}", t.kind.kind(), name(t)))
                    .collect::<Vec<_>>()
                    .join(" ")
            }
            Err(error) => error,
        }
    }

    #[test]
    fn object_arguments_parse_in_kubectl_syntax() {
        assert_eq!(read(&["httproute/a"]), "HTTPRoute:a");
        assert_eq!(read(&["httproute", "a", "b"]), "HTTPRoute:a HTTPRoute:b");
        assert_eq!(read(&["httproute", "a,b"]), "HTTPRoute:a HTTPRoute:b");
        assert_eq!(read(&["httproute/a,gtw/b"]), "HTTPRoute:a Gateway:b");
        assert_eq!(read(&["gateways,gc"]), "Gateway:* GatewayClass:*");
        let known = "use one of gatewayclass, gateway, listenerset, httproute, grpcroute, tlsroute, tcproute, udproute";
        assert!(read(&["pod/a"]).contains(known));
        assert!(read(&["httproute/a/b"]).contains("-n"));
        assert!(read(&["httproute/"]).contains("is not TYPE/NAME"));
    }
}
