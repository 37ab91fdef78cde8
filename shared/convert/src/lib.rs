//! Converts the Ingresses of ingress-nginx to Gateway API and Envoy Gateway manifests.
//!
//! `input` reads the objects, and `annotations` what each Ingress asks for. `nginx` merges them into servers as the
//! controller does. `manifests` writes objects that behave like those servers, and `proof` compares the two.

mod annotations;
mod controller;
pub mod conversion;
mod ingress;
pub mod input;
pub mod manifests;
mod nginx;
pub mod options;
pub mod proof;
mod ranges;
pub mod report;
pub mod summary;
mod syntax;
