//! One message, before a channel gives it its shape.

use crate::record::{Change, Record, Status};
use crate::subject::{About, Kind, Turn};
use regraft_api::{Account, Story, after_colon, sentence, shortened};
use regraft_model::incident::OutcomeKind;
use regraft_model::text::{one_line, printable};
use regraft_model::time::{Seconds, Timestamp};
use serde::{Deserialize, Serialize};
use url::Url;

/// Longest paragraph or link. Slack takes 3,000 characters in a block, and Teams about 25 KB in all.
const TEXT_BYTES_MAX: usize = 1500;
/// Longest first line with a symptom. Slack takes 150 characters in a header, which begins with a sign.
const TITLE_BYTES_MAX: usize = 140;
/// Most figures in a message. The pull request and the dashboard have all of them.
const FIGURES_MAX: usize = 3;
/// Most clusters that a message names.
const CLUSTERS_NAMED_MAX: usize = 5;

/// What every message says.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Words {
    /// What happened.
    pub headline: String,
    /// The impact and its cause.
    pub why: String,
    /// The next step, and its actor.
    pub next: String,
    /// What users suffer right now, as a short clause; empty once a repair is under way.
    #[serde(skip)]
    pub symptom: String,
    /// The paragraphs after `why`: the reasons, the figures and the repair.
    #[serde(skip)]
    pub details: Vec<String>,
    /// The pull request or commit that regraft blames.
    #[serde(skip)]
    pub suspect_url: Option<String>,
}

/// Where people read on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Links {
    /// The incident in the dashboard.
    pub dashboard: Option<String>,
    /// Its pull request.
    pub pull_request: Option<String>,
}

/// One message. Its words are bounded lines of plain text.
#[derive(Clone, Debug)]
pub struct Message {
    /// The `cluster` of the members' configuration.
    pub trio: String,
    /// Its subject.
    pub about: About,
    /// The change that it announces.
    pub change: Change,
    /// Its text.
    pub words: Words,
    /// Its links.
    pub links: Links,
    /// The whole story of an incident, for programs.
    pub story: Option<Story>,
    /// When it is sent.
    pub at: Timestamp,
    /// How long Alertmanager keeps it firing without another message.
    pub lasts: Seconds,
    /// The receiver's name for the first message about the subject.
    pub thread: Option<String>,
    /// Since when earlier messages may have arrived without a confirmation.
    pub in_doubt_since: Option<Timestamp>,
    /// Whether this very message may have arrived.
    pub is_repeat: bool,
}

impl Words {
    /// The words of an incident at one of its turns.
    #[must_use]
    pub fn of_story(story: &Story, turn: Turn) -> Self {
        let account = &story.account;
        let why = joined([&account.impact, &account.cause]);
        let newest_suspect = story
            .suspects
            .last()
            .and_then(|commit| commit.link.as_ref());
        let suspect_url = newest_suspect.map(|link| link.url.clone());
        // The story ends with its incident.
        if turn == Turn::Resolved {
            return Self {
                headline: match story.outcome {
                    Some(OutcomeKind::Escalated) => {
                        format!("The escalation of {} is over", story.application)
                    }
                    _ => format!("{} is healthy again", story.application),
                },
                why: format!("The problem is gone. {why}"),
                next: "nothing.".to_owned(),
                suspect_url,
                ..Self::default()
            };
        }
        // Later messages follow one that had the reasons and the figures.
        let is_alarm = matches!(
            turn,
            Turn::Opened | Turn::WouldRepair | Turn::Proposed | Turn::Escalated
        );
        let mut details = Vec::new();
        if is_alarm || turn == Turn::Repaired {
            details.extend([reasons(account), figures(account)]);
        }
        if !story.experiment.is_empty() {
            details.push(format!(
                "It began during an experiment: {}.",
                story.experiment
            ));
        }
        let news = news(story, turn).unwrap_or_default();
        details.push(joined(
            [&news]
                .into_iter()
                .chain(&account.caveats)
                .chain([&account.obstacle]),
        ));
        details.retain(|paragraph| !paragraph.is_empty());
        let is_ongoing = is_alarm
            && story
                .repair
                .as_ref()
                .is_none_or(|repair| repair.commit.is_none());
        Self {
            headline: story.headline.clone(),
            why,
            next: story.next.clone(),
            symptom: if is_ongoing {
                account.symptom.clone()
            } else {
                String::new()
            },
            details,
            suspect_url,
        }
    }

    /// The first line of a message. A phone may show no more, so the symptom comes first if both fit.
    pub(crate) fn title(&self) -> String {
        let both = format!("{}. {}", self.symptom, self.headline);
        if self.symptom.is_empty() || both.len() > TITLE_BYTES_MAX {
            return self.headline.clone();
        }
        both
    }

    /// All paragraphs but the next step, for a channel that has one field for them.
    pub(crate) fn description(&self) -> String {
        joined([&self.why].into_iter().chain(&self.details))
    }

    /// The words for a subject that has left the state.
    #[must_use]
    pub fn of_gone(about: &About) -> Self {
        Self {
            headline: format!("Resolved: {}", about.title),
            why: match about.kind {
                Kind::MemberFault => "No member has reported this problem for an hour.",
                Kind::HistoryRewritten => "Repairs in this repository are no longer paused.",
                Kind::SickMember => {
                    "The member has recovered, or no longer needs the disk, cluster or repository that it could not use."
                }
                Kind::Incident => "This incident is no longer in regraft's records.",
                Kind::BlindSpot => "regraft can read this source of evidence again, or no application depends on it any more.",
                _ => "regraft no longer sees this problem.",
            }
            .to_owned(),
            next: "nothing.".to_owned(),
            ..Self::default()
        }
    }

    pub(crate) fn plain(&self) -> Self {
        Self {
            headline: plain(&self.headline),
            why: plain(&self.why),
            next: plain(&self.next),
            symptom: plain(&self.symptom),
            details: self
                .details
                .iter()
                .map(|paragraph| plain(paragraph))
                .collect(),
            suspect_url: self.suspect_url.clone(),
        }
    }
}

/// What a turn adds to the story.
fn news(story: &Story, turn: Turn) -> Option<String> {
    let repair = story.repair.as_ref();
    match turn {
        Turn::Approved => repair.map(|repair| repair.decided_by.clone()),
        // Its detail is a wait, which would be stale within seconds.
        Turn::Opened => None,
        Turn::WouldRepair | Turn::Proposed | Turn::Repaired => {
            repair.map(|repair| format!("The repair {}.", repair.change))
        }
        Turn::Escalated if story.outcome.is_none() && !story.detail.is_empty() => {
            Some(sentence(&format!("regraft {}", story.detail)))
        }
        Turn::Escalated | Turn::Ended | Turn::Resolved => {
            let outcome = story.outcome?;
            Some(sentence(&format!(
                "{outcome}{}",
                after_colon(&story.detail)
            )))
        }
    }
}

fn reasons(account: &Account) -> String {
    let introduced = |introduction: &str, sentences: &[String]| match sentences {
        [] => String::new(),
        _ => format!("{introduction} {}", sentences.join(" ")),
    };
    joined([
        &introduced("Why regraft believes this:", &account.reasons),
        &introduced("What speaks against it:", &account.doubts),
    ])
}

fn figures(account: &Account) -> String {
    let rows = account.figures.iter().take(FIGURES_MAX);
    let rows = rows.map(|row| format!("{} went from {} to {}.", row.name, row.before, row.after));
    rows.collect::<Vec<_>>().join(" ")
}

fn joined<'a>(sentences: impl IntoIterator<Item = &'a String>) -> String {
    let sentences = sentences.into_iter().filter(|text| !text.is_empty());
    sentences.map(String::as_str).collect::<Vec<_>>().join(" ")
}

impl Message {
    /// An alert outlasts four lost refreshes, and an election.
    pub const LASTS: Seconds = Seconds(300);

    /// The message that a record claims, or else the one that it has delivered. It has no links and no story yet.
    #[must_use]
    pub fn of(trio: &str, record: &Record, words: &Words, now: Timestamp) -> Option<Self> {
        let claim = record.claim.as_ref();
        Some(Self {
            trio: trio.to_owned(),
            about: record.about.clone(),
            change: record.newest()?.clone(),
            words: words.plain(),
            links: Links::default(),
            story: None,
            at: now,
            lasts: Self::LASTS,
            thread: record.thread.clone(),
            in_doubt_since: claim
                .filter(|it| it.first_at != it.at)
                .map(|it| it.first_at),
            is_repeat: claim.is_some_and(|it| it.repeats > 0),
        })
    }

    /// The same for every attempt and on every member. It has only characters that a Message-ID allows.
    #[must_use]
    pub fn id(&self) -> String {
        let since = self.about.since.unwrap_or_default().0;
        let id = format!(
            "{}/{}/{since}/{}",
            self.trio, self.about.key, self.change.turn
        );
        match self.change.mark.as_str() {
            "" => id,
            mark => format!("{id}/{mark}"),
        }
    }

    /// The same for all messages about the subject. After a restore, another incident may get a used id, but not its time.
    pub(crate) fn group(&self) -> String {
        let group = format!("{}/{}", self.trio, self.about.key);
        match (self.about.kind, self.about.since) {
            (Kind::Incident, Some(since)) => format!("{group}/{}", since.0),
            _ => group,
        }
    }

    /// `critical`, or `resolved`.
    pub(crate) fn state(&self) -> &'static str {
        match self.change.status {
            Status::Firing => self.change.severity.as_str(),
            Status::Resolved => Status::Resolved.as_str(),
        }
    }

    /// The paragraphs below the headline.
    pub(crate) fn paragraphs(&self) -> Vec<String> {
        let repeat = "This may be a repeat: regraft got no confirmation of an earlier attempt.";
        let why = Some(self.words.why.clone()).filter(|it| !it.is_empty());
        let next = format!("Next: {}", self.words.next);
        let repeat = self.is_repeat.then(|| repeat.to_owned());
        let taken = self
            .acknowledged_by()
            .map(|person| format!("{person} has acknowledged this incident."));
        taken
            .into_iter()
            .chain(why)
            .chain(self.words.details.clone())
            .chain([next])
            .chain(repeat)
            .collect()
    }

    /// The person who has acknowledged an incident that still fires.
    pub(crate) fn acknowledged_by(&self) -> Option<&str> {
        let story = self
            .story
            .as_ref()
            .filter(|_| self.change.status == Status::Firing)?;
        story.acknowledged_by.as_deref()
    }

    /// The other tool that deploys the application, and its object.
    pub(crate) fn deployer(&self) -> Option<String> {
        Some(plain(&self.story.as_ref()?.deployer.as_ref()?.to_string()))
    }

    /// `critical · shop-42 · east, west · regraft prod`.
    pub(crate) fn footer(&self) -> String {
        let clusters = &self.about.clusters;
        let mut named: Vec<&str> = clusters.iter().map(String::as_str).collect();
        if named.len() > CLUSTERS_NAMED_MAX {
            named.truncate(CLUSTERS_NAMED_MAX);
            named.push("…");
        }
        let (named, trio) = (named.join(", "), format!("regraft {}", self.trio));
        let deployer = self.deployer().unwrap_or_default();
        let parts = [self.state(), &self.about.key, &named, &deployer, &trio];
        let parts: Vec<&str> = parts.into_iter().filter(|it| !it.is_empty()).collect();
        parts.join(" · ")
    }

    /// Each link with its label. A forge names the URL of a pull request, so only HTTP passes.
    pub(crate) fn links(&self) -> Vec<(&'static str, Url)> {
        let links = [
            ("Dashboard", &self.links.dashboard),
            ("Pull request", &self.links.pull_request),
            ("Suspected change", &self.words.suspect_url),
        ];
        let checked = links.into_iter().filter_map(|(label, link)| {
            let url = Url::parse(link.as_ref()?).ok()?;
            let is_web = matches!(url.scheme(), "http" | "https");
            (is_web && url.as_str().len() <= TEXT_BYTES_MAX / 3).then_some((label, url))
        });
        checked.collect()
    }
}

/// One bounded, printable line.
pub(crate) fn plain(text: &str) -> String {
    shortened(&printable(&one_line(text)), TEXT_BYTES_MAX)
}
