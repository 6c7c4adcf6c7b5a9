//! The plays that are the same for both deployers.

use regraft_testbed::Installation;
use regraft_testbed::alongside::{self, Folder, User};
use regraft_testbed::fleet::{list, newest_incident};
use regraft_testbed::git::Author;
use serde_json::Value;

use crate::team::{CRASHING, GOOD, MANIFEST, Release, Team};
use crate::world::Play;

pub(crate) const PLAYS: &[Play] = &[
    (
        "observed",
        read_rights_suffice_to_list_applications_and_their_failures,
    ),
    (
        "unverified",
        a_release_before_the_first_verification_gets_a_proposal,
    ),
    ("plain", a_bad_image_in_a_plain_folder_is_reverted),
    ("base", a_bad_image_in_a_kustomize_base_is_reverted),
    (
        "hub",
        one_revert_repairs_the_hub_and_a_cluster_that_it_deploys_to,
    ),
    (
        "invalid",
        invalid_manifests_block_the_application_and_leave_its_pods,
    ),
    ("bot", a_bot_that_insists_gets_two_reverts_and_then_a_page),
    (
        "edited",
        an_edit_without_a_commit_is_paged_with_its_field_manager,
    ),
];

/// A second member has no access to Git. A rule hides this application from the first one.
fn read_rights_suffice_to_list_applications_and_their_failures(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    team.install_folder("app");
    team.wait_for_good_pods();
    if team.is_by_hand() {
        return;
    }
    let install = || {
        team.world
            .site
            .start_observer(&alongside::policy("default", 3))
            .unwrap()
    };
    let observer = install();
    let listed_with = |observer: &Installation, field: &str, words: &str| {
        let all = observer.json(&["get", "applications"]).unwrap();
        let own = list(&all).find(|application| application["name"] == team.name);
        let own = own.ok_or("it is not listed")?;
        let has_words = own[field].to_string().contains(words);
        has_words.then(|| own.clone()).ok_or(own.to_string())
    };
    let listed = team.wait("the list shows its health", || {
        listed_with(&observer, "health", "Healthy")
    });
    assert_eq!(listed["mode"], "observe", "{listed}");
    assert_eq!(listed["workloads"], 1, "{listed}");
    let letters = |text: String| text.to_lowercase().replace(' ', "");
    let deployer = letters(team.client.deployer().to_string());
    assert!(
        letters(listed["deployer"].to_string()).contains(&deployer),
        "{listed}"
    );

    let good = team.repository.bare.head().unwrap();
    team.wait("it is verified", || {
        listed_with(&observer, "verified", &good)
    });

    // A new installation counts the time that the release has run before it.
    drop(observer);
    std::fs::remove_dir_all(team.world.dir.path().join(User::Observer.name())).unwrap();
    let observer = install();
    let first = team.wait("its first report", || {
        listed_with(&observer, "health", "Healthy")
    });
    assert_eq!(first["verified"], good, "{first}");

    let release = Release::push(&team.repository, MANIFEST, CRASHING);
    team.wait("the list shows its failure", || {
        listed_with(&observer, "failures", "CrashLoop")
    });
    let answer = team.wait("an incident explains it", || {
        let all = observer.json(&["get", "incidents"]).unwrap();
        let message = newest_incident(&all, team.name)
            .and_then(|incident| incident["outcome"]["message"].as_str());
        message
            .map(str::to_owned)
            .ok_or("none has ended".to_owned())
    });
    for part in [&release.head[..8], CRASHING, "alongside.git"] {
        assert!(answer.contains(part), "{answer}");
    }
    let others = team.world.list("applications").unwrap();
    assert!(list(&others).all(|application| application["name"] != team.name));
    assert_eq!(
        newest_incident(&team.world.list("incidents").unwrap(), team.name),
        None
    );
}

fn a_release_before_the_first_verification_gets_a_proposal(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    team.install_folder("app");
    team.wait_for_good_pods();
    team.expect_listed(team.name, |listed| {
        listed["health"] == "Healthy" && listed["sync"] == "Synced" && listed["message"] == ""
    });
    let release = Release::push(&team.repository, MANIFEST, CRASHING);
    team.expect_proposal(&release);
}

fn a_bad_image_in_a_plain_folder_is_reverted(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    team.install_folder("app");
    team.expect_revert(&team.release(MANIFEST, CRASHING));
}

fn a_bad_image_in_a_kustomize_base_is_reverted(team: &Team<'_>) {
    team.write_deployment("base/deployment.yaml");
    team.write("base/kustomization.yaml", "resources: [deployment.yaml]\n");
    let overlay = format!(
        "resources: [../../base]\nreplicas: [{{name: {}, count: 2}}]\n",
        team.name
    );
    team.write("overlays/production/kustomization.yaml", &overlay);
    team.install_folder("overlays/production");
    team.expect_revert(&team.release("base/deployment.yaml", CRASHING));
}

fn an_edit_without_a_commit_is_paged_with_its_field_manager(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    team.install_folder("app");
    team.expect_verified();
    let (name, image) = (team.name, alongside::image(team.name, CRASHING));
    let edit = format!("--namespace={name} set image deployment/{name} main={image}");
    team.world.site.plane.kubectl(edit.split(' ')).unwrap();
    team.wait_until_applied(CRASHING);
    team.expect_page("kubectl-set");
}

fn one_revert_repairs_the_hub_and_a_cluster_that_it_deploys_to(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    team.install_folder("app");
    let name = "hub-far";
    let folder = Folder {
        name,
        ..team.folder("app")
    };
    team.world
        .remote()
        .deploy(folder, &team.repository.url)
        .unwrap();
    team.expect_listed(name, |listed| listed["cluster"] == "edge");
    team.expect_shared_revert(name, &team.repository, MANIFEST);
}

fn invalid_manifests_block_the_application_and_leave_its_pods(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    team.install_folder("app");
    team.expect_verified();
    team.write(
        MANIFEST,
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: [\n",
    );
    team.repository.publish("Tidy up").unwrap();
    team.expect_listed(team.name, |listed| {
        listed["sync"] == "Blocked" && listed["message"].to_string().contains("deployment.yaml")
    });
    team.wait_for_good_pods();
}

fn a_bot_that_insists_gets_two_reverts_and_then_a_page(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    team.install_folder("app");
    team.expect_verified();
    if team.is_by_hand() {
        return;
    }
    let (repository, dir) = (&team.repository, team.world.dir.path().join("bot"));
    let bot = repository
        .bare
        .clone_to(&dir, &Author::named("fluxcdbot"))
        .unwrap();
    let mut previous = Value::Null;
    for (outcome, words, commits) in [
        ("Verified", "", "1"),
        ("Escalated", "BotRepeats", "1"),
        ("Escalated", "will not revert it a third time", "0"),
    ] {
        bot.git(["pull", "--ff-only", "origin", "main"]).unwrap();
        bot.replace(MANIFEST, GOOD, CRASHING).unwrap();
        let pushed = bot.publish("Update the image").unwrap();
        team.client.announce_push(&repository.url).unwrap();
        let incident = team.wait("a new incident ends", || {
            let all = team.world.list("incidents")?;
            let new = newest_incident(&all, team.name)
                .filter(|it| it["id"] != previous && it["phase"] == "Ended");
            new.cloned().ok_or("none has".to_owned())
        });
        assert_eq!(incident["outcome"]["kind"], outcome, "{incident}");
        assert!(
            incident["outcome"]["message"].to_string().contains(words),
            "{incident}"
        );
        let count = repository
            .bare
            .git(["rev-list", "--count", &format!("{pushed}..main")]);
        assert_eq!(count.unwrap().trim(), commits);
        previous = incident["id"].clone();
    }
}
