//! The released paths below `assumed`.

pub use gateway_evidence::assumed::*;

#[deprecated]
#[doc(hidden)]
pub use self::assume_oidc_hmac_secret as cookie_key;
#[deprecated]
#[doc(hidden)]
pub use self::assume_ready_endpoints as ready_pods;
