//! Keeps approximate objects away from a running cluster, which has the real ones.

use gateway_findings::words::list;

use crate::cluster::TreeCluster;

impl TreeCluster {
    /// Removes the objects that were made from the values of charts, and lists them as not checked.
    pub fn remove_approximate_objects(&mut self) {
        let approximate = self.documents.iter().filter(|(_, document)| document.is_approximate);
        let names: Vec<String> = approximate.map(|((kind, key), _)| format!("{kind} {key}")).collect();
        if names.is_empty() {
            return;
        }

        self.objects.retain(|decoded| {
            let id = (decoded.object.kind().to_owned(), decoded.object.key());
            !self.documents.get(&id).is_some_and(|document| document.is_approximate)
        });
        self.documents.retain(|_, document| !document.is_approximate);
        self.sources.unknowns.approximate.clear();
        self.not_checked.push(format!(
            "{}: only approximate without the chart; to render it, pass --download or --chart-dir DIR",
            list(names, "and")
        ));
    }
}
