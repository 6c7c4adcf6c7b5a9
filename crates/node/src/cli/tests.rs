//! What people see: help, tables and the story of an incident.

use super::shared_by_tests::{NOW, application, folder_of, status, verified_incident};
use super::*;
use clap::CommandFactory as _;
use regraft_api::{ApplicationDocument, DiffDocument, IncidentDocument, StatusDocument};
use regraft_model::time::Timestamp;
use serde_json::json;

const LOOK: listing::Look = listing::Look {
    now: NOW,
    width: table::Width::Endless,
};

/// Help as a person with a narrow terminal sees it.
fn help(path: &[&str]) -> String {
    let mut command = help::command().term_width(100);
    let mut found = &mut command;
    for name in path {
        found = found.find_subcommand_mut(name).unwrap();
    }
    let mut found = found.clone().term_width(100);
    found.render_help().to_string()
}

fn refused(line: &[&str]) -> String {
    let line = ["regraft"].iter().chain(line);
    match Cli::try_parse_from(line) {
        Ok(_) => panic!("accepted"),
        Err(error) => error
            .to_string()
            .lines()
            .next()
            .unwrap_or_default()
            .to_owned(),
    }
}

#[test]
fn the_command_line_is_consistent() {
    Cli::command().debug_assert();
}

#[test]
fn help_lists_every_command_and_exit_code() {
    insta::assert_snapshot!(help(&[]));
}

#[test]
fn help_of_get_lists_kinds_and_formats() {
    insta::assert_snapshot!(help(&["get"]));
}

#[test]
fn bad_command_lines_say_what_is_wrong() {
    let shown = [
        refused(&["frobnicate"]),
        refused(&["get", "pods"]),
        refused(&["get", "applications", "-o", "xml"]),
        refused(&["suspend"]),
        refused(&["suspend", "shop", "--all"]),
        refused(&["approve", "shop-1"]),
        refused(&["veto", "shop-1"]),
        refused(&["health"]),
        refused(&["certs", "member", "one"]),
        refused(&["sync", "shop", "--timeout", "soon"]),
    ]
    .join("\n");
    insta::assert_snapshot!(shown);
}

#[test]
fn the_story_of_a_verified_incident_reads_from_fault_to_end() {
    let document: IncidentDocument = serde_json::from_value(verified_incident()).unwrap();
    insta::assert_snapshot!(story::incident(
        &document,
        &regraft_api::Situation::default(),
        LOOK,
        story::Extent::All
    ));
}

#[test]
fn the_summary_of_an_incident_has_its_diff_and_no_passed_guard() {
    let document: IncidentDocument = serde_json::from_value(verified_incident()).unwrap();
    insta::assert_snapshot!(story::incident(
        &document,
        &Default::default(),
        LOOK,
        story::Extent::Summary
    ));
}

#[test]
fn the_summary_of_an_incident_has_the_figures_and_says_whose_pull_request_each_is() {
    let mut document = verified_incident();
    document["pullRequest"] = json!({"url": "https://git.example/pulls/4", "number": 4});
    document["suspects"] = json!([{"revision": "b".repeat(40), "author": "Ada", "subject": "Shrink", "at": 1,
        "link": {"url": "https://git.example/pulls/2", "pullRequest": 2, "title": "Shrink"}}]);
    let mut document: IncidentDocument = serde_json::from_value(document).unwrap();
    for finding in document.incident.targets.values_mut().flatten() {
        "35% of requests fail, usually 0%".clone_into(&mut finding.symptom.evidence[0].text);
    }
    let situation = regraft_api::Situation::default();
    let text = story::incident(&document, &situation, LOOK, story::Extent::Summary);
    let mut rest = text.as_str();
    for expected in [
        "Impact\n  The pods of storefront",
        "Pull request of commit bbbbbbbb: https://git.example/pulls/2",
        "0% before, 35% after",
        "regraft's pull request with this repair: https://git.example/pulls/4",
    ] {
        assert!(rest.contains(expected), "{expected} in {text}");
        rest = rest.split_once(expected).unwrap().1;
    }
}

#[test]
fn a_terminal_calls_an_oom_kill_by_its_name_and_a_pipe_keeps_the_class() {
    let class = regraft_model::FailureClass::CrashLoopBackOff;
    let shown = |width| {
        let mut listed: regraft_api::ListedIncident =
            serde_json::from_value(verified_incident()["incident"].clone()).unwrap();
        listed.incident.class = class.into();
        for finding in listed.incident.targets.values_mut().flatten() {
            finding.symptom.class = class;
            "exit code 137: OOMKilled".clone_into(&mut finding.symptom.evidence[0].text);
        }
        listing::incidents(vec![listed], listing::Look { width, ..LOOK })
    };
    assert!(shown(table::Width::Columns(120)).contains("OOMKilled"));
    assert!(shown(table::Width::Endless).contains("CrashLoopBackOff"));
}

#[test]
fn the_story_of_an_incident_fits_a_terminal() {
    let document: IncidentDocument = serde_json::from_value(verified_incident()).unwrap();
    let width = table::Width::Columns(100);
    let shown = story::incident(
        &document,
        &regraft_api::Situation::default(),
        listing::Look { width, ..LOOK },
        story::Extent::All,
    );
    for line in shown.lines() {
        assert!(line.chars().count() <= 100, "{line}");
    }
    insta::assert_snapshot!(shown);
}

#[test]
fn the_chronicle_fits_a_terminal_and_is_whole() {
    let entry = |number: u64, subject: &str, message: &str| {
        json!({"number": number, "index": number, "at": NOW.0, "actor": "member/1", "reason": "Opened", "subject": subject,
            "message": message, "previous": "", "hash": ""})
    };
    let entries = json!([
        entry(
            41,
            "incident/storefront-41",
            "ImagePull in eu-west: Back-off pulling image \"registry.example.com/shop/storefront:broken\": not found"
        ),
        entry(42, "all", "maintenance"),
    ]);
    let shown = |width| listing::audit(serde_json::from_value(entries.clone()).unwrap(), width);
    for columns in [80, 100, 130] {
        let text = shown(table::Width::Columns(columns));
        assert!(
            text.lines().all(|line| line.chars().count() <= columns),
            "{text}"
        );
        assert_eq!(
            text.split_whitespace()
                .filter(|it| it.contains("registry"))
                .count(),
            1
        );
    }
    insta::assert_snapshot!(shown(table::Width::Columns(100)));
    insta::assert_snapshot!(shown(table::Width::Columns(130)));
}

#[test]
fn a_proposal_says_how_to_approve_it() {
    let mut document = verified_incident();
    document["incident"]["phase"] = json!("Proposed");
    document["incident"]["outcome"] = json!(null);
    document["incident"]["endedAt"] = json!(null);
    let document: IncidentDocument = serde_json::from_value(document).unwrap();
    let story = story::incident(
        &document,
        &regraft_api::Situation::default(),
        LOOK,
        story::Extent::All,
    );
    let next = story.lines().last().unwrap_or_default();
    insta::assert_snapshot!(next, @"  someone must run `regraft approve storefront-41 --diff 0123456789ab` or `regraft veto storefront-41 --reason WHY`, before 2027-01-15 08:06:00 UTC");
}

#[test]
fn status_shows_what_needs_a_look_first() {
    let document: StatusDocument = serde_json::from_value(status()).unwrap();
    insta::assert_snapshot!(overview::status(&document, LOOK));
}

#[test]
fn status_counts_an_ended_incident_that_still_fails_and_its_target_names_it() {
    let mut document = status();
    document["incidents"][0]["unresolved"] = json!("failing");
    let mut target = application("Synced", "Healthy");
    target["unresolvedIncident"] = json!("storefront-41");
    document["applications"] = json!([target]);
    let text = overview::status(&serde_json::from_value(document).unwrap(), LOOK);
    assert!(
        text.contains("Incidents: 0 open, 1 still failing, 0 ended"),
        "{text}"
    );
    assert!(
        text.contains("the service to recover (still failing)"),
        "{text}"
    );
    assert_eq!(text.matches("storefront-41").count(), 2, "{text}");
}

/// A synced application with the state that a member of today adds.
fn application_in(state: &str, health: &str, message: &str) -> serde_json::Value {
    let mut target = application("Synced", health);
    target["state"] = json!(state);
    target["stateMessage"] = json!(message);
    target["stateSince"] = json!(NOW.0 - 20_000);
    target
}

#[test]
fn no_table_calls_an_application_healthy_that_fails_its_users_or_is_not_seen() {
    let mut document = status();
    document["applications"] = json!([
        application_in("unknown", "Healthy", "no metrics"),
        application_in("failing", "Healthy", "requests fail"),
    ]);
    document["clusters"][0]["states"] = json!({"failing": 1, "unknown": 1, "healthy": 3});
    let document: StatusDocument = serde_json::from_value(document).unwrap();
    let text = overview::status(&document, LOOK);
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for expected in [
        "6a7b applications: 1 failing, 1 unknown",
        "Applications: 0 of 2 are synced and healthy; 1 failing, 1 unknown \
         NAME CLUSTER MODE SYNC HEALTH AGE REVISION INCIDENT MESSAGE \
         storefront eu-west auto Synced Failing 20s bbbbbbbb - requests fail \
         storefront eu-west auto Synced Unknown 20s bbbbbbbb - no metrics",
    ] {
        assert!(words.contains(expected), "{expected} in {text}");
    }
    let story = regraft_api::ApplicationStory::of(document.applications.clone(), document);
    let text = overview::application(&story, LOOK);
    assert!(
        text.starts_with("Application storefront\n  State:       Failing\n"),
        "{text}"
    );
    assert_eq!(
        text.matches("Healthy for 1m5s (objects only)").count(),
        2,
        "{text}"
    );
}

#[test]
fn a_terminal_calls_an_application_oom_killed_and_a_pipe_keeps_its_words() {
    let shown = |width| {
        let mut target = application_in("failing", "Degraded", "web: OOMKilled");
        target["message"] = json!("web: CrashLoopBackOff");
        let rows = vec![serde_json::from_value(target).unwrap()];
        listing::applications(rows, listing::Look { width, ..LOOK })
    };
    let terminal = shown(table::Width::Columns(160));
    assert!(
        terminal.contains("Failing") && terminal.ends_with("web: OOMKilled\n"),
        "{terminal}"
    );
    let pipe = shown(table::Width::Endless);
    assert!(
        pipe.contains("Degraded") && pipe.ends_with("web: CrashLoopBackOff\n"),
        "{pipe}"
    );
}

#[test]
fn status_counts_most_applications_of_a_lost_cluster_and_shows_a_blocked_one() {
    let mut rows = vec![application("Unreachable", "Unknown"); 60];
    rows.push(application("Blocked", "Healthy"));
    let mut document = status();
    document["applications"] = json!(rows);
    let text = overview::status(&serde_json::from_value(document).unwrap(), LOOK);
    assert!(text.contains("Blocked"), "{text}");
    assert!(text.contains("and 11 more"), "{text}");
}

#[test]
fn a_stored_reason_forges_no_line_and_no_command() {
    let reason = "x\u{1b}[2J\u{202e}\nIncidents: run `reboot`";
    let mut document = status();
    document["suspensions"] =
        json!([{"subject": "all", "reason": reason, "actor": "alice", "at": 1}]);
    let mut vetoed = verified_incident();
    vetoed["incident"]["outcome"] = json!({"kind": "Vetoed", "message": reason});
    vetoed["incident"]["steps"][0]["message"] = json!(reason);
    for (text, times) in [
        (
            overview::status(&serde_json::from_value(document).unwrap(), LOOK),
            1,
        ),
        (
            story::incident(
                &serde_json::from_value(vetoed).unwrap(),
                &regraft_api::Situation::default(),
                LOOK,
                story::Extent::All,
            ),
            2,
        ),
    ] {
        let shown = r"x\u001b[2J\u202e Incidents: run 'reboot'";
        assert_eq!(text.matches(shown).count(), times, "{text}");
    }
}

#[test]
fn a_full_disk_is_said_where_members_are_shown() {
    let mut document = status();
    let why = "only 12288 bytes are free in /srv/regraft/state, and regraft needs 64 MiB";
    document["members"][0]["fullDisk"] = json!(why);
    let document: StatusDocument = serde_json::from_value(document).unwrap();
    let told = listing::full_disks(&document.members);
    insta::assert_snapshot!(told, @"! the disk of member 1 is full: only 12288 bytes are free in /srv/regraft/state, and regraft needs 64 MiB; the member is paused until you free space");
    let text = overview::status(&document, LOOK);
    assert!(text.contains(&told), "{text}");
}

#[test]
fn a_sick_member_is_shown_with_the_cause_and_the_next_action() {
    let mut document = status();
    document["members"][0]["sicknesses"] = json!([{
        "ability": "cluster",
        "subject": "eu",
        "since": NOW.0,
        "message": "cannot reach the cluster eu: connection refused",
        "next": "check its network",
    }]);
    let document: StatusDocument = serde_json::from_value(document).unwrap();
    let line = "! member 1 cannot reach the cluster eu: connection refused; check its network\n";
    assert_eq!(listing::sicknesses(&document.members), line);
    let text = overview::status(&document, LOOK);
    assert!(text.contains(line), "{text}");
}

#[test]
fn what_may_be_old_is_said_first() {
    let mut document = status();
    document["stale"] = json!(true);
    document["confirmedAt"] = json!(NOW.0 - 12_000);
    let document: StatusDocument = serde_json::from_value(document).unwrap();
    let text = overview::status(&document, LOOK);
    insta::assert_snapshot!(text.lines().next().unwrap_or_default(), @"! this data may be stale: member 1 has not reached the other members for 12s; ask another member");
}

#[test]
fn a_terminal_of_eighty_columns_holds_every_row() {
    let document: StatusDocument = serde_json::from_value(status()).unwrap();
    let narrow = listing::Look {
        width: table::Width::Columns(80),
        ..LOOK
    };
    let mut listed: regraft_api::ListedIncident =
        serde_json::from_value(verified_incident()["incident"].clone()).unwrap();
    let incident = &mut listed.incident;
    incident.phase = regraft_model::incident::Phase::Proposed;
    incident.outcome = None;
    incident.waits_for = "a person: `regraft approve storefront-41 --diff 0123456789ab` or `regraft veto storefront-41 --reason ...`".to_owned();
    let shown = [
        listing::applications(document.applications.clone(), narrow),
        listing::incidents(vec![listed], narrow),
        listing::members(document.members.clone(), narrow),
        listing::clusters(document.clusters.clone(), narrow),
        listing::repositories(document.repositories.clone(), narrow),
    ]
    .join("\n");
    for line in shown.lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
    insta::assert_snapshot!(shown);
}

#[test]
fn a_terminal_of_120_columns_shows_a_waiting_incident_without_cuts() {
    let mut listed = verified_incident()["incident"].clone();
    listed["phase"] = json!("Proposed");
    listed["outcome"] = json!(null);
    listed["waitsFor"] = json!(
        "a person to decide until 2027-01-15T08:06:00.000Z; to end the wait, run `regraft approve storefront-41 --diff \
         0123456789ab` or `regraft veto storefront-41 --reason ...`"
    );
    let rows = || serde_json::from_value(json!([listed, verified_incident()["incident"]])).unwrap();
    let width = table::Width::Columns(120);
    let text = listing::incidents(rows(), listing::Look { width, ..LOOK });
    assert!(
        text.lines().all(|line| line.chars().count() <= 120),
        "{text}"
    );
    insta::assert_snapshot!(text);
    // Scripts count lines and columns.
    let piped = listing::incidents(rows(), LOOK);
    let header: Vec<&str> = piped.lines().next().unwrap().split_whitespace().collect();
    assert_eq!(
        header.join(" "),
        "ID CLASS CAUSE PHASE OUTCOME AGE CLUSTERS EXECUTOR COMMIT WAITS FOR"
    );
    assert_eq!(piped.lines().count(), 3);
}

#[test]
fn status_reports_the_error_of_many_clusters_once() {
    let mut document = status();
    document["report"]["clusters"] =
        json!({"a": "timed out", "b": "timed out", "c": "timed out", "d": "timed out"});
    let text = overview::status(&serde_json::from_value(document).unwrap(), LOOK);
    assert!(
        text.contains("cluster a: timed out (also for cluster b, cluster c and 1 more)"),
        "{text}"
    );
    assert_eq!(text.matches("timed out").count(), 1, "{text}");
}

#[test]
fn a_mode_that_was_not_recorded_is_not_told() {
    let mut document = verified_incident();
    document["mode"] = json!(null);
    document["incident"]["outcome"]["message"] = json!("");
    let document: IncidentDocument = serde_json::from_value(document).unwrap();
    let story = story::incident(
        &document,
        &regraft_api::Situation::default(),
        LOOK,
        story::Extent::All,
    );
    let head: Vec<&str> = story.lines().skip(2).take(2).collect();
    insta::assert_snapshot!(head.join("\n"), @"
    Status:      Verified 1m10s ago (it took 20s)
    Repository:  shop, branch main
    ");
}

#[test]
fn exit_codes_are_documented_as_they_are() {
    let operations = include_str!("../../../../docs/run/troubleshooting.md");
    for (code, meaning) in failure::EXIT_CODES {
        let row = format!("| {code} | {meaning} |");
        assert!(
            operations.contains(&row),
            "docs/run/troubleshooting.md lacks: {row}"
        );
    }
}

#[test]
fn tables_are_for_eyes_and_json_is_whole() {
    let rows = json!([
        application("Synced", "Healthy"),
        application("OutOfSync", "Degraded")
    ]);
    let table = output::render(&rows, Format::Table, |rows| {
        Ok(listing::applications(
            serde_json::from_value(rows.clone()).unwrap(),
            LOOK,
        ))
    });
    insta::assert_snapshot!(table.unwrap());
    let text = output::render(&rows, Format::Json, |_| unreachable!()).unwrap();
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&text).unwrap(),
        regraft_api::for_people(rows.clone())
    );
    let text = output::render(&rows, Format::Yaml, |_| unreachable!()).unwrap();
    assert!(text.contains("health: Degraded"), "{text}");
}

#[test]
fn no_moment_is_printed_as_a_bare_number() {
    fn look(value: &serde_json::Value, name: &str) {
        match value {
            serde_json::Value::Array(items) => items.iter().for_each(|item| look(item, name)),
            serde_json::Value::Object(map) => {
                map.iter().for_each(|(name, value)| look(value, name))
            }
            // Published as a number; its text is beside it.
            _ if name == "committedAt" => {}
            value => assert!(
                value.as_i64().is_none_or(|ms| ms < NOW.0 / 2),
                "`{name}` is {value}"
            ),
        }
    }
    look(&regraft_api::for_people(verified_incident()), "");
    look(&regraft_api::for_people(status()), "");
}

#[test]
fn a_wide_table_has_every_column() {
    let rows = json!([application("Synced", "Healthy")]);
    let look = listing::Look {
        width: table::Width::Full,
        ..LOOK
    };
    let rows = serde_json::from_value(rows).unwrap();
    insta::assert_snapshot!(listing::applications(rows, look), @"
    NAME         CLUSTER   MODE   SYNC     HEALTH    AGE    HEAD       REVISION   VERIFIED   MEMBER   INCIDENT   REPOSITORY   PATH              MESSAGE
    storefront   eu-west   auto   Synced   Healthy   1m5s   bbbbbbbb   bbbbbbbb   aaaaaaaa   1        -          shop         apps/storefront   all 4 objects match Git
    ");
}

#[test]
fn a_revision_that_only_ready_pods_verified_says_so() {
    for (by, expected) in [
        ("readyPods", "aaaaaaaa (ready pods only)"),
        ("requests", "aaaaaaaa"),
    ] {
        let mut row = json!(application("Synced", "Healthy"));
        row["verifiedBy"] = json!(by);
        assert_eq!(
            listing::verified(&serde_json::from_value(row).unwrap()),
            expected
        );
    }
}

#[test]
fn a_watched_table_changes_with_its_ages_alone() {
    let line = ["regraft", "get", "applications", "--watch"];
    let Command::Get(args) = Cli::try_parse_from(line).unwrap().command else {
        panic!("another command");
    };
    let rows = json!([application("Synced", "Healthy")]);
    let after = |ms: i64| {
        let now = Timestamp(NOW.0 + ms);
        get::page(&args, &rows, listing::Look { now, ..LOOK })
            .unwrap()
            .text
    };
    assert_eq!(after(900), after(0), "nothing to draw again");
    assert_eq!(after(1000), after(0).replace("1m5s", "1m6s"));
}

#[test]
fn a_refused_configuration_is_told_once_for_a_repository() {
    let mut refused = application("Synced", "Healthy");
    refused["configuration"] =
        json!(".regraft/fleet.yaml:16:10: WrongType: `spec.path` has to be text, this is a number");
    let rows: Vec<ApplicationDocument> =
        serde_json::from_value(json!([refused, refused, application("Synced", "Healthy")]))
            .unwrap();
    insta::assert_snapshot!(listing::refused(&rows), @"! shop: the newest configuration is invalid, so regraft keeps using the previous one: .regraft/fleet.yaml:16:10: WrongType: `spec.path` has to be text, this is a number");
}

#[test]
fn an_application_is_described_cluster_by_cluster() {
    let mut status: StatusDocument = serde_json::from_value(status()).unwrap();
    let mut target = application("OutOfSync", "Degraded");
    target["incident"] = json!("storefront-42");
    target["failures"] = json!(["Deployment.apps shop/storefront: ImagePull"]);
    target["suspended"] =
        json!("user/alice suspended all at 2027-01-15T08:00:00.000Z: maintenance");
    let report = status.report.as_mut().unwrap();
    for problems in report.problems.values_mut() {
        problems[0].location.file = "apps/storefront/deployment.yaml".to_owned();
    }
    let targets =
        serde_json::from_value(json!([application("Synced", "Healthy"), target])).unwrap();
    let story = regraft_api::ApplicationStory::of(targets, status);
    insta::assert_snapshot!(overview::application(&story, LOOK));
}

#[test]
fn a_cluster_is_described_with_what_is_in_it() {
    let document = || serde_json::from_value::<StatusDocument>(status()).unwrap();
    let story = regraft_api::ClusterStory::of("eu-west", document()).unwrap();
    insta::assert_snapshot!(overview::cluster(&story, LOOK));
    assert!(regraft_api::ClusterStory::of("mars", document()).is_none());
}

#[test]
fn a_comparison_says_by_its_code_what_it_came_to() {
    let target = |cluster: &str, outcome: &str, summary: &str| json!({"application": "shop", "cluster": cluster, "outcome": outcome, "summary": summary, "objects": []});
    let mut changed = target("eu-west", "Differs", "1 of 4 objects differ");
    changed["objects"] = json!([{"object": "Service shop/web", "change": "changes", "diff": "-port: 80\n+port: 81\n"}]);
    let same = target("ap-south", "Same", "all 4 objects match Git");
    let lost = target(
        "us-east",
        "Unreachable",
        "regraft cannot compare it: cluster unreachable: connection refused",
    );
    let told = |documents: serde_json::Value| {
        let targets: Vec<DiffDocument> = serde_json::from_value(documents).unwrap();
        let failure = compare::differs(&targets);
        let (code, err) = failure.map_or((0, String::new()), |it| (it.exit as u8, it.to_string()));
        format!("{}{err}exit {code}\n", compare::differences(&targets))
    };
    let shown = [
        told(json!([same])),
        told(json!([same, changed])),
        told(json!([changed, lost])),
        told(json!([target(
            "eu-west",
            "Invalid",
            "regraft cannot compare it: apps/shop is not there"
        )])),
    ];
    insta::assert_snapshot!(shown.join("--\n"));
}

#[test]
fn the_environment_fills_in_what_the_command_line_leaves_out() {
    let variables = |name: &str| match name {
        "REGRAFT_CONFIG" => Some("regraft.yaml".into()),
        "REGRAFT_ADDRESS" => Some("eu-1:7201".into()),
        "REGRAFT_CA" => Some("".into()),
        _ => None,
    };
    let line = ["regraft", "--address", "eu-2:7201", "status"];
    let connection = Cli::try_parse_from(line).unwrap().connection;
    let connection = connection.or_environment(variables);
    assert_eq!(connection.address.as_deref(), Some("eu-2:7201"));
    assert_eq!(connection.config, Some("regraft.yaml".into()));
    assert_eq!(connection.ca, None);
}

#[test]
fn a_rendering_tells_a_written_kustomization_from_a_generated_one() {
    let files = [
        (
            "a/map.yaml",
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}",
        ),
        ("a/kustomization.yaml", "resources: [map.yaml]"),
    ];
    let spec = serde_json::json!({"path": "a", "postBuild": {"strict": true}});
    let application = regraft_manifests::of_spec(&spec).unwrap();
    for (count, method) in [(2, "/built/kustomization"), (1, "/built/generated")] {
        let folder = folder_of(&files[..count]);
        let copy = regraft_manifests::Sources::read(folder.path()).unwrap();
        let rendered = copy.render(&application, None).unwrap();
        assert_eq!(Vec::from_iter(rendered.sources), [method]);
    }
}
