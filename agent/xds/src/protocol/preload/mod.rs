//! Keeps a listener from serving before Envoy has accepted its routes.
//!
//! Envoy requests routes and secrets only for a listener that it has. If it rejects any response of such a type, every
//! listener that waits for that type starts to serve without them. So the agent first sends the *preload listener*, which
//! requests the same routes, filter slots and secrets. The real listener follows when they are accepted, and shares them.
//!
//! The preload listener binds no port. It also waits for scoped routes, which the agent never sends. So it stays in
//! the warming state, unless it replaces another one. A starting Envoy opens no port while it has such a listener,
//! so there the real listeners go out at once, beside an empty preload listener.
//!
//! Envoy 1.39 also serves a changed route configuration before it has the secrets of a new OIDC client, and returns 503
//! meanwhile (envoyproxy/envoy#46511). So the preload listener requests those too, and the routes follow.
//!
//! Its responses are not part of a snapshot: they have their own nonces, and the ledger doesn't show them.

pub(super) mod delivery;
pub(super) mod listener;
mod secrets;
