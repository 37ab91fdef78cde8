//! The commands that manage an installation.

pub mod check;
pub mod install;
pub mod uninstall;
pub mod upgrade;
