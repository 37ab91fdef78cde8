//! The commands that manage an installation.

pub mod check;
pub mod install;
mod prepared;
pub mod uninstall;
pub mod upgrade;
