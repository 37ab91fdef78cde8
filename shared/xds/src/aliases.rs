//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use std::sync::Arc;

use crate::table::hashed_name::HASH_MARK;
use crate::table::{Resource, ResourcesOfType};

#[doc(hidden)]
impl ResourcesOfType {
    #[deprecated]
    pub fn by_usual_name(&self, usual: &str) -> impl Iterator<Item = &Arc<Resource>> + use<'_> {
        let hashed = self.starting_with(format!("{usual}{HASH_MARK}"));
        self.get(usual).into_iter().chain(hashed)
    }
}
