//! What one filter does with a request.

/// One effect of a filter.
pub(super) struct Effect {
    pub(super) does: String,
    /// Whether the outcome can't be predicted.
    pub(super) unsure: bool,
    /// The status of the filter's local reply.
    pub(super) answer: Option<u32>,
    /// The cause and the fix, if that reply isn't what the client can have meant.
    pub(super) refusal: Option<(String, String)>,
    /// What the policy expects and the request lacks.
    pub(super) details: Vec<String>,
    /// A fix for a reply that may be intended.
    pub(super) hint: Option<String>,
}

impl Effect {
    pub(super) fn sure(does: impl Into<String>) -> Self {
        Self { does: does.into(), unsure: false, answer: None, refusal: None, details: Vec::new(), hint: None }
    }

    pub(super) fn unsure(does: impl Into<String>) -> Self {
        Self { unsure: true, ..Self::sure(does) }
    }

    pub(super) fn answer(status: u32, does: impl Into<String>) -> Self {
        Self { answer: Some(status), ..Self::sure(does) }
    }
}
