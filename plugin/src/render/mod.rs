//! Output rendering: one printer for all output, the symbols, and each view.

pub mod convert;
pub mod escape;
pub mod graph;
pub mod inspect;
pub mod journey;
pub mod junit;
pub mod preview;
pub mod printer;
pub mod proxies;
pub mod report;
pub mod sarif;
#[cfg(test)]
pub(crate) mod snapshots;
pub mod status;
pub mod streamed;
pub mod style;
mod table;
pub mod text;
pub mod trace;
pub mod yaml;
