//! The plugin's answers without an agent: from the objects in a cluster, or from two revisions of its files.

pub mod cluster;
pub mod other_controllers;
pub mod revisions;
