//! The part of a rollback that concerns the bot which pushed the release.

use super::{Action, Edit, Footprint, Plan};
use crate::id::IncidentId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A failed release that only bots committed; recorded since format 4.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BotRelease {
    /// The name of the newest commit's author.
    pub author: String,
    /// Its images and charts, as `name:version`.
    pub versions: BTreeSet<String>,
    /// The edits of the bot's configuration. An edit of a file that the plan also reverts includes that revert.
    pub edits: Vec<Edit>,
    /// What a person has to add, if Git does not tell the bot to skip the release.
    pub advice: Option<String>,
    /// The incident that reverted the same release first.
    pub repeats: Option<IncidentId>,
}

impl Action {
    /// The bot's release that it reverts, or brings back.
    #[must_use]
    pub fn bot_release(&self) -> Option<&BotRelease> {
        match self.footprint() {
            Footprint::Files(files) => files.bot.as_deref(),
            Footprint::Value(_) | Footprint::Operation(_) | Footprint::Counts(_) => None,
        }
    }

    /// The incident whose rollback it repeats, after a bot undid that.
    #[must_use]
    pub fn repeats(&self) -> Option<&IncidentId> {
        self.bot_release()?.repeats.as_ref()
    }

    /// The edits of a repair together with those of the bot's configuration, one for each file.
    #[must_use]
    pub fn with_bot_edits(&self, repair: &[Edit]) -> Vec<Edit> {
        let mut edits = repair.to_vec();
        if let Some(bot) = self.bot_release() {
            edits.retain(|edit| bot.edits.iter().all(|other| other.path != edit.path));
            edits.extend(bot.edits.iter().cloned());
            edits.sort();
        }
        edits
    }

    /// The same, and the new version of a chart.
    #[must_use]
    pub fn commit_edits(&self, repair: &[Edit], chart_version: Option<&Edit>) -> Vec<Edit> {
        let mut edits = self.with_bot_edits(repair);
        if let Some(edit) = chart_version {
            edits.push(edit.clone());
            edits.sort();
        }
        edits
    }
}

impl Plan {
    /// Everything that its commit changes.
    #[must_use]
    pub fn commit_edits(&self) -> Vec<Edit> {
        self.action
            .commit_edits(&self.edits, self.chart_version.as_ref())
    }
}
