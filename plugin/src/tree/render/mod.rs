//! Renders kustomizations and charts with the real tools, and lets those read nothing but copies from the tree.

mod allowed;
mod ambiguous;
pub(super) mod go_yaml;
pub(super) mod helm;
pub(super) mod kustomize;
pub(super) mod sandbox;
pub(super) mod tool;
