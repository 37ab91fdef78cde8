//! Values that Envoy has its own opinion of, one file a kind.
//!
//! Envoy refuses a whole resource, and with it everybody's newest configuration, over one value it can't read. So each kind
//! has one judge, here: a type that can be made only through its check. Who holds one has nothing left to check, and a
//! field of this type can't be filled with anything else.

pub mod address_range;
pub mod cel;
pub mod formatter_commands;
pub mod htpasswd;
pub mod json_web_keys;
pub mod lua_script;
mod re2;
pub mod regular_expression;
pub mod substitution_format;
pub mod tls_parameters;
mod unicode_groups;

pub use address_range::AddressRange;
pub use regular_expression::RegularExpression;
pub use substitution_format::SubstitutionFormat;
