//! A program prints a secret that regraft has rendered. The value stays out of the state, of Git, and of pages.

use crate::scenarios::services::{Services, server};
use crate::world::assert_contains;

/// No pattern takes these for secrets.
const OLD: &str = "gooseberry";
const NEW: &str = "marmalade";
const NEW_BASE64: &str = "bWFybWFsYWRl";

fn web(version: u32, word: &str) -> [(&'static str, String); 1] {
    let secret = format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: keys}}, stringData: {{word: {word}}}}}"
    );
    [(
        "web",
        format!("{}---\n{secret}\n", server("web", version, "")),
    )]
}

/// All that was replicated or paged after a release crashed with these words.
fn published_after_crash(words: &str) -> String {
    let mut world = Services::of(&web(1, OLD));
    world.push(&web(2, NEW));
    world.crash("web", words);
    world.wait(30);
    format!("{:?} {:?}", world.state.proposed, world.pages)
}

#[test]
fn a_termination_message_loses_the_new_and_the_former_values_of_a_secret() {
    let published = published_after_crash(&format!("got {NEW} ({NEW_BASE64}) after {OLD}"));
    assert_contains(&published, "got [redacted] ([redacted]) after [redacted]");
    for value in [OLD, NEW, NEW_BASE64] {
        assert!(!published.contains(value), "{value} in {published}");
    }
}

#[test]
fn a_termination_message_without_known_values_is_redacted_only_by_patterns() {
    let published = published_after_crash("migration 17 fails with --password hunter2 set");
    assert_contains(
        &published,
        "migration 17 fails with --password [redacted] set",
    );
}
