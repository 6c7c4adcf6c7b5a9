//! What a person reads at a glance: everything, one application, one cluster.

use super::listing::{self, Look};
use super::page::Page;
use super::table::or_dash;
use regraft_api::{
    ApplicationDocument, ApplicationStory, ClusterStory, ListedIncident, ObjectDocument,
    ObjectsDocument, ReportDocument, StatusDocument, TargetState, Unresolved, after_colon, age,
};
use regraft_model::health::Health;
use regraft_model::problem::{Problem, Severity};
use regraft_model::text::{SubjectError, counted, quoted, without_repeats};
use regraft_model::time::Timestamp;
use regraft_state::record::Subject;
use std::collections::BTreeMap;

/// Open and unresolved incidents are all shown; of the others only the newest so many.
const ENDED_INCIDENTS_SHOWN: usize = 3;

/// Objects of an application in one cluster: more are counted.
const OBJECTS_SHOWN: usize = 20;

/// Most objects with the same problem that each get a row. A larger group gets one row, and the rest is counted.
const MAX_ALIKE_OBJECTS: usize = 3;

/// Applications in trouble that `status` lists: more are counted. One lost cluster may have thousands.
const APPLICATIONS_SHOWN: usize = 50;

/// The whole at a glance.
pub(super) fn status(status: &StatusDocument, look: Look) -> String {
    let mut out = Page::new(look.width);
    if status.stale {
        out.line(&may_be_old(status, look.now));
    }
    member(&mut out, status, look);
    repositories(&mut out, status, look);
    let below = look.indented();
    if status.members.len() > 1 {
        let members = listing::members(status.members.clone(), below);
        out.section("Members", &members);
    }
    if !status.clusters.is_empty() {
        let clusters = listing::clusters(status.clusters.clone(), below);
        out.section("Clusters", &clusters);
    }
    applications(&mut out, &status.applications, below);
    incidents(&mut out, &status.incidents, below);
    if let Some(report) = &status.report {
        waits(&mut out, report);
    }
    out.into_text()
}

/// The warning before what a member shows without proof.
pub(super) fn may_be_old(status: &StatusDocument, now: Timestamp) -> String {
    let since = match status.confirmed_at {
        Some(at) => format!("for {}", age(at, now)),
        None => "since it started".to_owned(),
    };
    format!(
        "! this data may be stale: member {} has not reached the other members {since}; ask another member",
        status.member
    )
}

fn member(out: &mut Page, status: &StatusDocument, look: Look) {
    let leader = match status.leader {
        Some(leader) if leader == status.member => "is the leader".to_owned(),
        Some(leader) => format!("follows member {leader}"),
        None => "has no leader, so nothing can change until the members elect one".to_owned(),
    };
    out.line(&format!(
        "Member {} ({}) {leader}",
        status.member, status.name
    ));
    out.line(&format!(
        "  version {}, up {}, Raft term {}, log entry {}",
        status.version,
        age(status.started_at, look.now),
        status.term,
        status.applied
    ));
    let installation = status.installation.as_deref();
    out.line(&format!(
        "  installation {}",
        installation.unwrap_or("not initialised yet")
    ));
    out.notes("", &listing::full_disks(&status.members));
    out.notes("", &listing::sicknesses(&status.members));
    for suspension in &status.suspensions {
        out.line(&format!(
            "! {} suspended {} {} ago{}",
            by_name(&quoted(&suspension.actor)),
            match &suspension.subject {
                Subject::All => "all applications".to_owned(),
                subject => subject.to_string(),
            },
            age(suspension.at, look.now),
            after_colon(&quoted(&suspension.reason))
        ));
    }
}

/// Earlier versions recorded the user of a socket by number.
fn by_name(text: &str) -> String {
    match text.strip_prefix("unix/0") {
        Some(rest) if !rest.starts_with(|c: char| c.is_ascii_digit()) => format!("root{rest}"),
        _ => text.to_owned(),
    }
}

fn repositories(out: &mut Page, status: &StatusDocument, look: Look) {
    out.heading("Repositories");
    if status.heads.is_empty() {
        out.line("  regraft has not yet read any repository that you may see");
    }
    for head in &status.heads {
        out.line(&format!(
            "  {}: branch {} moved to {} {} ago",
            head.repository,
            head.branch,
            head.revision.short(),
            age(head.recorded_at, look.now)
        ));
        if let Some(why) = &head.frozen {
            out.line(&format!(
                    "  ! repairs are paused: {why}; review the Git history, then run `regraft resume --repository {}`",
                    head.repository
                ),
            );
        }
    }
    for repository in &status.repositories {
        let (name, why) = (&repository.name, after_colon(&repository.message));
        if !repository.configured {
            out.line(&format!("  ! no configuration was read from {name}{why}"));
        } else if repository.problem.is_some() {
            out.line(&format!("  ! regraft cannot read {name}{why}"));
        }
    }
    out.notes("  ", &listing::refused(&status.applications));
}

fn applications(out: &mut Page, all: &[ApplicationDocument], below: Look) {
    let mut counts: BTreeMap<TargetState, usize> = BTreeMap::new();
    for row in all {
        *counts.entry(row.state()).or_default() += 1;
    }
    let troubled = match listing::troubled(&counts).as_str() {
        "" => String::new(),
        troubled => format!("; {troubled}"),
    };
    out.heading(&format!(
        "Applications: {} of {} are synced and healthy{troubled}",
        counts.get(&TargetState::Healthy).unwrap_or(&0),
        all.len()
    ));
    // An unresolved warning, such as a leak, leaves an application healthy.
    let rest = all
        .iter()
        .filter(|row| row.state() != TargetState::Healthy || row.unresolved_incident.is_some());
    let mut rest: Vec<_> = rest.collect();
    // Those of a lost cluster are all alike, so they are the first to go.
    rest.sort_by_key(|row| (row.state() == TargetState::Unreachable, row.state()));
    let hidden = rest.split_off(rest.len().min(APPLICATIONS_SHOWN)).len();
    if !rest.is_empty() {
        let shown = rest.into_iter().cloned().collect();
        out.indented(&listing::applications(shown, below));
    }
    if hidden > 0 {
        out.line(&format!(
            "  and {hidden} more: `regraft get applications` lists them all"
        ));
    }
}

fn incidents(out: &mut Page, all: &[ListedIncident], below: Look) {
    let (unfinished, mut ended): (Vec<_>, Vec<_>) = all
        .iter()
        .cloned()
        .partition(|row| row.is_open() || row.unresolved.is_some());
    let open = all.iter().filter(|row| row.is_open()).count();
    let mut counts = vec![format!("{open} open")];
    for state in [Unresolved::Failing, Unresolved::Unknown] {
        let count = all
            .iter()
            .filter(|row| row.unresolved == Some(state))
            .count();
        if count > 0 {
            counts.push(format!("{count} {}", listing::unresolved(state)));
        }
    }
    counts.push(format!("{} ended", ended.len()));
    out.heading(&format!("Incidents: {}", counts.join(", ")));
    ended.sort_by_key(|incident| std::cmp::Reverse(incident.ended_at));
    let shown: Vec<_> = unfinished
        .into_iter()
        .chain(ended.into_iter().take(ENDED_INCIDENTS_SHOWN))
        .collect();
    if !shown.is_empty() {
        out.indented(&listing::incidents(shown, below));
    }
}

/// What keeps this member from going on, one line each.
fn waits(out: &mut Page, report: &ReportDocument) {
    let unreadable = report.unreadable.iter().map(|(name, why)| {
        let subject = format!("repository {name}");
        SubjectError::new(&subject, format!("  regraft cannot read {subject}: {why}"))
    });
    let unseen = report.clusters.iter().filter_map(|(name, why)| {
        let subject = format!("cluster {name}");
        let text = format!("  regraft cannot access {subject}: {}", why.as_ref()?);
        Some(SubjectError::new(subject, text))
    });
    let is_error = |problem: &&Problem| problem.severity == Severity::Error;
    let all = || report.problems.values().flatten();
    let errors = all().filter(is_error).map(problem_line);
    let warnings = all().filter(|problem| !is_error(problem)).map(problem_line);
    listed(out, "Problems", unreadable.chain(unseen).chain(errors));
    listed(out, "Warnings", warnings);
}

/// Lists errors under a heading, each cause once. Prints nothing if there are none.
fn listed(out: &mut Page, title: &str, errors: impl Iterator<Item = SubjectError>) {
    let lines = without_repeats(errors);
    if !lines.is_empty() {
        out.heading(title);
    }
    for text in lines {
        out.line(&text);
    }
}

/// As compilers print them, so that editors find the place.
fn problem_line(problem: &Problem) -> SubjectError {
    let next = match problem.action.as_str() {
        "" => String::new(),
        action => format!("; next: {action}"),
    };
    let text = format!(
        "  {}: {}: {}{next}",
        problem.location, problem.reason, problem.message
    );
    SubjectError::new(&problem.location, text)
}

/// One application: each of its clusters, and what is in the way.
pub(super) fn application(story: &ApplicationStory, look: Look) -> String {
    let mut out = Page::new(look.width);
    out.line(&format!("Application {}", story.name));
    if let Some(state) = story.state {
        out.field("State", state.title());
    }
    if let Some(first) = story.targets.first() {
        out.field("Repository", or_dash(first.repository.as_str()));
        out.field("Path", or_dash(&first.path));
        out.field("Head", listing::short(first.head.as_ref()));
        out.field("Mode", first.mode);
        if let Some(deployer) = &first.deployer {
            out.field("Deployed by", deployer);
        }
        if let Some(why) = &first.suspended {
            out.line(&format!("  ! {}", by_name(why)));
        }
    }
    out.notes("  ", &listing::refused(&story.targets));
    for target in &story.targets {
        out.heading(&format!("In {}", target.cluster));
        one_target(&mut out, target, look);
        let mut known = story.objects.iter();
        if let Some(objects) = known.find(|it| it.cluster == target.cluster) {
            self::objects(&mut out, objects, look);
        }
    }
    if !story.incidents.is_empty() {
        let rows = listing::incidents(story.incidents.clone(), look.indented());
        out.section("Incidents", &rows);
    }
    listed(
        &mut out,
        "Problems",
        story.problems.iter().map(problem_line),
    );
    out.into_text()
}

/// The objects of a target, the worst first.
fn objects(out: &mut Page, objects: &ObjectsDocument, look: Look) {
    if let Some(why) = &objects.message {
        out.line(&format!("  regraft cannot list the objects: {why}"));
        return;
    }
    let (mut shown, repeats) = without_alike(&objects.objects);
    let more = shown.split_off(shown.len().min(OBJECTS_SHOWN)).len();
    if !shown.is_empty() {
        out.indented(&listing::objects(shown, look.indented()));
    }
    for line in &repeats {
        out.line(line);
    }
    if more > 0 {
        out.line(&format!("  and {more} more; `-o json` lists them all"));
    }
}

/// Keeps the first of many objects with the same problem, and gives a line for each such group that counts the others.
fn without_alike(objects: &[ObjectDocument]) -> (Vec<ObjectDocument>, Vec<String>) {
    let problem = |object: &ObjectDocument| {
        (
            object.health.to_string(),
            object.reason.clone(),
            object.message.clone(),
        )
    };
    let mut groups: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for (index, object) in objects.iter().enumerate() {
        if object.health != Health::Healthy {
            groups.entry(problem(object)).or_default().push(index);
        }
    }
    let (mut kept, mut lines) = (Vec::new(), Vec::new());
    for (index, object) in objects.iter().enumerate() {
        match groups.get(&problem(object)) {
            Some(group) if group.len() > MAX_ALIKE_OBJECTS => {
                if group.first() == Some(&index) {
                    kept.push(object.clone());
                    lines.push(format!(
                        "  {} more objects are {} like {} {}; `-o json` lists them",
                        group.len() - 1,
                        object.health,
                        object.kind,
                        object.name
                    ));
                }
            }
            _ => kept.push(object.clone()),
        }
    }
    (kept, lines)
}

fn one_target(out: &mut Page, target: &ApplicationDocument, look: Look) {
    let member = target.member.map_or_else(
        || "no member".to_owned(),
        |member| format!("member {member}"),
    );
    let sync = target.sync.to_string();
    let reason = match target.reason == sync {
        true => String::new(),
        false => format!(" ({})", target.reason),
    };
    out.field("State", target.state().title());
    let message = match target.state {
        Some(_) => target.state_message.clone(),
        None => listing::message(target),
    };
    if !message.is_empty() {
        out.field("Message", message);
    }
    out.field("Sync", format!("{sync}{reason}"));
    let since = age(target.since, look.now);
    let scope = if target.is_corrected() {
        " (objects only)"
    } else {
        ""
    };
    out.field("Health", format!("{} for {since}{scope}", target.health));
    let when = |verb: &str, at: Option<Timestamp>| match at {
        Some(at) => format!(", {verb}{} ago", age(at, look.now)),
        None => String::new(),
    };
    // An application of another tool may come from no commit.
    let revision = target.revision.as_ref();
    let applied = listing::short(revision.filter(|it| !it.0.is_empty()));
    out.field("Applied", applied + &when("", target.applied_at));
    let verified = listing::verified(target);
    out.field("Verified", verified + &when("applied ", target.verified_at));
    out.field("Handled by", member);
    for failure in &target.failures {
        out.line(&format!("  ! {failure}"));
    }
    if let Some(deletion) = &target.pending_deletion {
        out.line(&format!(
            "  ! regraft needs your confirmation to delete {}; run `regraft confirm-delete {} --cluster {}`",
            counted(deletion.objects.len(), "object"),
            target.name,
            target.cluster
        ));
    }
    if let Some(incident) = &target.incident {
        out.line(&format!(
            "  ! open incident: `regraft describe incident {incident}`"
        ));
    }
    if let Some(incident) = &target.unresolved_incident {
        out.line(&format!(
            "  ! unresolved incident: `regraft describe incident {incident}`"
        ));
    }
}

/// One cluster: whether it is reached, and what is in it.
pub(super) fn cluster(story: &ClusterStory, look: Look) -> String {
    let mut out = Page::new(look.width);
    let cluster = &story.cluster;
    out.line(&format!("Cluster {}", cluster.name));
    out.line(&format!(
        "  {}, as member {} sees it{}",
        cluster.connection,
        cluster.member,
        after_colon(&cluster.message)
    ));
    let uid = cluster.uid.as_deref().unwrap_or_default();
    out.line(&format!(
        "  version {}, uid {}, first seen {} ago",
        or_dash(&cluster.version),
        or_dash(uid),
        age(cluster.known_since.unwrap_or_default(), look.now)
    ));
    if cluster.suspend {
        out.line("  ! suspended in Git");
    }
    let below = look.indented();
    if !story.targets.is_empty() {
        let rows = listing::applications(story.targets.clone(), below);
        out.section("Applications", &rows);
    }
    if !story.incidents.is_empty() {
        let rows = listing::incidents(story.incidents.clone(), below);
        out.section("Incidents", &rows);
    }
    out.into_text()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_objects_with_the_same_problem_get_one_row() {
        let objects = |count: usize, health: Health| -> Vec<ObjectDocument> {
            let object = |number: usize| ObjectDocument {
                group: String::new(),
                kind: "ConfigMap".to_owned(),
                namespace: "lost".to_owned(),
                name: format!("c{number}"),
                health,
                reason: "NotFound".to_owned(),
                message: "does not exist".to_owned(),
            };
            (0..count).map(object).collect()
        };
        let (kept, lines) = without_alike(&objects(20, Health::Missing));
        assert_eq!(kept.len(), 1);
        assert_eq!(
            lines,
            ["  19 more objects are Missing like ConfigMap c0; `-o json` lists them"]
        );
        assert_eq!(without_alike(&objects(3, Health::Missing)).0.len(), 3);
        assert_eq!(without_alike(&objects(20, Health::Healthy)).0.len(), 20);
    }
}
