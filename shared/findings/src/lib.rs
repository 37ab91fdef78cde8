//! What reports are made of: queries, layers, findings and fixes as data, the catalogue of findings, and the words and
//! commands in their texts.

#[macro_use(serde_object)]
extern crate gateway_api;
#[macro_use]
extern crate macro_rules_attribute;

/// A part of a command's JSON output. `make schemas` generates the schemas in `docs/schema` from these.
#[macro_export]
macro_rules! output_struct {
    ($($item:tt)+) => {
        gateway_api::serde_object! {
            #[derive(Clone, Debug, PartialEq, Eq)]
            #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
            $($item)+
        }
    };
}

mod aliases;
pub mod catalogue;
pub mod columns;
pub mod distribution;
pub mod escape;
pub mod extension_kind;
pub mod fix;
pub mod installation_check;
pub mod link;
pub mod page;
pub mod problem;
pub mod query;
#[doc(hidden)]
pub mod released;
pub mod report;
pub mod shell;
pub mod subject;
pub mod suppression;
pub mod words;
