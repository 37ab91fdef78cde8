//! How one string is compared.

use crate::values::RegularExpression;

/// How a string, often a named one, is compared. One kind of comparison is set.
#[apply(ir_struct!)]
pub struct StringMatch {
    /// The header, parameter or other thing compared; empty when there is only one.
    pub name: String,
    /// It equals this.
    pub exact: Option<String>,
    /// It begins with this.
    pub prefix: Option<String>,
    /// It ends with this.
    pub suffix: Option<String>,
    /// This RE2 expression matches all of it.
    pub safe_regex: Option<RegularExpression>,
    /// Whether each distinct value is counted separately (for rate limits).
    pub distinct: bool,
    /// Whether the match is inverted.
    pub invert: Option<bool>,
}

/// Whether the path match `prefix` matches `path`. A prefix matches whole segments.
pub fn has_path_prefix(path: &str, prefix: &str) -> bool {
    let rest = path.strip_prefix(prefix.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
