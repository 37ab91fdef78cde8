//! Finds the names that a suggestion may give for a missing object.

use std::rc::Rc;
use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;

use super::names::{NameIndex, SimilarNames};
use crate::facts::ExplainContext;

impl ExplainContext<'_> {
    /// The names that suggestions may give for the `missing` object of `kind`, from its namespace.
    pub(crate) fn similar_names(&self, kind: &str, missing: &ObjectKey) -> Rc<SimilarNames> {
        let index = self
            .indexes
            .names_in_namespace
            .get(&(kind.to_owned(), Arc::clone(&missing.namespace)), || {
                let Some(known) = ObjectKind::named(kind) else {
                    return NameIndex::new(Vec::new());
                };
                let keys = self.outcome.resources.keys_in(kind, &missing.namespace);
                NameIndex::new(self.visible(known.names().plural, keys.into_iter()))
            });
        index.similar(missing)
    }
}
