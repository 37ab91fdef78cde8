//! Plain text: its width, wrapping and counts.

use super::escape;

/// How the commands in fixes and hints start.
const COMMANDS: [&str; 3] = ["kubectl ", "helm template ", "openssl "];

/// `1 object`, `3 objects`.
pub fn object_count(count: usize) -> String {
    if count == 1 {
        "1 object".to_owned()
    } else {
        format!("{count} objects")
    }
}

/// How many columns `text` takes; its colours take none.
pub fn width(text: &str) -> usize {
    let mut parts = text.split('\x1b');
    let plain = parts.next().map_or(0, |plain| plain.chars().count());
    // A colour escape sequence ends at the first `m`.
    let painted = parts.map(|part| part.split_once('m').map_or(0, |(_, text)| text.chars().count()));
    plain + painted.sum::<usize>()
}

/// `text` escaped, and broken at spaces into lines of at most `columns`. A longer word gets a line of its own. A command
/// is never broken.
pub fn wrap(text: &str, columns: usize) -> Vec<String> {
    let text = escape::line(text.trim_end_matches('\n'));
    let mut lines = Vec::new();
    let mut line = String::new();
    let mut rest = text.trim_start_matches(' ');
    while !rest.is_empty()
        && let Some((word, after)) = rest.split_at_checked(unbroken_length(rest))
    {
        let is_full = !line.is_empty() && width(&line) + 1 + width(word) > columns;
        // A word such as `::error::` must not start a line, where a CI system would act on it.
        if is_full && !escape::is_ci_command(word) {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(word);
        rest = after.trim_start_matches(' ');
    }
    lines.push(line);
    lines
}

/// The length in bytes of the word or the command that `text` starts with.
fn unbroken_length(text: &str) -> usize {
    let word_length = |text: &str| text.find(' ').unwrap_or(text.len());
    let start = text.trim_start_matches(['`', '(']);
    if !COMMANDS.iter().any(|command| start.starts_with(command)) {
        return word_length(text);
    }

    // A command ends at its closing backtick. Without one, or with quotes that may contain one, it takes the rest.
    if text.starts_with('`')
        && let Some((command, after)) = start.split_once('`')
        && !command.contains(['\'', '"'])
        && !after.starts_with(char::is_alphabetic)
    {
        return text.len() - after.len() + word_length(after);
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrap_breaks_at_spaces_and_ignores_color_codes() {
        assert_eq!(wrap("a bb ccc", 4), ["a bb", "ccc"]);
        assert_eq!(wrap("a-long-word b", 4), ["a-long-word", "b"]);
        assert_eq!(wrap("", 4), [""]);
        let sign = format!("{}✓{}", escape::color("32"), escape::color("0"));
        assert_eq!(
            wrap(&format!("{sign} bb ccc"), 4),
            [format!("{sign} bb"), "ccc".to_owned()]
        );
    }

    #[test]
    fn data_starts_no_line() {
        assert_eq!(wrap("a\nb", 9), ["a\\nb"]);
        assert_eq!(wrap("aaa ::error:: b", 4), ["aaa ::error::", "b"]);
    }

    #[test]
    fn command_stays_on_one_line() {
        assert_eq!(
            wrap("run `kubectl get pods`, then wait", 9),
            ["run", "`kubectl get pods`,", "then wait"]
        );
        assert_eq!(
            wrap("run: kubectl logs 'a  b' -n c", 9),
            ["run:", "kubectl logs 'a  b' -n c"]
        );
        assert_eq!(wrap("`kubectl logs 'a` b'`", 9), ["`kubectl logs 'a` b'`"]);
    }
}
