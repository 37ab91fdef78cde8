//! Commands for the user to paste into a shell. Every printed command that contains input is built here.

use std::fmt;

use crate::escape::one_line;

/// A command on one line, in which no argument is read as shell syntax or as a flag.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct ShellCommand {
    words: Vec<String>,
    /// The positional arguments from the first that looks like a flag. They are written last, after `--`.
    after_flags: Vec<String>,
}

impl ShellCommand {
    /// A command that starts with `words`, which are not quoted.
    pub fn new(words: &'static str) -> Self {
        Self {
            words: Vec::new(),
            after_flags: Vec::new(),
        }
        .words(words)
    }

    /// `kubectl gateway explain` for one object.
    pub fn explain(kind: &str, namespace: &str, name: &str) -> Self {
        Self::new("kubectl gateway explain")
            .object(kind, name)
            .namespace(namespace)
    }

    /// Adds `words`, which are not quoted.
    pub fn words(mut self, words: &'static str) -> Self {
        self.words.extend(words.split_whitespace().map(str::to_owned));
        self
    }

    /// Adds a positional argument.
    pub fn argument(mut self, value: &str) -> Self {
        if value.starts_with('-') || !self.after_flags.is_empty() {
            self.after_flags.push(quoted(value));
        } else {
            self.words.push(quoted(value));
        }
        self
    }

    /// Adds the argument `kind/name`.
    pub fn object(self, kind: &str, name: &str) -> Self {
        self.argument(&format!("{}/{name}", kind.to_lowercase()))
    }

    /// Adds a flag with its value.
    pub fn option(mut self, flag: &'static str, value: &str) -> Self {
        let separator = if value.starts_with('-') { '=' } else { ' ' };
        self.words.push(format!("{flag}{separator}{}", quoted(value)));
        self
    }

    /// Adds `value` directly after `start`, such as `--field-selector metadata.name=`.
    pub fn joined(mut self, start: &'static str, value: &str) -> Self {
        self.words.push(format!("{start}{}", quoted(value)));
        self
    }

    /// Adds `-l label=value`.
    pub fn selector(self, label: &str, value: &str) -> Self {
        let mut command = self.option("-l", label);
        if let Some(last) = command.words.last_mut() {
            last.push('=');
            last.push_str(&quoted(value));
        }
        command
    }

    /// Adds `-n`, unless `namespace` is empty.
    pub fn namespace(self, namespace: &str) -> Self {
        if namespace.is_empty() {
            self
        } else {
            self.option("-n", namespace)
        }
    }
}

impl fmt::Display for ShellCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words.join(" "))?;
        if self.after_flags.is_empty() {
            Ok(())
        } else {
            write!(f, " -- {}", self.after_flags.join(" "))
        }
    }
}

impl From<ShellCommand> for String {
    fn from(command: ShellCommand) -> Self {
        command.to_string()
    }
}

/// `value` as one word of a shell. Quotes don't make a control character safe to paste, so the word has its escape
/// instead. No object in a cluster has such a name.
fn quoted(value: &str) -> String {
    // Only a NUL can't be quoted, and that is escaped by then.
    shlex::try_quote(&one_line(value)).map(Into::into).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_arguments_with_shell_syntax_are_quoted() {
        let explain = |name| ShellCommand::explain("Gateway", "infra", name).to_string();
        assert_eq!(explain("edge"), "kubectl gateway explain gateway/edge -n infra");
        assert_eq!(explain("$(id)"), "kubectl gateway explain 'gateway/$(id)' -n infra");
        assert_eq!(explain("a\nb"), r#"kubectl gateway explain "gateway/a\\nb" -n infra"#);
    }

    #[test]
    fn value_that_starts_with_a_dash_is_no_flag() {
        let command = ShellCommand::new("kubectl logs")
            .argument("--all")
            .argument("b")
            .namespace("-A")
            .words("-f");
        assert_eq!(command.to_string(), "kubectl logs -n=-A -f -- --all b");
    }
}
