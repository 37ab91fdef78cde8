//! Finds the faults and warnings that files have about one object.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_resources::decode::ManifestFinding as Remark;

use crate::facts::ExplainContext;
use crate::indexes::values::RemarkIndex;

impl RemarkIndex {
    fn new(remarks: &[Remark]) -> Self {
        let mut positions: BTreeMap<(String, ObjectKey), Vec<usize>> = BTreeMap::new();
        for (position, remark) in remarks.iter().enumerate() {
            for (kind, key) in remark.objects() {
                positions.entry((kind.to_owned(), key)).or_default().push(position);
            }
        }
        Self(positions)
    }

    fn find<'r>(&self, remarks: &'r [Remark], kind: &str, key: &ObjectKey) -> Vec<&'r Remark> {
        if remarks.is_empty() {
            return Vec::new();
        }
        let positions = self.0.get(&(kind.to_owned(), key.clone())).into_iter().flatten();
        positions.filter_map(|position| remarks.get(*position)).collect()
    }
}

impl<'a> ExplainContext<'a> {
    /// The faults in files that are about one object.
    pub(crate) fn faults_about(&self, kind: &str, key: &ObjectKey) -> Vec<&'a Remark> {
        let faults = &self.sources.faults;
        self.indexes
            .file_faults
            .once(|| RemarkIndex::new(faults))
            .find(faults, kind, key)
    }

    /// The warnings in files that are about one object.
    pub(crate) fn warnings_about(&self, kind: &str, key: &ObjectKey) -> Vec<&'a Remark> {
        let warnings = &self.sources.warnings;
        self.indexes
            .file_warnings
            .once(|| RemarkIndex::new(warnings))
            .find(warnings, kind, key)
    }
}
