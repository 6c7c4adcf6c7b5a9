//! `regraft members`: changes of the trio itself, while it runs.

use super::act::{accepted, agreed, not_confirmed};
use super::names::parse;
use super::sync::seconds;
use super::{Exit, Failure, complain, print, read};
use clap::{Args, Subcommand};
use regraft_api::{MemberDocument, MemberRole};
use regraft_member::client::Client;
use regraft_process::clock;
use regraft_wire::admin::v1 as wire;
use regraft_wire::admin::v1::change_members_request::Change;
use std::time::Duration;
use tonic::Code;

/// How often a new member is tried for its vote.
const AGAIN_PERIOD: Duration = Duration::from_millis(500);
/// A follower that has missed so many heartbeats is not asked to lead.
const MISSED_HEARTBEATS: u64 = 4;
const TIMEOUT_DEFAULT: &str = "10m";

#[derive(Subcommand)]
pub(crate) enum Members {
    /// Add a running member; it first receives the state, and then becomes a voter
    Add(AddArgs),
    /// Remove a member permanently; its id cannot be reused
    Remove {
        /// The id of the member
        #[arg(value_parser = parse::member)]
        id: u64,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Make a member the leader
    Lead {
        /// The id of the member
        #[arg(value_parser = parse::member)]
        id: u64,
    },
    /// If this member is the leader, hand the leadership to another; run this before you stop it
    StepDown,
}

#[derive(Args)]
pub(crate) struct AddArgs {
    /// The id of the new member, which no member may have had before
    id: u64,
    /// The address at which the other members reach its `listen.raft`
    #[arg(value_name = "HOST:PORT")]
    raft: String,
    /// Replace this member, which has lost its disk or machine; the vote moves to the new member in one step
    #[arg(long, value_name = "ID", value_parser = parse::member)]
    replace: Option<u64>,
    /// Add the member as a non-voting learner
    #[arg(long, conflicts_with = "replace")]
    no_vote: bool,
    /// Exit with code 4 if the member has not caught up after this time, such as `90s` or `5m`. It keeps catching up,
    /// and you can repeat the command
    #[arg(long, default_value = TIMEOUT_DEFAULT, value_parser = seconds, value_name = "TIME")]
    timeout: u64,
}

pub(super) async fn run(mut client: Client, command: &Members) -> Result<(), Failure> {
    match command {
        Members::Add(args) => add(client, args).await,
        Members::Remove { id, yes } => {
            let question = format!("Remove member {id} permanently?");
            if !yes && !agreed(&question)? {
                return Err(not_confirmed());
            }
            print_change(client.change_members(request(Change::Remove(*id))).await)
        }
        Members::Lead { id } => {
            print_change(client.change_members(request(Change::Lead(*id))).await)
        }
        Members::StepDown => match successor(&read::known_members(&mut client).await?) {
            Ok(id) => print_change(client.change_members(request(Change::Lead(id))).await),
            Err(reason) => print(&format!("{reason}: nothing was changed\n")),
        },
    }
}

/// The follower that lacks least, if the answering member leads.
fn successor(members: &[MemberDocument]) -> Result<u64, &'static str> {
    let leads = |it: &MemberDocument| it.answering && it.role == MemberRole::Leader;
    let leader = members
        .iter()
        .find(|it| leads(it))
        .ok_or("this member is not the leader")?;
    let silent_ms = MISSED_HEARTBEATS * leader.network.unwrap_or_default().heartbeat_ms();
    let followers = members.iter().filter(|it| it.role == MemberRole::Follower);
    // A member that stopped a moment ago still counts as a follower.
    let is_silent = |it: &MemberDocument| it.last_contact_ms.is_none_or(|ms| ms > silent_ms);
    let answering = followers.filter(|it| !is_silent(it));
    let best = answering.min_by_key(|it| it.behind.unwrap_or(u64::MAX));
    best.map(|it| it.id.0)
        .ok_or("no other member can become the leader")
}

fn print_change(answer: super::act::Answer) -> Result<(), Failure> {
    accepted(answer, "get members").map(drop)
}

async fn add(mut client: Client, args: &AddArgs) -> Result<(), Failure> {
    if let Some(replaced) = args.replace {
        check_replaced(&read::members(&mut client).await?, args.id, replaced)?;
    }
    let new = wire::NewMember {
        id: args.id,
        address: args.raft.clone(),
    };
    print_change(client.change_members(request(Change::Add(new))).await)?;
    if args.no_vote {
        return Ok(());
    }
    let promotion = wire::Promotion {
        id: args.id,
        replaces: args.replace.unwrap_or_default(),
    };
    let started = clock::instant();
    let mut shown = String::new();
    loop {
        let answer = client
            .change_members(request(Change::Promote(promotion)))
            .await;
        let status = match answer {
            Err(status) if status.code() == Code::Unavailable => status,
            answer => return print_change(answer),
        };
        if started.elapsed() >= Duration::from_secs(args.timeout) {
            return Err(Failure::new(
                Exit::Unreachable,
                "NotYet",
                format!("after {}s: {}", args.timeout, status.message()),
                format!(
                    "member {} is still catching up, and cannot vote yet; repeat this command, or remove the member with `regraft members remove {}`",
                    args.id, args.id
                ),
            ));
        }
        if shown != status.message() {
            shown = status.message().to_owned();
            complain(&format!("{shown}\n"));
        }
        clock::pause(AGAIN_PERIOD).await;
    }
}

/// Before anything is changed: who gives its vote up has one, unless the same command was given before.
fn check_replaced(members: &[MemberDocument], id: u64, replaced: u64) -> Result<(), Failure> {
    let votes = |id: u64| {
        let has_none = [MemberRole::Learner, MemberRole::None];
        let mut members = members.iter();
        members.any(|it| it.id.0 == id && !has_none.contains(&it.role))
    };
    let (reason, message) = match id == replaced {
        true => ("SameMember", format!("member {id} cannot replace itself")),
        false if votes(replaced) || votes(id) => return Ok(()),
        false => (
            "NoVote",
            format!("member {replaced} cannot be replaced, because it is not a voting member"),
        ),
    };
    let action = "see the voting members with `regraft get members`";
    Err(Failure::new(Exit::Usage, reason, message, action))
}

fn request(change: Change) -> wire::ChangeMembersRequest {
    wire::ChangeMembersRequest {
        change: Some(change),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn member(id: u64, role: &str) -> MemberDocument {
        let document = json!({
            "id": id, "role": role, "address": "", "admin": null, "applied": null, "lastContactMs": null,
            "answering": false,
        });
        serde_json::from_value(document).unwrap()
    }

    #[track_caller]
    fn check(id: u64, replaced: u64, expected: Option<&str>) {
        let members = [
            member(1, "leader"),
            member(2, "follower"),
            member(3, "unknown"),
            member(4, "learner"),
            member(5, "none"),
        ];
        let told = check_replaced(&members, id, replaced);
        let told = told.err().map(|failure| failure.to_string());
        let reason = told.as_deref().and_then(|text| text.split(": ").nth(1));
        assert_eq!(reason, expected, "{told:?}");
    }

    #[test]
    fn who_is_replaced_has_a_vote_to_give() {
        check(6, 3, None);
        check(4, 2, None);
        // The command was given before, and it was done.
        check(2, 7, None);
        check(6, 6, Some("SameMember"));
        check(6, 4, Some("NoVote"));
        check(6, 5, Some("NoVote"));
        check(6, 9, Some("NoVote"));
    }
}
