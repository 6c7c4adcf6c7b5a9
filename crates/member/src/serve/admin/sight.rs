//! The sources of evidence that regraft has lost: what `doctor` says about them, and their retirement.

use super::act;
use super::permit::Subject;
use super::refusal::Refusal;
use crate::serve::member::Member;
use regraft_api::{Check, CheckResult};
use regraft_model::{ApplicationName, Timestamp};
use regraft_state::command::Command;
use regraft_state::compat::Feature;
use regraft_state::sight::{LostSource, Urgency};
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;

/// One check for each lost source.
pub(super) fn checks(view: &View, now: Timestamp) -> Vec<Check> {
    let check = |lost: LostSource<'_>| {
        let result = match lost.urgency(now) {
            Urgency::Blip => CheckResult::Warning,
            Urgency::Warning | Urgency::Page => CheckResult::Failed,
        };
        let subject = ("sight", lost.key());
        Check::problem(result, subject, lost.explanation(), lost.next_action())
    };
    view.lost_sources().into_iter().map(check).collect()
}

/// A team may retire a source for its own application, and not for the applications of others.
pub(super) fn subject(request: &wire::RetireSourceRequest) -> Subject<'_> {
    match request.application.as_str() {
        "" => Subject::Fleet,
        name => Subject::Application(name),
    }
}

pub(super) async fn retire(
    member: &Member,
    actor: String,
    request: wire::RetireSourceRequest,
) -> Result<wire::Accepted, Refusal> {
    act::require(member, Feature::Sight)?;
    let view = act::fresh(member).await?;
    let application = Some(request.application)
        .filter(|name| !name.is_empty())
        .map(ApplicationName::from);
    let whom = application
        .as_ref()
        .map_or("any application", ApplicationName::as_str);
    let mut all = view.lost_sources();
    if let Some(name) = &application {
        all.retain(|lost| lost.targets.iter().any(|key| key.application == *name));
    }
    let key = format!("{}/{}", request.source, request.place);
    let Some(lost) = all.iter().find(|lost| lost.key() == key) else {
        return Err(Refusal::not_found(
            format!(
                "`{key}` is not a lost source of evidence for {whom}, so there is nothing to retire"
            ),
            "run `regraft doctor`, which lists the sources that regraft can no longer read",
        ));
    };
    let message = format!(
        "regraft no longer waits for {} for {whom}. It will use the source again if it comes back",
        lost.name()
    );
    let command = Command::RetireSource {
        source: lost.spot.source,
        place: request.place,
        application,
        reason: act::reason(request.reason)?,
    };
    act::propose(member, &actor, &command, message).await
}
