//! The released paths below `redaction`.

pub use gateway_redaction::{REDACTED, redact_secret_data, redact_sensitive_values, redact_text};

#[doc(hidden)]
pub use crate::released::names::redaction::{cover, text, translated};

pub mod fields {
    pub use gateway_redaction::fields::redact;
}

pub mod logs {
    pub use gateway_redaction::logs::{of_agent, of_proxy};
}

pub mod messages {
    pub use gateway_redaction::messages::{message, redact};
}

pub mod objects {
    pub use gateway_redaction::objects::{align, redact, referenced};
}

pub mod placeholders {
    pub use gateway_redaction::placeholders::{Placeholders, is_placeholder};
}
