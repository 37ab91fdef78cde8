//! The protocol without IO: what was asked for, what may go out now, what has to wait.

pub(crate) mod addresses;
pub mod delta;
pub(crate) mod filter_chain;
mod gate;
pub mod hold;
mod interim;
mod listener_names;
pub(crate) mod metadata;
mod names;
mod preload;
mod proxy;
pub mod push;
pub mod references;
pub mod rejection;
pub mod response;
pub(crate) mod retention;
pub mod slots;
pub mod sotw;
pub(crate) mod startup;
pub mod stream;
pub mod subscription;
