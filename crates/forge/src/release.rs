//! Tells authors the verdict on their release, and warns a pull request of a version that has failed.

use crate::status::{State, Status};
use crate::text::BODY_BYTES_MAX;
use crate::text::markdown::Page;
use crate::{Error, Forge, PullState};
use regraft_api::{Arrival, FailedVersion, ReleaseDocument};
use regraft_model::ApplicationName;
use regraft_model::history::ReleaseVerdict;
use regraft_model::version::BadVersion;

/// The status of a pull request. It is outside `regraft/`, whose statuses belong to the head of the branch.
const VERSIONS: &str = "regraft-versions";
const MARKER: &str = "<!-- regraft verdict -->\n";
/// Begins the part of one application in the comment.
const PART: &str = "<!-- regraft release of ";
const MAX_LIST_BYTES: usize = 3000;

/// The status `regraft-release/NAME` for the commit of a release.
#[must_use]
pub fn status(application: &ApplicationName, release: &ReleaseDocument) -> Status {
    let (state, word) = match release.verdict {
        ReleaseVerdict::Good => (State::Success, "Good"),
        ReleaseVerdict::TooLittleTraffic => (State::Success, "Too little traffic to tell"),
        ReleaseVerdict::Replaced => (State::Replaced, "Replaced"),
        ReleaseVerdict::Pending => (State::Pending, "No result yet"),
        ReleaseVerdict::Bad => (State::Failure, "Bad"),
    };
    let description = match worst(release).as_slice() {
        [only] => format!("{word} in {}: {}", only.cluster, only.message),
        [first, others @ ..] => format!(
            "{word} in {} and {} more: {}",
            first.cluster,
            others.len(),
            first.message
        ),
        [] => word.to_owned(),
    };
    Status::new(
        format!("regraft-release/{application}"),
        state,
        &description,
    )
}

/// The status of a pull request that brings these marked versions. regraft could not build `unchecked` applications.
#[must_use]
pub fn versions_status(marks: &[BadVersion], unchecked: usize) -> Status {
    let (state, description) = match marks.iter().min_by_key(|mark| mark.is_weakened) {
        Some(mark) if mark.is_weakened => (
            State::Success,
            format!(
                "{} {} failed once, and has been healthy in a later release",
                mark.version.title(),
                mark.version.tag
            ),
        ),
        Some(mark) => (State::Failure, mark.to_string()),
        None if unchecked > 0 => (
            State::Success,
            "No bad version found, but not every application was checked".to_owned(),
        ),
        None => (
            State::Success,
            "regraft knows of no bad version in this pull request".to_owned(),
        ),
    };
    Status::new(VERSIONS.to_owned(), state, &description)
}

/// Corrects a [`versions_status`] by the pull request's versions whose release was bad, but which have no mark in force.
#[must_use]
pub fn with_failed_versions(status: Status, failed: &[FailedVersion]) -> Status {
    let worst = failed.iter().max_by_key(|failed| failed.is_suspect);
    let Some(worst) = worst.filter(|_| status.state != State::Failure) else {
        return status;
    };
    let version = format!("{} {}", worst.version.title(), worst.version.tag);
    let place = match &worst.origin {
        Some(origin) => format!("{} (incident {})", origin.cluster, origin.incident),
        None => "this fleet".to_owned(),
    };
    let (state, description) = if worst.is_suspect {
        (
            State::Failure,
            format!("{version} failed in {place}: {}", worst.symptom),
        )
    } else {
        (
            State::Success,
            format!("{version} was part of a bad release in {place}, but is not marked as bad"),
        )
    };
    Status::new(status.context, state, &description)
}

/// Keeps one comment on the merged pull request of a bad release, with a part for each application. If the release turns out
/// to be innocent, its part says so.
///
/// # Errors
/// Any [`Error`].
pub fn tell_author(
    forge: &Forge,
    branch: &str,
    application: &ApplicationName,
    release: &ReleaseDocument,
    link: Option<&str>,
) -> Result<(), Error> {
    let api = forge.api();
    let mut pulls = api.pulls_with(&release.commit.revision)?.into_iter();
    let Some(pull) = pulls.find(|pull| pull.state == PullState::Merged && pull.base == branch)
    else {
        return Ok(());
    };
    let name = format!("{application} -->");
    let known = forge.own_comment(pull.number, MARKER.trim_end())?;
    let others = known
        .iter()
        .flat_map(|comment| comment.body.split(PART).skip(1));
    let mut parts = Vec::from_iter(
        others
            .filter(|part| !part.starts_with(&name))
            .map(str::to_owned),
    );
    parts.push(part(&name, application, release, link));
    parts.sort();
    let body = parts.iter().fold(MARKER.to_owned(), |body, part| {
        body + PART + part.trim_end() + "\n\n"
    });
    match known {
        None => api.comment(pull.number, &body),
        Some(known) if known.body.trim_end() == body.trim_end() || body.len() > BODY_BYTES_MAX => {
            Ok(())
        }
        Some(known) => api.edit_comment(pull.number, known.id, &body),
    }
}

fn part(
    marker: &str,
    application: &ApplicationName,
    release: &ReleaseDocument,
    link: Option<&str>,
) -> String {
    let (mut page, arrivals) = (Page::new(marker), worst(release));
    page.headline(&match release.verdict {
        ReleaseVerdict::Bad => format!("This release of {application} failed"),
        _ => format!("regraft no longer blames this release of {application}"),
    });
    page.paragraph(&release.summary);
    page.list(
        &Vec::from_iter(
            arrivals
                .iter()
                .map(|arrival| format!("{}: {}", arrival.cluster, arrival.message)),
        ),
        MAX_LIST_BYTES,
    );
    let rows = arrivals.iter().take(1).flat_map(|arrival| &arrival.rows);
    let rows = String::from_iter(rows.map(|row| {
        format!(
            "{:<22}{:<20}{:<20}{}\n",
            row.figure, row.before, row.after, row.workload
        )
    }));
    if !rows.is_empty() {
        page.code(
            "text",
            &format!("{:<22}{:<20}After\n{rows}", "", "Before"),
            MAX_LIST_BYTES,
        );
    }
    if let Some(incident) = arrivals
        .iter()
        .find_map(|arrival| arrival.incident.as_ref())
    {
        page.paragraph(&format!(
            "`regraft describe incident {incident}` shows the evidence and the repair."
        ));
    }
    if let Some(link) = link {
        page.link("Open it in the dashboard", link);
    }
    page.finish()
}

fn worst(release: &ReleaseDocument) -> Vec<&Arrival> {
    release
        .arrivals
        .iter()
        .filter(|arrival| arrival.verdict == release.verdict)
        .collect()
}
