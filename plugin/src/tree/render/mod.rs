//! Renders kustomizations and charts with the real tools, and lets those read nothing but copies from the tree.

pub(super) mod helm;
pub(super) mod kustomize;
pub(super) mod tool;
