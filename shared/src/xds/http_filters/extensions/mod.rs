//! Filters that run user-supplied code.

pub(in crate::xds) mod dynamic_module;
pub(in crate::xds) mod ext_proc;
pub(super) mod lua;
pub(in crate::xds) mod wasm;
