//! The protocol without IO: what was asked for, what may go out now, what has to wait.

pub(super) mod addresses;
pub mod delta;
mod gate;
pub mod hold;
pub(super) mod metadata;
mod names;
pub mod push;
pub mod references;
pub mod rejection;
pub(super) mod retention;
pub mod sotw;
pub(super) mod startup;
pub mod stream;
pub mod subscription;
pub mod wire;
