//! What a running Envoy is asked, and what it reports. The code that runs proxies and the code that explains them both
//! need this, and the first must not depend on the second.

pub mod exit;
pub mod nack;
pub mod nack_fields;
pub mod responses;
pub mod stats;
