//! What people do: commit, revert, reset, break and rearrange files, edit by hand, suspend, approve, forbid.

mod arrange;
mod by_hand;
mod commits;
mod order;
mod words;

pub(crate) use arrange::{Arrangement, has_arrangements};

use crate::content::Flavour;
use crate::world::World;
use regraft_model::id::{ApplicationName, BranchName, IncidentId};
use regraft_state::command::Command;

/// One thing a person does. What does not fit the moment is left out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Deed {
    ReleaseGood {
        application: String,
    },
    BreakImage {
        application: String,
    },
    ReleaseBad {
        application: String,
    },
    FixImage {
        application: String,
    },
    TouchConfig {
        application: String,
    },
    TouchOther {
        than: String,
    },
    AddExtra {
        application: String,
    },
    RemoveExtras {
        application: String,
        most: usize,
    },
    MakeUnreadable {
        application: String,
    },
    MakeReadable,
    BreakConfiguration,
    DeleteApplication {
        application: String,
    },
    RestoreApplications,
    Reset {
        commits: usize,
    },
    Rewrite,
    UndoOurs {
        incident: IncidentId,
    },
    UndoLatest,
    EditByHand {
        cluster: usize,
    },
    DeleteByHand {
        cluster: usize,
    },
    SuspendAll,
    ResumeAll,
    SyncNow {
        application: String,
    },
    Approve,
    Forbid,
    MergeProposal {
        branch: BranchName,
    },
    ImproveProposal {
        branch: BranchName,
    },
    ForbidIncident {
        incident: IncidentId,
    },
    ConfirmDeletions,
    ForgetChangedClusters,
    MakeAllGood,
    Mitigate {
        workload: String,
    },
    ReleaseService {
        service: &'static str,
        flavour: Flavour,
    },
    ReleaseLeaky {
        workload: String,
    },
    Arrange {
        application: String,
        how: Arrangement,
    },
}

impl Deed {
    /// Whether it belongs to the quiet phase.
    fn puts_in_order(&self) -> bool {
        matches!(
            self,
            Deed::MakeAllGood
                | Deed::ResumeAll
                | Deed::ForgetChangedClusters
                | Deed::ConfirmDeletions
        )
    }
}

impl World {
    pub(crate) fn carry_out(&mut self, deed: Deed) {
        if self.is_calm && !deed.puts_in_order() {
            return;
        }
        match deed {
            Deed::ReleaseGood { application } | Deed::FixImage { application } => {
                self.set_image(&application, Flavour::Good);
            }
            Deed::BreakImage { application } => self.break_image(&application),
            Deed::ReleaseBad { application } => self.release_bad(&application),
            Deed::TouchConfig { application } => self.touch_config(&application),
            Deed::TouchOther { than } => self.touch_other(&than),
            Deed::AddExtra { application } => self.add_extra(&application),
            Deed::RemoveExtras { application, most } => self.remove_extras(&application, most),
            Deed::MakeUnreadable { application } => self.make_unreadable(&application),
            Deed::MakeReadable => self.make_readable(),
            Deed::BreakConfiguration => self.break_configuration(),
            Deed::DeleteApplication { application } => self.delete_application(&application),
            Deed::RestoreApplications => self.restore_applications(),
            Deed::Reset { commits } => self.reset(commits),
            Deed::Rewrite => self.rewrite(),
            Deed::UndoOurs { incident } => self.undo(Some(&incident)),
            Deed::UndoLatest => self.undo(None),
            Deed::EditByHand { cluster } => self.edit_by_hand(cluster),
            Deed::DeleteByHand { cluster } => self.delete_by_hand(cluster),
            Deed::SuspendAll => self.suspend_all(),
            Deed::ResumeAll => self.resume_all(),
            Deed::SyncNow { application } => self.say(Command::SyncNow {
                application: ApplicationName(application),
            }),
            Deed::Approve => self.approve_or_forbid(true),
            Deed::Forbid => self.approve_or_forbid(false),
            Deed::MergeProposal { branch } => self.merge_proposal(&branch),
            Deed::ImproveProposal { branch } => self.improve_proposal(&branch),
            Deed::ForbidIncident { incident } => self.forbid(incident),
            Deed::ConfirmDeletions => self.confirm_deletions(),
            Deed::ForgetChangedClusters => self.forget_changed_clusters(),
            Deed::MakeAllGood => self.make_all_good(),
            Deed::Mitigate { workload } => self.mitigate(&workload),
            Deed::ReleaseService { service, flavour } => self.release_service(service, flavour),
            Deed::ReleaseLeaky { workload } => self.release_leaky(&workload),
            Deed::Arrange { application, how } => self.arrange(&application, how),
        }
    }
}
