//! The released paths below `redaction`.

pub use gateway_redaction::*;

#[deprecated]
#[doc(hidden)]
pub use self::redact_secret_data as translated;
#[deprecated]
#[doc(hidden)]
pub use self::redact_sensitive_values as cover;
#[deprecated]
#[doc(hidden)]
pub use self::redact_text as text;
