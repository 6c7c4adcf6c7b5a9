//! Typed lists, such as a `ConfigMapList`. The API server leaves `kind` and `apiVersion` out of their items.

use crate::yaml::{Content, Key, Node};

/// Longest `kind` or `apiVersion` that items get: a group of 253 bytes with its version. Each item takes a copy.
const MAX_TYPE_BYTES: usize = 320;

/// The fields that a list gives its items; none for a plain `List`.
pub(crate) struct ItemType(Vec<(&'static str, String)>);

impl ItemType {
    pub(crate) fn of(list: &Node) -> Self {
        let text = |field| {
            let text = list.get(field).and_then(Node::text);
            text.filter(|text| text.len() <= MAX_TYPE_BYTES)
        };
        let kind = text("kind").and_then(|kind| kind.strip_suffix("List"));
        let Some(kind) = kind.filter(|kind| !kind.is_empty()) else {
            return Self(Vec::new());
        };
        let mut fields = vec![("kind", kind.to_owned())];
        fields.extend(text("apiVersion").map(|version| ("apiVersion", version.to_owned())));
        Self(fields)
    }

    /// Adds the fields to an item that has neither, as kubectl does.
    pub(crate) fn complete(&self, item: &mut Node) {
        if item.get("kind").is_some() || item.get("apiVersion").is_some() {
            return;
        }
        let at = item.at;
        if let Content::Map(entries) = &mut item.content {
            entries.extend(self.0.iter().map(|(field, value)| {
                let (text, content) = ((*field).to_owned(), Content::Text(value.clone()));
                (Key { at, text }, Node { at, content })
            }));
        }
    }
}
