//! Reports on proxies for people and scripts: their resources, their statistics, and the objects that their names refer
//! to.

pub mod admin;
pub mod levels;
pub mod parts;
pub mod representation;
pub mod resources;
pub mod stat_names;
pub mod traffic;
