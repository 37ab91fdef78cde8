//! Tells the clusters about the objects in languages that the loader doesn't read, so that references to them are
//! unknown instead of wrong.

use std::sync::Arc;

use gateway_plugin_input::input::SourceFile;
use serde_json::json;

use super::format::Format;
use super::mentions::Subject;
use super::search::Inventory;
use crate::content::Content;
use crate::document::Document;

impl Inventory {
    /// The Routes and Gateways that other tools render, as unchecked objects that have only a kind and a name.
    pub(crate) fn objects_of_other_tools(&self) -> Content {
        let mut content = Content::default();
        for file in self.files.values() {
            let is_rendered_elsewhere = !matches!(file.format, Format::Manifest | Format::Other);
            if !is_rendered_elsewhere || file.obstacle.is_some() || file.chart.is_some() {
                continue;
            }
            for mention in file
                .mentions
                .iter()
                .filter(|mention| mention.subject != Subject::Policy)
            {
                content.has_unread_routes |= mention.subject == Subject::Route;
                let Some((kind, name)) = &mention.identity else {
                    continue;
                };
                let source = Arc::new(SourceFile {
                    name: file.name.clone(),
                    path: None,
                    text: String::new(),
                });
                let stub =
                    json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": kind, "metadata": {"name": name}});
                content.unchecked.push(Document::generated(&source, 1, stub));
            }
        }
        content
    }
}
