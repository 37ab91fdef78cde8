//! Lenient PEM parsing: text around the blocks and blocks that don't decode are skipped.

use pem::{EncodeConfig, LineEnding, Pem};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";

/// The blocks of `text` that decode, in order.
pub(super) fn blocks(text: &[u8]) -> Vec<Pem> {
    let text = String::from_utf8_lossy(text);
    // A block ends before the next BEGIN, so one that was cut off doesn't affect the next.
    text.split(BEGIN).skip(1).filter_map(parse_block).collect()
}

/// Parses the text that follows a BEGIN marker, up to the end of its END line.
fn parse_block(after_begin: &str) -> Option<Pem> {
    let (content, after_end) = after_begin.split_once(END)?;
    let end_label = after_end.split(['\r', '\n']).next().unwrap_or_default();
    pem::parse(format!("{BEGIN}{content}{END}{end_label}")).ok()
}

/// The blocks of a text that is passed to Envoy unchanged.
///
/// # Errors
/// Why Envoy would reject it: Envoy doesn't skip broken blocks or recognize indented ones.
pub(super) fn strict_blocks(text: &[u8]) -> Result<Vec<Pem>, String> {
    let found = blocks(text);
    let text = String::from_utf8_lossy(text);
    let begin_lines = text.lines().filter(|line| line.starts_with(BEGIN)).count();
    if begin_lines == 0 && !found.is_empty() {
        return Err(format!("no line begins with {BEGIN}…: remove the characters before it"));
    }
    if begin_lines > found.len() {
        return Err("one of its PEM blocks is truncated or corrupt".to_owned());
    }
    Ok(found)
}

/// Re-encodes the blocks in canonical form.
pub(super) fn encode(blocks: &[Pem]) -> String {
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);
    blocks.iter().map(|block| pem::encode_config(block, config)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lenient_pem_parsing_skips_text_and_corrupt_blocks() {
        let text = "hello\n-----BEGIN A-----\nAQID\n-----END A-----\nbetween\n-----BEGIN B-----\n???\n-----END B-----\n\
                    -----BEGIN C-----\n-----BEGIN D-----\r\nBAUG\r\n-----END D-----";
        let blocks = blocks(text.as_bytes());
        let found: Vec<_> = blocks.iter().map(|block| (block.tag(), block.contents())).collect();
        assert_eq!(found, [("A", &[1, 2, 3][..]), ("D", &[4, 5, 6][..])]);
        assert_eq!(
            encode(&blocks),
            "-----BEGIN A-----\nAQID\n-----END A-----\n-----BEGIN D-----\nBAUG\n-----END D-----\n"
        );
    }

    #[test]
    fn strict_pem_parsing_rejects_truncated_or_indented_blocks() {
        let one = encode(&[Pem::new("CERTIFICATE", [1, 2, 3])]);
        let of = |text: String| strict_blocks(text.as_bytes()).ok().map(|blocks| blocks.len());
        assert_eq!(of(format!("# ours\n{one}\n{one}")), Some(2));
        assert_eq!(of(format!("{one}-----BEGIN CERTIFICATE-----\nAQ")), None);
        assert_eq!(of(format!("  {one}")), None);
    }
}
