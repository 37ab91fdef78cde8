//! What follows the rejection of a filter, which may have been lost with an earlier stream.
//!
//! Envoy stores a filter first, and then loads it. So after a NACK the slot has stored the rejected filter. Envoy acknowledges
//! that filter without loading it if it comes again, and rejects each new listener that has the slot. Freeing the slot
//! *resets* it.
//!
//! A NACK resets its slot at once. A filter only goes into a free slot, so a slot that a reconnecting proxy reports with a
//! filter needs no reset. Each other one is reset before it takes a filter, or when the proxy rejects a listener. A reconnect
//! alone sends nothing.

use std::sync::Arc;

use super::pin::SlotPin;
use super::state::ProxySlots;

impl ProxySlots {
    /// Resets each slot that may have stored a rejected filter. Returns whether there was one.
    pub(in crate::protocol) fn reset_all(&mut self) -> bool {
        let doubtful = self.slots.iter().filter(|(_, slot)| slot.may_store_rejected);
        let names: Vec<_> = doubtful.map(|(name, _)| Arc::clone(name)).collect();
        self.send(&names.iter().collect::<Vec<_>>(), None, &SlotPin::None);
        !names.is_empty()
    }
}
