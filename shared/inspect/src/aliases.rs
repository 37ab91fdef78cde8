//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use gateway_reports::status::StatusRow;

use crate::traffic::Traffic;

#[doc(hidden)]
impl Traffic {
    #[deprecated]
    pub fn judge(&mut self, rows: &[StatusRow]) {
        self.add_states(rows)
    }
}
