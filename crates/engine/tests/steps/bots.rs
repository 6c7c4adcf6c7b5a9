//! A bot pushes a version that fails, and pushes it again after the revert. Cooldown and rates have their defaults.

use crate::scenarios::services::{Services, deployment};
use crate::scenarios::storefront::{Storefront, manifest};
use crate::world::git::{FLEET, PERSON, Remote};
use crate::world::{REPOSITORY, World, assert_contains};
use regraft_engine::Event;
use regraft_model::incident::Grade;
use regraft_model::plan::{Action, Part};
use regraft_model::{Incident, Timestamp};
use regraft_remedy::{Basis, Case, Violation, blob_id, check, diff_hash, grade};
use regraft_state::command::Command;

const FLUX: &str = "fluxcdbot <flux@example.com>";
const UPDATER: &str = "argocd-image-updater <noreply@argoproj.io>";
const RENOVATE: &str = "Renovate Bot <renovate@example.com>";
const WEB: &str = "apps/web/all.yaml";
const IMAGES: &str = "clusters/images.yaml";
const MARKER: &str = r#"# {"$imagepolicy": "flux-system:web"}"#;

/// In these texts, « and » enclose the bytes that the repair adds.
const IMAGE_REPOSITORY: &str = r#"apiVersion: image.toolkit.fluxcd.io/v1
kind: ImageRepository
metadata: {name: images, namespace: flux-system}
spec:
«  exclusionList: ["^.*\\.sig$","^1[.]1$"]
»  image:   r.example.com/web # ours
"#;

fn before(text: &str) -> String {
    text.split(['«', '»']).step_by(2).collect()
}

fn after(text: &str) -> String {
    text.replace(['«', '»'], "")
}

fn excluding(list: &str) -> String {
    format!("{}  exclusionList:{list}", before(IMAGE_REPOSITORY))
}

fn web(tag: &str) -> String {
    deployment("web", &format!("r.example.com/web:{tag} {MARKER}"), "")
}

/// `web` runs 1.0. Each text is added to the end of its file.
fn shop_with(mode: &str, policy: &str, texts: &[(&str, &str)]) -> Services {
    let mut shop = Services::with(mode, policy, &[("web", web("1.0"))]);
    shop.commit(|files| {
        for (path, text) in texts {
            files
                .entry((*path).to_owned())
                .or_default()
                .push_str(&before(text));
        }
    });
    shop.cluster_event(crate::world::objects::listed(
        "image.toolkit.fluxcd.io/v1",
        "ImageRepository",
    ));
    shop.wait(30);
    shop
}

fn shop(texts: &[(&str, &str)]) -> Services {
    shop_with("auto", "", texts)
}

fn push_as(world: &mut World, [author, committer]: [&'static str; 2], message: &str, tag: &str) {
    let commit = world.git.commit(message, |files| {
        let text = files[WEB].replace("web:1.0", &format!("web:{tag}"));
        files.insert(WEB.to_owned(), text);
    });
    (commit.author, commit.committer) = (author, committer);
    world.send(Event::Pushed(REPOSITORY.into()));
    world.wait(2);
}

/// A version arrives and crashes, until regraft commits or pages.
#[track_caller]
fn fail(shop: &mut Services, author: &'static str, tag: &str) {
    push_as(shop, [author; 2], "Update web", tag);
    let answers = |world: &World| world.git.requests.len() + world.pages.len();
    let known = answers(shop);
    shop.crash("web", "panic");
    shop.until(|world| answers(world) > known);
    shop.wait(2);
}

fn recover(shop: &mut Services) {
    shop.settle("web");
    shop.wait(40);
}

fn outcomes(world: &World) -> Vec<String> {
    let outcome = |incident: Incident| {
        incident
            .outcome
            .map_or(incident.phase.to_string(), |end| end.kind.to_string())
    };
    world.incidents().into_iter().map(outcome).collect()
}

/// One commit reverts the version, and adds exactly the marked bytes.
#[track_caller]
fn check_skipped(author: &'static str, path: &str, text: &str) {
    let mut shop = shop(&[(path, text)]);
    let mut expected = shop.git.tip().files.clone();
    expected.insert(
        path.to_owned(),
        expected[path].replace(&before(text), &after(text)),
    );
    fail(&mut shop, author, "1.1");
    recover(&mut shop);
    assert_eq!(shop.pages, []);
    assert_eq!(shop.git.tip().files, expected);
    assert_eq!(outcomes(&shop), ["Verified"]);
    assert_contains(&shop.git.tip().message, "This commit also tells");
}

/// regraft reverts twice, changes no other file, and pages once.
#[track_caller]
fn check_paged(author: &'static str, texts: &[(&str, &str)], line: &str) -> Services {
    let mut shop = shop(texts);
    let expected = shop.git.tip().files.clone();
    for pages in [0, 1] {
        fail(&mut shop, author, "1.1");
        recover(&mut shop);
        assert_eq!(shop.git.tip().files, expected, "{:?}", shop.pages);
        assert_eq!(shop.pages.len(), pages, "{:?}", shop.pages);
    }
    assert_contains(&shop.pages[0].1, line);
    assert!(shop.view().vetoes.is_empty());
    shop
}

#[test]
fn flux_is_told_to_skip_the_version_and_keeps_its_other_exclusions() {
    check_skipped(FLUX, IMAGES, IMAGE_REPOSITORY);
    let block = excluding("\n  - old # broken\n«  - \"^1[.]1$\"\n»  interval: 1m\n");
    check_skipped(FLUX, IMAGES, &block);
    check_skipped(FLUX, IMAGES, &block.replace('\n', "\r\n"));
    check_skipped(FLUX, IMAGES, &excluding(" ['old'«, \"^1[.]1$\"» ]"));
    check_skipped(FLUX, IMAGES, &excluding(r#" [«"^.*\\.sig$", "^1[.]1$"»]"#));
    let other = before(IMAGE_REPOSITORY).replace("/web", "/webhook");
    check_skipped(FLUX, IMAGES, &format!("{other}---\n{IMAGE_REPOSITORY}"));
}

#[test]
fn the_skip_can_be_in_the_reverted_file_or_beside_it() {
    check_skipped(FLUX, WEB, &format!("---\n{IMAGE_REPOSITORY}"));
    check_skipped(FLUX, "apps/web/images.yaml", IMAGE_REPOSITORY);
}

#[test]
fn image_updater_is_told_for_this_application_and_keeps_inherited_tags() {
    let resource = r#"apiVersion: argocd-image-updater.argoproj.io/v1alpha1
kind: ImageUpdater
metadata: {name: all}
spec:
  commonUpdateSettings: {ignoreTags: [latest]}
  applicationRefs:
    - namePattern: staging
      images: [{alias: main, imageName: r.example.com/web}]
    - namePattern: web
      images:
        - alias: main
          imageName: r.example.com/web:~1
«          commonUpdateSettings:
            ignoreTags: ["latest","1.1"]
»"#;
    check_skipped(UPDATER, IMAGES, resource);
    for annotations in [
        "«    @/main.ignore-tags: \"1.1\"\n»",
        "    @/main.ignore-tags: 'latest«, 1.1»'\n",
        "«    @/main.ignore-tags: \"latest, 1.1\"\n»    @/ignore-tags: latest\n",
    ] {
        let application = format!(
            "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata:\n  name: web\n  annotations:\n\
             {annotations}    @/image-list: side=envoy, main=r.example.com/web:1.x\n"
        );
        check_skipped(
            UPDATER,
            IMAGES,
            &application.replace('@', "argocd-image-updater.argoproj.io"),
        );
    }
}

#[test]
fn renovate_gets_a_last_rule_in_json_and_json5() {
    let rule = r#"{"enabled":false,"matchNewValue":"/^1[.]1$/","matchPackageNames":["r.example.com/web"]}"#;
    let json = "{\n\t«\"packageRules\": [RULE],\n\t»\"automerge\": true\n}\n";
    check_skipped(RENOVATE, "renovate.json", &json.replace("RULE", rule));
    let json5 = "// Ada's rules\n{\n  $schema: 'https://example.com/*', /* ü */\n  packageRules: [\n    {\n      \
                 allowedVersions: '<2', // for now\n    }«,\n    RULE»,\n  ],\n}\n";
    check_skipped(
        RENOVATE,
        ".github/renovate.json5",
        &json5.replace("RULE", rule),
    );
}

/// A person merges a branch with version 1.1, which crashes. Returns Renovate's configuration after regraft has answered.
fn merge_and_fail(
    shop: &mut Services,
    (author, branch_author, message): (&'static str, Option<&'static str>, &str),
) -> String {
    let commit = shop.git.commit(message, |files| {
        files.insert(WEB.to_owned(), web("1.1"));
    });
    (commit.author, commit.branch_author) = (author, branch_author);
    shop.send(Event::Pushed(REPOSITORY.into()));
    shop.wait(2);
    let answers = |world: &World| world.git.requests.len() + world.pages.len();
    let known = answers(shop);
    shop.crash("web", "panic");
    shop.until(|world| answers(world) > known);
    shop.wait(2);
    shop.git.tip().files["renovate.json"].clone()
}

#[test]
fn renovates_branch_gets_its_rule_however_a_person_merges_it() {
    let squashed =
        format!("Squashed commit of the following:\n\ncommit 1a2b3c4\nAuthor: {RENOVATE}\n");
    let co_authored = format!("Update web\n\nCo-authored-by: {RENOVATE}");
    for (merge, is_skipped) in [
        ((PERSON, Some(RENOVATE), "Merge pull request #31"), true),
        // A rebase, or the squash of a Git host, keeps the author.
        ((RENOVATE, None, "Update web"), true),
        ((PERSON, None, squashed.as_str()), true),
        ((PERSON, None, co_authored.as_str()), true),
        ((PERSON, Some(PERSON), "Merge pull request #31"), false),
        (
            (PERSON, Some("formatter[bot] <1@example.com>"), "Merge"),
            false,
        ),
    ] {
        let mut shop = shop(&[("renovate.json", "{}")]);
        let rules = merge_and_fail(&mut shop, merge);
        assert_eq!(shop.file("web"), web("1.0"), "{merge:?}");
        assert_eq!(rules.contains("/^1[.]1$/"), is_skipped, "{merge:?}");
        let plan = shop.newest_incident().plan.unwrap();
        assert_eq!(plan.action.bot_release().is_some(), is_skipped, "{merge:?}");
    }
}

#[test]
fn a_person_who_merges_renovates_version_again_vetoes_its_revert() {
    let mut shop = shop(&[("renovate.json", "{}")]);
    let merge = (PERSON, Some(RENOVATE), "Merge pull request #31");
    merge_and_fail(&mut shop, merge);
    recover(&mut shop);
    merge_and_fail(&mut shop, merge);
    assert_eq!((shop.view().vetoes.len(), shop.git.requests.len()), (1, 1));
    assert_contains(&shop.pages[0].1, "run `regraft rollback web`");
}

#[test]
fn renovate_is_told_to_skip_a_chart() {
    let mut shop = shop(&[("renovate.json", "{}")]);
    let commit = shop.git.commit("Update the chart", |files| {
        let text = files[WEB].replace(
            "{labels:",
            "{annotations: {chart: shop, version: 2.1.0}, labels:",
        );
        files.insert(WEB.to_owned(), text);
    });
    (commit.author, commit.committer) = (RENOVATE, RENOVATE);
    fail(&mut shop, RENOVATE, "1.0");
    assert_contains(
        &shop.git.tip().files["renovate.json"],
        r#""matchDepNames":["shop"],"matchNewValue":"/^2[.]1[.]0$/""#,
    );
}

#[test]
fn without_a_file_regraft_reverts_once_more_and_pages_with_the_line() {
    check_paged(
        UPDATER,
        &[],
        "add `- \"1.1\"` to `commonUpdateSettings.ignoreTags`",
    );
    check_paged(
        RENOVATE,
        &[("renovate.json", "{broken")],
        r#""matchNewValue":"/^1[.]1$/""#,
    );
    check_paged(
        "dependabot[bot] <support@github.com>",
        &[],
        r#"{dependency-name: "web", versions: ["1.1"]}"#,
    );
    let line = "add `- \"^1[.]1$\"` to `spec.exclusionList`";
    let mut shop = check_paged(FLUX, &[], line);
    assert_eq!(grade(&shop.newest_incident()).unwrap().grade, Grade::Right);

    shop.restart();
    shop.wait(90);
    fail(&mut shop, FLUX, "1.1");
    shop.wait(900);
    assert_eq!((shop.git.requests.len(), shop.pages.len()), (2, 2));
    assert_contains(&shop.pages[1].1, "will not revert it a third time");
    assert_contains(&shop.pages[1].1, "Escalated: SameAction");
    assert_contains(&shop.pages[1].1, line);
}

#[test]
fn a_file_that_regraft_must_not_edit_is_named_in_the_page() {
    let line = "add `\"^1[.]1$\"` to `.spec.exclusionList` in clusters/images.yaml";
    let full = excluding(&"\n  - old".repeat(25));
    let generated = format!("# DO NOT EDIT\n{IMAGE_REPOSITORY}");
    for text in [full, generated, excluding(" &shared [old]")] {
        check_paged(FLUX, &[(IMAGES, &text)], line);
    }
    let boundary = "---\n{apiVersion: regraft.dev/v1alpha1, kind: Boundary, metadata: {name: flux}, \
                    spec: {namespaces: [flux-system], critical: true}}";
    check_paged(FLUX, &[(IMAGES, IMAGE_REPOSITORY), (FLEET, boundary)], line);
}

#[test]
fn a_version_that_others_still_use_is_not_taken_from_them() {
    for other in [
        "image: r.example.com/web:1.1",
        &format!("tag: '1.1' {MARKER}"),
    ] {
        let texts = [(IMAGES, IMAGE_REPOSITORY), ("staging/values.yaml", other)];
        check_paged(FLUX, &texts, "which also moves staging/values.yaml back");
    }
}

#[test]
fn a_bot_that_is_faster_than_its_configuration_is_reverted_once_more_without_a_page() {
    for path in [IMAGES, WEB] {
        let text = format!("---\n{IMAGE_REPOSITORY}");
        let mut shop = shop_with(
            "auto",
            ", maxActionsPerHour: 1, maxSameActionPerDay: 1",
            &[(path, &text)],
        );
        fail(&mut shop, FLUX, "1.1");
        let repaired = shop.git.tip().files.clone();
        fail(&mut shop, FLUX, "1.1");
        recover(&mut shop);
        assert_eq!(shop.pages, []);
        assert_eq!(outcomes(&shop), ["Superseded", "Verified"]);
        assert_eq!(shop.git.tip().files, repaired);
    }
}

#[test]
fn a_bot_that_pushes_before_the_revert_is_applied_starts_no_war() {
    let mut shop = shop(&[(WEB, &format!("---\n{IMAGE_REPOSITORY}"))]);
    shop.git.remote = Remote::LosesAnswers;
    push_as(&mut shop, [FLUX; 2], "Update web", "1.1");
    shop.crash("web", "panic");
    for _ in 0..1200 {
        shop.wait(1);
        if shop.file("web").contains("web:1.0") {
            shop.git.remote = Remote::Accepts;
            push_as(&mut shop, [FLUX; 2], "Update web", "1.1");
            shop.crash("web", "panic");
        }
    }
    let reverts = shop
        .git
        .commits
        .iter()
        .filter(|commit| commit.message.starts_with("revert"));
    // One page is for the push without an answer, and one for the third release.
    assert_eq!(
        (reverts.count(), shop.pages.len()),
        (2, 2),
        "{:?}",
        shop.pages
    );
    assert_contains(&shop.pages[1].1, "will not revert it a third time");
}

#[test]
fn a_version_is_counted_although_people_change_the_workload_between_its_pushes() {
    let mut shop = shop(&[]);
    for round in 0..3 {
        shop.push(&[("web", web("1.0").replace("CALLS", &format!("CALLS{round}")))]);
        recover(&mut shop);
        fail(&mut shop, FLUX, "1.1");
        recover(&mut shop);
    }
    assert_eq!(shop.git.requests.len(), 2);
    assert_contains(&shop.pages[1].1, "will not revert it a third time");
}

#[test]
fn later_versions_arrive_and_are_healed_as_usual() {
    let mut shop = check_paged(FLUX, &[], "1[.]1");
    shop.wait(600);
    fail(&mut shop, FLUX, "1.2");
    recover(&mut shop);
    push_as(&mut shop, [FLUX; 2], "Update web", "1.3");
    recover(&mut shop);
    assert_eq!(outcomes(&shop), ["Verified", "Escalated", "Verified"]);
    assert_eq!(shop.file("web"), web("1.3"));
    assert_eq!(
        shop.status().verified.unwrap().revision,
        shop.git.tip().revision
    );
}

#[test]
fn a_commit_in_doubt_is_a_veto() {
    let (app, github) = ("deploy[bot] <1@example.com>", "GitHub <noreply@github.com>");
    for (identities, message, vetoes) in [
        ([app, github], "Update", 0),
        (["Pipeline <CI@example.com>"; 2], "Update", 0),
        ([PERSON; 2], "Update", 1),
        (["Abbot Renovate <flux@example.com>"; 2], "Update", 1),
        ([FLUX, PERSON], "Update", 1),
        ([PERSON, FLUX], "Update", 1),
        ([app, github], "Revert \"revert(web)\"", 1),
        (
            [app, github],
            "Update\n\nCo-authored-by: Ada <ada@example.com>",
            1,
        ),
    ] {
        let mut shop = shop_with("auto", ", bots: [ci@example.com]", &[]);
        fail(&mut shop, FLUX, "1.1");
        push_as(&mut shop, identities, message, "1.1");
        shop.crash("web", "panic");
        shop.wait(90);
        let counts = (shop.view().vetoes.len(), shop.git.requests.len());
        assert_eq!(counts, (vetoes, 2 - vetoes), "{identities:?} {message}");
    }
}

#[test]
fn a_commit_whose_author_git_does_not_tell_is_a_veto() {
    let mut shop = shop(&[]);
    fail(&mut shop, FLUX, "1.1");
    shop.git.loses_histories = true;
    push_as(&mut shop, [FLUX; 2], "Update web", "1.1");
    shop.wait(65);
    assert_eq!(outcomes(&shop), ["Vetoed"]);
}

#[test]
fn a_person_can_veto_the_second_revert() {
    let mut shop = shop(&[]);
    fail(&mut shop, FLUX, "1.1");
    fail(&mut shop, FLUX, "1.1");
    shop.revert();
    shop.wait(2);
    assert_eq!(outcomes(&shop), ["Superseded", "Vetoed"]);
}

#[test]
fn a_person_who_removes_the_skip_gets_the_version() {
    let mut shop = shop(&[(IMAGES, IMAGE_REPOSITORY)]);
    fail(&mut shop, FLUX, "1.1");
    recover(&mut shop);
    shop.commit(|files| drop(files.insert(IMAGES.to_owned(), before(IMAGE_REPOSITORY))));
    fail(&mut shop, FLUX, "1.1");
    assert_eq!(shop.git.requests.len(), 1);
    assert_contains(
        &shop.pages[0].1,
        "someone allowed r.example.com/web:1.1 again",
    );
}

#[test]
fn the_release_of_a_person_is_skipped_only_once_a_bot_pushes_it() {
    let mut shop = shop(&[(IMAGES, IMAGE_REPOSITORY)]);
    fail(&mut shop, PERSON, "1.1");
    assert_eq!(shop.git.tip().files[IMAGES], before(IMAGE_REPOSITORY));
    fail(&mut shop, FLUX, "1.1");
    assert_eq!(shop.git.tip().files[IMAGES], after(IMAGE_REPOSITORY));
}

#[test]
fn a_revert_that_does_not_help_is_taken_back_with_its_skip() {
    let mut shop = shop(&[(IMAGES, IMAGE_REPOSITORY)]);
    fail(&mut shop, FLUX, "1.1");
    assert_eq!(shop.git.tip().files[IMAGES], after(IMAGE_REPOSITORY));
    shop.crash("web", "panic");
    shop.until(|world| world.git.requests.len() == 2);
    assert_eq!(shop.file("web"), web("1.1"));
    assert_eq!(shop.git.tip().files[IMAGES], before(IMAGE_REPOSITORY));
}

#[test]
fn an_approval_covers_the_skip() {
    let mut shop = shop_with("propose", "", &[(IMAGES, IMAGE_REPOSITORY)]);
    fail(&mut shop, FLUX, "1.1");
    let (incident, diff_hash) = (
        shop.newest_incident().id,
        diff_hash(&shop.git.proposals()[0].edits),
    );
    shop.replicate(&Command::Approve {
        incident,
        diff_hash,
    });
    shop.wait(10);
    assert_eq!(shop.git.tip().files[IMAGES], after(IMAGE_REPOSITORY));
}

#[test]
fn a_version_that_only_metrics_show_to_be_bad_is_reverted_twice_too() {
    let mut shop = Storefront::open();
    for _ in 0..3 {
        let commit = shop.git.commit("Update cart", |files| {
            files.insert("apps/cart/all.yaml".to_owned(), manifest("cart", "bad"));
        });
        (commit.author, commit.committer) = (FLUX, FLUX);
        let known = shop.git.requests.len();
        shop.seconds_until(|shop| {
            shop.git.requests.len() > known
                || shop.stories().contains(&"cart: Escalated".to_owned())
        });
        shop.pass(30);
    }
    assert_eq!(shop.git.pushes(), ["main", "main"], "{:?}", shop.pages);
    assert_contains(&shop.pages.last().unwrap().1, "add `- \"^bad$\"`");
}

#[test]
fn the_checker_refuses_an_edit_that_does_more_than_skip_the_version() {
    let mut shop = shop_with("propose", "", &[(IMAGES, IMAGE_REPOSITORY)]);
    fail(&mut shop, FLUX, "1.1");
    let (incident, now) = (shop.newest_incident(), Timestamp(shop.now));
    let plan = incident.plan.clone().unwrap();
    let application = shop.view().application(&plan.application).unwrap();
    let history = shop
        .git
        .history(&plan.undoes().restores, &plan.parent, "apps/web", now);
    let case = Case {
        now,
        installation: &plan.installation,
        incident: &incident,
        application,
        fleet: &Default::default(),
        history: &shop.git.with_bot_files(history.unwrap(), application),
        basis: Basis::Verified,
        knows_troubles: true,
        knows_bots: true,
        definition: None,
        git_host: None,
        statuses: &shop.view().statuses,
        incidents: &[],
        vetoes: &Default::default(),
        closed: &Default::default(),
        suspended: None,
        frozen: None,
        storm: None,
        trials: None,
        admissions: &Default::default(),
    };
    let violations = |old: &str, new: &str| {
        let (mut plan, mut rollback) = (plan.clone(), plan.undoes().clone());
        let text = after(IMAGE_REPOSITORY).replace(old, new);
        let edit = &mut rollback.bot.as_mut().unwrap().edits[0];
        (edit.after, edit.parts) = (Some(blob_id(text.as_bytes())), vec![Part::New { text }]);
        plan.action = Action::Rollback(rollback);
        plan.diff_hash = diff_hash(&plan.commit_edits());
        check(&plan, &case)
    };
    assert_eq!(violations("", ""), []);
    for (old, new) in [
        ("1[.]1$", "1[.]1"),
        ("1[.]1", "1[.]0"),
        (r#""^.*\\.sig$","#, ""),
        (" # ours", ""),
        ("/web", "/web2"),
        ("spec:\n", "spec:\n  suspend: true\n"),
    ] {
        assert_eq!(
            violations(old, new),
            [Violation::NotOnlySkips(IMAGES.to_owned())],
            "{old}"
        );
    }
}
