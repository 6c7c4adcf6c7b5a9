//! What a pull request would change in the clusters: a part of its one comment.

use crate::text::markdown::Page;
use regraft_api::{ObjectChange, ObjectDiffDocument};
use regraft_model::{ApplicationName, ClusterName};

/// The diffs of all applications share this room.
const MAX_DIFF_BYTES: usize = 14_000;
const MAX_WARNING_BYTES: usize = 5000;
const MAX_EFFECTS: usize = 12;
const MAX_NAMED_CLUSTERS: usize = 5;

/// The change of one application, in the clusters that get the same.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Effect {
    /// The application.
    pub application: ApplicationName,
    /// The clusters.
    pub clusters: Vec<ClusterName>,
    /// The objects that differ, without secrets.
    pub objects: Vec<ObjectDiffDocument>,
    /// A sentence for each service that it cuts off, with the callers.
    pub cut_off: Vec<String>,
}

impl Effect {
    fn place(&self) -> String {
        let named = Vec::from_iter(
            self.clusters
                .iter()
                .take(MAX_NAMED_CLUSTERS)
                .map(ClusterName::as_str),
        )
        .join(", ");
        match self.clusters.len().saturating_sub(MAX_NAMED_CLUSTERS) {
            0 => named,
            more => format!("{named} and {more} more"),
        }
    }
}

/// Deletions come first, and no long diff can crowd them out.
pub(crate) fn write(page: &mut Page, effects: &[Effect]) {
    let is_deletion = |object: &&ObjectDiffDocument| object.change == ObjectChange::Deletes;
    let deletions = effects.iter().flat_map(|effect| {
        effect
            .objects
            .iter()
            .filter(is_deletion)
            .map(|deleted| format!("`{}` in {}", deleted.object, effect.place()))
    });
    let cut_off = effects
        .iter()
        .flat_map(|effect| effect.cut_off.iter().cloned());
    for (heading, lines) in [
        ("Deletes", Vec::from_iter(deletions)),
        ("Cuts off", Vec::from_iter(cut_off)),
    ] {
        if !lines.is_empty() {
            page.heading(heading);
            page.list(&lines, MAX_WARNING_BYTES);
        }
    }
    let diffs = effects.iter().map(|effect| {
        let others = effect.objects.iter().filter(|object| !is_deletion(object));
        (
            effect,
            String::from_iter(
                others.map(|changed| format!("# {}\n{}", changed.object, changed.diff)),
            ),
        )
    });
    let diffs = Vec::from_iter(diffs.filter(|(_, diff)| !diff.is_empty()));
    if !diffs.is_empty() {
        page.heading("Changes");
    }
    for (effect, diff) in diffs.iter().take(MAX_EFFECTS) {
        page.paragraph(&format!("{} in {}:", effect.application, effect.place()));
        page.code("diff", diff, MAX_DIFF_BYTES / diffs.len().min(MAX_EFFECTS));
    }
    if diffs.len() > MAX_EFFECTS {
        page.paragraph(&format!("Diffs left out: {}.", diffs.len() - MAX_EFFECTS));
    }
}
