//! Fills a proxy's [filter slots](gateway_xds::filter_slots), and makes its routes name them.
//!
//! 1. A new filter goes into a slot that no route names.
//! 2. When the proxy has acknowledged all their filters, it gets the routes. If it rejects one, the old routes stay (`rejection`).
//! 3. After the drain time, an old filter is replaced with one that returns 500. One that downloads keys stays (`pinning`).
//! 4. When those leave no room, the proxy gets a listener with new slots (`renewal`).
//!
//! The proxy is the only record of its slots. It reports them when it reconnects, so all replicas agree on them.

mod delivery;
mod interim;
mod pin;
mod pinning;
mod rejection;
mod renewal;
pub(super) mod state;
#[cfg(test)]
mod tests;
pub mod version;
