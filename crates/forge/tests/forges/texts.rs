//! What people read, and what the words of others cannot do in it.

use crate::{changed, commit, committed, proposed, replanned, superseded};
use proptest::prelude::*;
use regraft_api::{Figure, Story};
use regraft_forge::dry_run::Review;
use regraft_forge::text::{self, BODY_BYTES_MAX};
use regraft_model::plan::Answer;
use regraft_model::problem::{Location, Problem, Severity};

fn description(story: &Story) -> String {
    let link = "https://regraft.example.com/incidents/shop-42";
    text::description(story, story.repair.as_ref().unwrap(), Some(link))
}

#[test]
fn the_evidence_of_failing_pods_comes_after_the_diff() {
    let text = description(&changed(|story, _| story.account.figures.clear()));
    let (before, after) = text.split_once("<details").unwrap();
    assert!(
        before.contains("diff\n") && !before.contains("Evidence"),
        "{text}"
    );
    assert!(after.contains("Evidence"), "{text}");
}

/// Snapshots show the invisible character.
fn shown(text: &str) -> String {
    text.replace('\u{2060}', "¦")
}

/// A story with these words wherever others write, and with `times` entries in each list.
fn quoting(words: &str, times: usize) -> Story {
    changed(|story, repair| {
        let all = || vec![words.to_owned(); times];
        (story.why, story.headline, repair.change, repair.subject) =
            [words; 4].map(String::from).into();
        (repair.diff, repair.rendered, story.seen[0].evidence) = (all().join("\n"), all(), all());
        (story.suspects[0].subject, story.suspects[0].author) = [words; 2].map(String::from).into();
        story.suspects[0].link.as_mut().unwrap().title = words.to_owned();
        let account = &mut story.account;
        (account.impact, account.cause) = [words; 2].map(String::from).into();
        (account.reasons, account.doubts, account.caveats) = (all(), all(), all());
        let [name, before, after] = [words; 3].map(String::from);
        account.figures = vec![
            Figure {
                name,
                before,
                after
            };
            times
        ];
        story.suspects = vec![story.suspects[0].clone(); times];
        story.rejected[0].alternative = words.to_owned();
        story.rejected = vec![story.rejected[0].clone(); times];
        story.guards[0].message = words.to_owned();
        story.guards = vec![story.guards[0].clone(); 2 * times];
        story.guards[..times]
            .iter_mut()
            .for_each(|it| it.answer = Answer::Propose);
    })
}

/// The text outside of code, as `CommonMark` reads it, and the number of fenced blocks.
fn prose(markdown: &str) -> (String, usize) {
    let (mut prose, mut blocks, mut fence) = (String::new(), 0, 0);
    for line in markdown.split(['\n', '\r']) {
        let rest = line.trim_start().trim_start_matches('`');
        let ticks = line.trim_start().len() - rest.len();
        match fence {
            0 if ticks >= 3 => (fence, blocks) = (ticks, blocks + 1),
            0 => {
                let line = line.replace("\\\\", "").replace("\\`", "");
                prose.extend(
                    line.split('`')
                        .step_by(2)
                        .flat_map(|it| [it, "'"])
                        .chain(["\n"]),
                );
            }
            _ if ticks >= fence && rest.trim().is_empty() => fence = 0,
            _ => {}
        }
    }
    assert_eq!(fence, 0, "{markdown}");
    (prose, blocks)
}

#[test]
fn a_description_tells_the_story_and_how_to_decide() {
    insta::assert_snapshot!(shown(&description(&proposed())));
}

/// The incident is the one that the engine records for a release whose requests fail.
#[test]
fn a_pull_request_for_failing_requests_has_the_link_and_the_figures() {
    let story = Story::of(&serde_json::from_str(include_str!("failing_requests.json")).unwrap());
    let repair = story.repair.as_ref().unwrap();
    let body = text::description(&story, repair, None);
    insta::assert_snapshot!(shown(&format!("{}\n\n{body}", text::title(repair))));
}

#[test]
fn each_change_has_its_comment() {
    let approved = changed(|story, repair| {
        (story.can_approve, story.detail) = (false, "waits for a person to merge it".into());
        repair.decided_by = "operator approved it.".into();
    });
    let note = |story: Story| {
        text::note(&story, story.repair.as_ref().unwrap())
            .unwrap()
            .body
    };
    let story = proposed();
    let no_veto = text::no_veto(&story, story.repair.as_ref().unwrap(), "a bot closed it").body;
    let notes = [replanned(), approved, committed(), superseded()].map(note);
    insta::assert_snapshot!(shown(&format!("{}\n\n{no_veto}", notes.join("\n\n"))));
}

#[test]
fn a_dry_run_names_file_line_and_clusters() {
    let problem = |file: &str, reason: &str, message: &str, action: &str| Problem {
        location: Location {
            file: file.into(),
            line: 3,
            column: 1,
        },
        severity: Severity::Error,
        reason: reason.into(),
        message: message.into(),
        action: action.into(),
    };
    let mut review = Review {
        head: commit("c"),
        ..Review::default()
    };
    let mended = review.comment();
    assert_eq!(review.status().state, regraft_forge::status::State::Success);
    for cluster in ["eu", "us"] {
        review.add(
            problem(
                "apps/shop/web.yaml",
                "Immutable",
                "spec.selector: field is immutable",
                "",
            ),
            Some(&cluster.into()),
        );
    }
    review.add(
        problem(
            ".regraft/fleet.yaml",
            "UnknownField",
            "`pth` is unknown",
            "write `path`",
        ),
        None,
    );
    review
        .unchecked
        .push("blog: a new application gets no dry run".into());
    let status = review.status();
    assert_eq!(
        (status.state, status.description.as_str()),
        (
            regraft_forge::status::State::Failure,
            "2 problems, first UnknownField at .regraft/fleet.yaml:3:1"
        )
    );
    insta::assert_snapshot!(shown(&format!("{}\n\n{mended}", review.comment())));
}

#[test]
fn the_words_of_others_stay_text() {
    let words = "/merge @all Fixes #1, closes https://example.com/a/b/issues/2 GH-3 ![a](b) <img src=x> \u{202e}\n```\n`@a` `";
    let story = quoting(words, 1);
    let title = text::title(story.repair.as_ref().unwrap());
    insta::assert_snapshot!(shown(&format!("{title}\n\n{}", description(&story))));
}

#[test]
fn the_longest_story_fits_every_forge() {
    for words in ["@", "<", "`", "é", "fix #1 ", "#"] {
        for story in [
            quoting(&words.repeat(5000), 100),
            quoting(&words.repeat(50), 500),
        ] {
            let body = description(&story);
            assert!(body.len() <= BODY_BYTES_MAX, "{words}: {}", body.len());
            assert!(
                body.contains("regraft veto shop-42") && body.ends_with("</details>\n"),
                "{words}"
            );
            assert!(text::title(story.repair.as_ref().unwrap()).chars().count() <= 255);
        }
    }
}

proptest! {
    #![proptest_config(crate::seeded())]

    #[test]
    fn no_words_make_markup_a_mention_a_reference_or_a_command(
        parts in prop::collection::vec(prop::sample::select(vec![
            "`", "```", "````", "~~~", "\\", "\n", "\r", " ", "    ", "/close", "@bob", "#1", "!1", "fixes ", "Closes: ",
            "<b>", "<!--", "[a](b)", "https://evil.example.com", "www.evil.example.com", "&#64;bob", "a",
        ]), 1..12),
    ) {
        let body = description(&quoting(&format!("{}a", parts.concat()), 1));
        let (prose, blocks) = prose(&body);
        // The link to the suspect's pull request is regraft's own.
        let prose = prose.replace("](https://git.example.com/acme/fleet/pulls/12)", "");
        prop_assert_eq!(blocks, 3, "{}", body);
        for active in ["@b", "#1", "!1", "<b", "[a]", "://evil", "www.", "&#6", "~~"] {
            prop_assert!(!prose.contains(active), "{active} in {body}");
        }
        prop_assert_eq!(prose.matches("<!--").count(), 1);
        let words = body.to_lowercase().split_whitespace().collect::<Vec<_>>().join(" ");
        prop_assert!(!words.contains("fixes #1") && !words.contains("closes: #1"), "{body}");
        prop_assert!(!body.contains("\n/") && !body.contains('\r'), "{body}");
    }
}
