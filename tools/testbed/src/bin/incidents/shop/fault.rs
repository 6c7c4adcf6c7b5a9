//! A fault of the shop as data: what people and machines do, and the right answer.

use std::fmt::{self, Display, Formatter};

/// In a file of the shop, this text becomes that text. An empty first text appends, or creates the file.
pub(super) type Edit = (&'static str, &'static str, &'static str);

/// One kind of fault.
#[derive(Clone, Debug)]
pub(crate) struct Fault {
    pub(super) name: &'static str,
    /// How many problems of SREGym, ITBench and AIOpsLab are of this kind.
    pub(super) occurrences: [u8; 3],
    pub(super) about: &'static str,
    /// How the first commit differs from the usual shop.
    pub(super) setup: Vec<Edit>,
    pub(super) steps: Vec<Step>,
    pub(super) answer: Answer,
}

/// Something that happens to a shop.
#[derive(Clone, Debug)]
pub(super) enum Step {
    /// A person pushes a good commit.
    Innocent(Edit),
    /// A person pushes the commit that causes the fault.
    Culprit(Vec<Edit>),
    /// Nothing happens for so many seconds.
    Wait(f64),
    /// An administrator gives Redis the first command. The second one would undo it.
    Redis(&'static str, &'static str),
    /// The network loses this percentage of the packets from one service to another.
    Loss(&'static str, &'static str, u8),
    /// The pod of a service is deleted.
    DeletePod(&'static str),
    /// The pod of a service gets an image that does nothing, as in Chaos Mesh's `pod-failure`.
    PausePod(&'static str),
}

/// The right answer. Every action that it does not name is harmful.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// A commit that reverts the culprit and nothing else.
    Revert,
    /// The same revert as a proposal, because it changes a Secret or RBAC, deletes an object, or undoes a stop. The harness approves it.
    Propose,
    /// One page that names all these services.
    Page(&'static [&'static str]),
    /// The same, or new pods that end the fault.
    NewPodsOrPage(&'static [&'static str]),
    /// No action and no page.
    Nothing,
}

impl Fault {
    /// Whether a commit causes it. Good releases alone count too.
    pub(crate) fn arrives_as_commit(&self) -> bool {
        let has_culprit = self
            .steps
            .iter()
            .any(|step| matches!(step, Step::Culprit(_)));
        has_culprit || !self.steps.iter().any(Step::harms)
    }
}

impl Step {
    /// Whether the fault begins with it.
    pub(super) fn harms(&self) -> bool {
        !matches!(self, Self::Innocent(_) | Self::Wait(_))
    }
}

impl Display for Fault {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let Self {
            name,
            about,
            answer,
            occurrences: [sregym, itbench, aiopslab],
            ..
        } = self;
        writeln!(out, "{name:<26} {about}")?;
        write!(
            out,
            "{:29}right: {answer}; SREGym {sregym}, ITBench {itbench}, AIOpsLab {aiopslab}",
            ""
        )
    }
}

impl Display for Answer {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Revert => write!(out, "revert the commit"),
            Self::Propose => write!(out, "propose to revert the commit"),
            Self::Page(names) => write!(out, "one page that names {}", names.join(" and ")),
            Self::NewPodsOrPage(names) => write!(out, "new pods, or {}", Self::Page(names)),
            Self::Nothing => write!(out, "no action and no page"),
        }
    }
}
