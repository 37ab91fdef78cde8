//! Which objects are meant: `TYPE/NAME`, `TYPE NAME`, `-n`, `-A`, `-l`.

use clap::Args;
use gateway_shared::reports::extension_kind::parse_type_and_name;
use gateway_shared::reports::question::ExplainKind;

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
    /// The selected namespace; `None` for all. `here` is the context's namespace, which files don't have.
    pub fn namespace_or(&self, here: Option<&str>) -> Option<String> {
        self.namespace
            .as_deref()
            .or(here)
            .filter(|_| !self.all_namespaces)
            .map(str::to_owned)
    }

    /// The Gateways to query, as `namespace/name`; an empty part matches all. Gateways are often in another namespace
    /// than the user's, so the context's namespace `here` applies only to a `named` Gateway.
    pub fn gateways(&self, named: Option<&str>, here: &str) -> String {
        match named.map(|name| name.trim_start_matches("gateway/")) {
            Some(key) if key.contains('/') => key.to_owned(),
            name => {
                format!(
                    "{}/{}",
                    self.namespace_or(name.and(Some(here))).unwrap_or_default(),
                    name.unwrap_or_default()
                )
            }
        }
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
    read(words, |word, name| {
        Ok(ObjectArgument {
            kind: kind(word)?,
            name: name.map(str::to_owned),
        })
    })
}

/// Like [`targets`], but an unknown type is kept as an extension server's kind, to be resolved later.
///
/// # Errors
/// What can't be read, and what could be written instead.
pub fn targets_with_extension_kinds(words: &[String]) -> Result<Vec<ObjectArgument>, String> {
    read(words, |word, name| {
        let (kind, name) = parse_type_and_name(word, name);
        Ok(ObjectArgument { kind, name })
    })
}

fn read(
    words: &[String],
    target: impl Fn(&str, Option<&str>) -> Result<ObjectArgument, String>,
) -> Result<Vec<ObjectArgument>, String> {
    let mut targets = Vec::new();
    let Some((first, rest)) = words.split_first() else {
        return Ok(targets);
    };
    if first.contains('/') {
        for word in words.iter().flat_map(|word| word.split(',')) {
            let Some((kind, name)) = word.split_once('/') else {
                return Err(format!("`{word}` has no name; specify every object as TYPE/NAME"));
            };
            if name.is_empty() || name.contains('/') {
                return Err(format!("`{word}` is not TYPE/NAME; use -n for the namespace"));
            }
            targets.push(target(kind, Some(name))?);
        }
        return Ok(targets);
    }
    for kind in first.split(',') {
        let names = rest
            .iter()
            .flat_map(|word| word.split(','))
            .filter(|name| !name.is_empty());
        let before = targets.len();
        for name in names {
            if name.contains('/') {
                return Err(format!(
                    "`{name}` must be a name without a type, because it follows `{first}`"
                ));
            }
            targets.push(target(kind, Some(name))?);
        }
        if targets.len() == before {
            targets.push(target(kind, None)?);
        }
    }
    Ok(targets)
}

/// The kind that `word` means.
fn kind(word: &str) -> Result<ExplainKind, String> {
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
