//! Public items that a release had, and that regraft no longer uses.

use crate::signal::Signal;
use crate::words;

words! {
    #[doc(hidden)]
    pub enum Fact {
        Outage => "outage",
        Indispensable => "indispensable",
        Busy => "busy",
        CordonOnly => "cordonOnly",
        NoDrain => "noDrain",
        Namespaces => "namespaces",
        NoEviction => "noEviction",
        Growing => "growing",
        Nodes => "nodes",
        MoreNodes => "moreNodes",
        Limits => "limits",
    }
}

#[doc(hidden)]
impl Fact {
    #[must_use]
    pub fn of(self, signal: &Signal) -> Option<&str> {
        signal.facts.get(self.as_str()).map(String::as_str)
    }

    pub fn set(self, signal: &mut Signal, value: Option<String>) {
        signal
            .facts
            .extend(value.map(|text| (self.as_str().to_owned(), text)));
    }
}

#[doc(hidden)]
pub const CORRECTING_DRIFT: &str = crate::SyncReason::CorrectingDrift.as_str();

#[doc(hidden)]
#[must_use]
pub fn is_fetching(problems: &str) -> bool {
    problems.contains(&format!(": {}: ", crate::sources::FETCHING))
}
