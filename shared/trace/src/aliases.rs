//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use crate::report::LiveResult;

#[doc(hidden)]
impl LiveResult {
    #[deprecated]
    pub fn is_well(&self) -> bool {
        self.is_as_predicted()
    }
}
