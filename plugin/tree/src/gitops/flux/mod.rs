//! Flux Kustomizations and HelmReleases.

mod data;
mod failures;
mod fields;
mod kustomization;
mod place;
mod post_build;
mod release;

pub(crate) use self::failures::KustomizationChecks;
pub(crate) use self::fields::with_common_metadata;
pub(crate) use self::kustomization::{is_kustomization, reads_main_branch, source};
pub(crate) use self::post_build::PostBuild;
pub(crate) use self::release::{is_release, release, unrendered_release};
