//! The pure core of the gateway: no IO, no clock, no randomness. This crate only re-exports its layers.

pub use gateway_convert as convert;
pub use gateway_core::*;
