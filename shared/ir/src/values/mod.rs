//! Values that Envoy validates itself, one file per kind.
//!
//! One invalid value makes Envoy reject the whole resource, which blocks updates for everyone who shares it. So each
//! kind has one validator here: a type that can only be constructed through its check. A value of such a type needs no
//! further validation.

pub mod address_range;
pub mod cel;
pub mod cel_attributes;
pub mod formatter_commands;
pub mod htpasswd;
pub mod http_proxy;
pub mod json_web_keys;
pub mod local_address;
pub mod lua_script;
pub mod proto_descriptors;
mod re2;
pub mod regular_expression;
pub mod substitution_format;
pub mod tls_parameters;
mod unicode_groups;

pub use address_range::AddressRange;
pub use regular_expression::RegularExpression;
pub use substitution_format::SubstitutionFormat;
