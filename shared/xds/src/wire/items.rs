//! Finds the virtual hosts or routes that an earlier version of their message also has.

use crate::message::decode::fields;

/// How many neighbors can be changed or removed at once, before the items after them aren't recognized.
const LOOKAHEAD: usize = 32;

/// The remaining items of a message: the contents of its fields with one number.
#[derive(Clone, Debug)]
pub(super) struct EarlierItems<'m> {
    rest: &'m [u8],
    number: u32,
}

impl<'m> EarlierItems<'m> {
    pub(super) const fn new(message: &'m [u8], number: u32) -> Self {
        Self { rest: message, number }
    }

    /// How many items come before `item`, if it is among the next few.
    pub(super) fn distance_to(&self, item: &[u8]) -> Option<usize> {
        self.clone().take(LOOKAHEAD).position(|candidate| candidate == item)
    }

    /// The next item, which a changed item most likely replaces. Empty if there is none.
    pub(super) fn peek(&self) -> &'m [u8] {
        self.clone().next().unwrap_or_default()
    }

    /// Passes the next item, if it is `item`. That is the usual case.
    pub(super) fn pass(&mut self, item: &[u8]) -> bool {
        let mut ahead = self.clone();
        let is_next = ahead.next() == Some(item);
        if is_next {
            *self = ahead;
        }
        is_next
    }
}

impl<'m> Iterator for EarlierItems<'m> {
    type Item = &'m [u8];

    fn next(&mut self) -> Option<&'m [u8]> {
        let message = self.rest;
        let field = fields(message).find(|field| field.number == self.number)?;
        self.rest = message.get(field.whole.end..)?;
        field.content_in(message)
    }
}
