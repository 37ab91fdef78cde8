//! The plugin gets the results of the real kustomize and Helm, or says that its result is partial.

mod downloads;
mod generated;
mod helm;
mod kustomize;
