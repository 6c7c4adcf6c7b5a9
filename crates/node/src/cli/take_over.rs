//! `regraft take-over`: what an installation left that is gone for good, as after a lost disk.

use super::act::{agreed, not_confirmed, print_answer};
use super::deployer::{self, OwnCommand};
use super::{Failure, print, read};
use clap::Args;
use regraft_api::ApplicationDocument;
use regraft_member::client::Client;
use regraft_wire::admin::v1 as wire;

/// Applications that are named before the rest is counted.
const NAMED_MAX: usize = 20;

#[derive(Args)]
pub(crate) struct TakeOverArgs {
    /// The id of the lost installation, as the message of a blocked application shows it
    installation: String,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(mut client: Client, args: &TakeOverArgs) -> Result<(), Failure> {
    let id = &args.installation;
    deployer::check(&mut client, id, OwnCommand::TakeOver).await?;
    let held = held_by(id, read::all_targets(&mut client).await?);
    // Where nothing is, the member says so.
    if !held.is_empty() {
        print(&question(id, &held))?;
        if !args.yes && !agreed(&format!("Has `{id}` stopped permanently?"))? {
            return Err(not_confirmed());
        }
    }
    let request = wire::TakeOverRequest {
        installation: id.clone(),
    };
    print_answer(client.take_over(request).await)
}

/// The applications that wait for an installation.
fn held_by(installation: &str, targets: Vec<ApplicationDocument>) -> Vec<ApplicationDocument> {
    let held = |target: &ApplicationDocument| target.is_held_by(installation);
    targets.into_iter().filter(held).collect()
}

fn question(installation: &str, held: &[ApplicationDocument]) -> String {
    let mut text = format!("The old installation `{installation}` manages these applications:\n");
    for target in held.iter().take(NAMED_MAX) {
        text.push_str(&format!("  {} in {}\n", target.name, target.cluster));
    }
    if let Some(more) = held.len().checked_sub(NAMED_MAX).filter(|more| *more > 0) {
        text.push_str(&format!("  and {more} more\n"));
    }
    text.push_str(
        "This installation will take over that id and those applications. Make sure that the old installation has stopped: two installations with the same id \
         undo each other's work.\nThe old one's incidents, vetoes and suspensions are lost. To keep them, restore a backup with \
         `regraft restore` instead.\n",
    );
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn target(name: &str, reason: &str, message: &str) -> ApplicationDocument {
        serde_json::from_value(json!({
            "name": name, "cluster": "eu", "repository": "fleet", "path": "apps", "mode": "auto", "member": 1,
            "head": null, "revision": null, "sync": "Blocked", "reason": reason, "message": message,
            "health": "Unknown", "since": 0, "appliedAt": null, "verified": null, "verifiedAt": null, "workloads": 0,
            "failures": [], "incident": null, "suspended": null, "pendingDeletion": null,
        }))
        .unwrap()
    }

    #[test]
    fn who_is_asked_reads_what_is_taken_over_and_what_is_not() {
        let held = held_by(
            "0a1b",
            vec![
                target("shop", "ForeignInstallation", "reconciled by `0a1b`"),
                target("cart", "ForeignInstallation", "reconciled by `0a1b2`"),
                target("blog", "RenderProblems", "`0a1b` is no number"),
                ApplicationDocument {
                    held_by: ["0a1b".to_owned()].into(),
                    ..target("wiki", "ForeignInstallation", "in other words")
                },
            ],
        );
        insta::assert_snapshot!(question("0a1b", &held), @"
        The old installation `0a1b` manages these applications:
          shop in eu
          wiki in eu
        This installation will take over that id and those applications. Make sure that the old installation has stopped: two installations with the same id undo each other's work.
        The old one's incidents, vetoes and suspensions are lost. To keep them, restore a backup with `regraft restore` instead.
        ");
    }
}
