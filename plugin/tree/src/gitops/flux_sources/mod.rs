//! What the files of a repository say about Flux itself: its sources, artifacts, ignore rules and version.

pub(super) mod artifacts;
pub(super) mod catalog;
pub(super) mod ignores;
pub(super) mod installation;
pub(super) mod nearest;
