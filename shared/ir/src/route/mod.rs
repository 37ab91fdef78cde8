//! Rules of HTTP listeners, and what they do to requests.

pub mod credential_injection;
pub mod custom_response;
pub mod extension_ref;
pub mod external_auth;
pub mod grpc_json_transcoder;
pub mod header;
pub mod http;
pub mod mirror;
pub mod overlap;
pub mod redirect;
pub mod session_persistence;
pub mod string_match;
pub mod url_rewrite;
