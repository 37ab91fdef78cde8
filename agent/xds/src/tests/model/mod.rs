//! The server against a model of Envoy. `tests/README.md` says what is checked, and how to repeat a seed.

mod delivery;
mod fleet;
mod random;
mod real_envoy;
mod regressions;
mod replay;
mod run;
mod seeds;
mod server;
mod serving;
mod step;
mod subscriptions;
mod trials;
mod world;
