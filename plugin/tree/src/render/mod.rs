//! Renders kustomizations and charts with the real tools, and lets those read nothing but copies from the tree.

mod allowed;
mod ambiguous;
pub(crate) mod go_yaml;
pub(crate) mod helm;
pub(crate) mod kustomize;
pub mod tool;
