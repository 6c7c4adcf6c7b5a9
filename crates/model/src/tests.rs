//! Words and orders that other crates and older members rely on.

use crate::apply::Retry;
use crate::incident::{Approval, Outcome};
use crate::sources::{FETCHING, UNAVAILABLE, is_fetching};
use crate::{
    Cause, FailureClass, Health, Location, Problem, Revision, Severity, SyncReason, Timestamp,
};
use std::fmt::Debug;

#[track_caller]
fn check_order<T: Debug + Ord>(all: &[T], expected: &str) {
    assert!(all.is_sorted());
    let names = Vec::from_iter(all.iter().map(|variant| format!("{variant:?}")));
    assert_eq!(names.join(" "), expected);
}

#[test]
fn the_worst_health_and_the_worst_failure_are_the_greatest() {
    check_order(
        Health::ALL,
        "Healthy Suspended Progressing Missing Degraded Unknown",
    );
    assert!([Retry::Transient, Retry::Waiting, Retry::Stalled].is_sorted());
}

#[test]
fn ties_between_causes_and_between_symptoms_have_a_fixed_order() {
    check_order(
        Cause::ALL,
        "Load Autoscaler Resources Security Leak MemoryLimit CpuLimit Process Probe Finalizer Node Neighbour Zone Capacity Taint Clock Dependency Registry Dns Quota Certificate Volume Metrics Change Unknown",
    );
    check_order(
        FailureClass::ALL,
        "CrashLoopBackOff ImagePull ContainerConfig ProgressDeadlineExceeded NotReady NoEndpoints HighErrorRate HighLatency LostTraffic AlertFiring RunFailed RolloutAborted StalledWork CheckFailing",
    );
}

#[test]
fn the_stored_words_of_sync_reasons_stay() {
    let words = Vec::from_iter(SyncReason::ALL.iter().map(|reason| reason.as_str()));
    let stored = "Synced Applying Behind CorrectingDrift RevisionNotRead NotReadYet Listing KindUnseen \
        ClusterChanged HookFailed DeleteNeedsConfirmation OtherApplication ForeignInstallation";
    assert_eq!(words.join(" "), stored);
}

#[test]
fn the_reason_of_an_outcome_is_the_first_word_of_its_message() {
    let message = Outcome::message_with_reason("NodesBusy", "one at a time");
    assert_eq!(message, "NodesBusy: one at a time");
    assert!(Outcome::message_has_reason(&message, "NodesBusy"));
    assert!(!Outcome::message_has_reason(&message, "Nodes"));
}

#[test]
fn a_merge_is_an_approval_by_its_commit() {
    let approval = Approval::by_merge(&Revision("abc".into()), String::new(), Timestamp(0));
    assert_eq!(approval.actor, "commit abc");
    assert!(approval.is_by_merge() && approval.is_by_person());
}

#[test]
fn the_released_test_for_a_running_download_still_works() {
    for (reason, expected) in [(FETCHING, true), (UNAVAILABLE, false)] {
        let problem = Problem {
            location: Location::default(),
            severity: Severity::Error,
            reason: reason.to_owned(),
            message: "the chart".to_owned(),
            action: String::new(),
        };
        assert_eq!(is_fetching(&problem.to_string()), expected);
    }
}
