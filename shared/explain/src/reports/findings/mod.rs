//! The catalogue of findings, and its page in the manual.

mod catalogue;
mod page;

pub use self::catalogue::*;
pub use self::page::page;
