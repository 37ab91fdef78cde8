//! Everything that reads the output of the pipeline for people: reports, traces, previews and redaction.

#[macro_use(serde_object)]
extern crate gateway_api;
#[macro_use]
extern crate macro_rules_attribute;

/// A part of a command's JSON output. A test generates the schemas in `docs/schema` from these.
macro_rules! output_struct {
    ($($item:tt)+) => {
        serde_object! {
            #[derive(Clone, Debug, PartialEq, Eq)]
            #[cfg_attr(test, derive(schemars::JsonSchema))]
            $($item)+
        }
    };
}

pub mod aliases;
pub mod assumed;
#[cfg(test)]
mod fixtures;
mod grpc_status;
pub mod inspect;
pub mod preview;
pub mod redaction;
pub mod reports;
pub mod trace;
