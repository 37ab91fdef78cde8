//! What the commands do with a tree that `gateway-tree` reads: they render, translate and fix it.

pub(crate) mod fixes;
pub(crate) mod renderer;
mod sandbox;
pub(crate) mod translation;
