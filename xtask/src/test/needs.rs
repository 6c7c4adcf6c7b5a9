//! What tests need: prepared parts, rights on this machine, or the time of `--full`. A row has the beginnings of its tests' names.

use std::process::Command;

use anyhow::{Result, ensure};

use crate::bootstrap::{Part, Prepared};
use crate::run;

/// A job gets the variables of its tests' parts and no others, so a missing row fails in every run.
const PARTS: &[(Part, &[&str])] = &[
    (
        Part::SystemTools,
        &[
            "node/", "repo/", "source/", "testbed/", "trial/", "ship/", "replica/", "wal/",
            "replay/",
        ],
    ),
    (
        Part::ControlPlane,
        &[
            "cluster/real",
            "node/alongside",
            "node/chart::cluster",
            "node/examples::alongside",
            "node/examples::deployed",
            "node/examples::safety::every_example_is_valid",
            "node/healing",
            "node/members::agent",
            "node/members::certificates",
            "node/members::clusters",
            "node/members::keys::cluster",
            "node/people::alerts::a",
            "node/people::browser",
            "node/people::forge::proposals",
            "node/people::mirror",
            "node/people::notify::incidents",
            "node/people::on_call",
            "node/people::web::trio",
            "node/scenarios",
            "node/tutorials::plays",
            "telemetry/real",
            "telemetry/received",
            "testbed/controlplane",
            "testbed/lib::controlplane::wipe",
            "trial/bench",
        ],
    ),
    (
        Part::Prometheus,
        &[
            "node/alongside::argocd::lost_cluster",
            "node/alongside::flux::lost_cluster",
            "node/healing::backtest",
            "node/healing::blind_spots",
            "node/healing::checks",
            "node/healing::disks",
            "node/healing::kyverno",
            "node/healing::metrics",
            "node/healing::traces",
            "node/people::alerts",
            "node/people::browser",
            "node/scenarios::load",
            "node/scenarios::lost_cluster",
            "node/scenarios::received",
            "node/tutorials::plays::backtest",
            "node/tutorials::plays::shared_baselines",
            "replay/",
            "telemetry/",
        ],
    ),
    (
        Part::Builder,
        &[
            "builder/",
            "import/",
            "manifests/",
            "member/",
            "node/",
            "remedy/",
            "replay/",
            "repo/",
            "source/",
        ],
    ),
    (
        Part::Helm,
        &[
            "node/chart",
            "node/scenarios::helm",
            "node/scenarios::secrets",
            "node/tutorials::plays::helm",
        ],
    ),
    (
        Part::Sops,
        &[
            "node/examples::deployed::sops",
            "node/examples::safety::every_example_is_valid",
        ],
    ),
    (Part::Sshd, &["repo/", "source/sources", "testbed/git"]),
    (
        Part::Alertmanager,
        &["node/people::alerts", "node/people::notify"],
    ),
    (
        Part::Gitea,
        &[
            "node/people::forge::proposals",
            "node/people::web::single::people_sign_in",
            "node/alongside::delivery::promotion",
        ],
    ),
    (
        Part::BlackboxExporter,
        &[
            "node/healing::checks::a_failing_probe",
            "node/healing::checks::a_release_that_denies",
        ],
    ),
    (Part::Dex, &["node/people::web::dex"]),
    (
        Part::Prometheus3,
        &[
            "telemetry/real::replicas::each_scrape_counts_once_with_two_replicas_of_prometheus_3",
            "telemetry/real::spring",
        ],
    ),
    (
        Part::VictoriaMetrics,
        &[
            "telemetry/real::spring::victoriametrics",
            "telemetry/real::victoriametrics",
        ],
    ),
    (Part::Spring, &["telemetry/real::spring"]),
    (Part::Kafka, &["notify/telling::servers"]),
    (
        Part::Mail,
        &["node/people::notify::command", "notify/telling::servers"],
    ),
    (Part::Browser, &["node/people::browser"]),
    (
        Part::ArgoCd,
        &[
            "node/alongside::argocd",
            "node/alongside::delivery",
            "node/examples::alongside::argocd",
            "node/tutorials::plays::alongside",
        ],
    ),
    (Part::Delivery, &["node/alongside::delivery"]),
    (
        Part::Flux,
        &["node/alongside::flux", "node/examples::alongside::flux"],
    ),
    (Part::Keda, &["node/scenarios::load::keda"]),
    (Part::Collector, &["node/healing::traces"]),
    (Part::OpenSearch, &["node/healing::log_store"]),
    (Part::Kyverno, &["node/healing::kyverno"]),
];

/// The tests that are marked `#[ignore]` because a machine may lack something.
pub(super) const CONDITIONS: &[Condition] = &[
    Condition {
        tests: "diff/health_suites",
        what: "REGRAFT_DATA, a folder with the suites of other projects",
        is_met: |_| std::env::var_os("REGRAFT_DATA").is_some_and(|data| !data.is_empty()),
    },
    Condition {
        tests: "replica/real::full_disk",
        what: "the right to mount in a namespace",
        is_met: |_| may_unshare("--mount -- mount -t tmpfs tmpfs /mnt"),
    },
    Condition {
        tests: "node/scenarios::sick",
        what: "the right to mount in a namespace",
        is_met: |_| may_unshare("--mount -- mount -t tmpfs tmpfs /mnt"),
    },
    Condition {
        tests: "wal/lib::tests::full::a_real_full_disk",
        what: "root's right to mount",
        is_met: |_| {
            rustix::process::geteuid().is_root()
                && may_unshare("--mount -- mount -t tmpfs tmpfs /mnt")
        },
    },
    Condition {
        tests: "testbed/lib::wan",
        what: "the right to make a network namespace",
        is_met: |_| may_unshare("--net true"),
    },
    Condition {
        tests: "node/scenarios::lost_cluster::regions",
        what: "the right to make a network namespace",
        is_met: |_| may_unshare("--net true"),
    },
    Condition {
        tests: "node/scenarios::load::keda",
        what: "the right to make a network namespace",
        is_met: |_| may_unshare("--net true"),
    },
    Condition {
        tests: "node/alongside::argocd",
        what: "Argo CD from conda-forge (micromamba on the PATH), and the right to make a network namespace",
        is_met: |prepared| prepared.has(Part::ArgoCd) && may_unshare("--net true"),
    },
    Condition {
        tests: "node/alongside::delivery",
        what: "Argo CD from conda-forge (micromamba on the PATH), and the right to make a network namespace",
        is_met: |prepared| prepared.has(Part::ArgoCd) && may_unshare("--net true"),
    },
    Condition {
        tests: "node/tutorials::plays::alongside",
        what: "Argo CD from conda-forge (micromamba on the PATH), and the right to make a network namespace",
        is_met: |prepared| prepared.has(Part::ArgoCd) && may_unshare("--net true"),
    },
    Condition {
        tests: "node/alongside::flux",
        what: "Flux, which `--deployer flux` builds once",
        is_met: |prepared| prepared.has(Part::Flux),
    },
    Condition {
        tests: "node/examples::alongside::argocd",
        what: "Argo CD from conda-forge (micromamba on the PATH), and the right to make a network namespace",
        is_met: |prepared| prepared.has(Part::ArgoCd) && may_unshare("--net true"),
    },
    Condition {
        tests: "node/examples::alongside::flux",
        what: "Flux, which `--deployer flux` builds once",
        is_met: |prepared| prepared.has(Part::Flux),
    },
    Condition {
        tests: "node/healing::kyverno",
        what: "the right to make a network namespace",
        is_met: |_| may_unshare("--net true"),
    },
    Condition {
        tests: "node/healing::log_store",
        what: "OpenSearch from conda-forge (micromamba on the PATH)",
        is_met: |prepared| prepared.has(Part::OpenSearch),
    },
];

/// These start the program of another package, so cargo does not build it for them.
pub(super) const STARTS_REGRAFT: &str = "accept/lib";

/// The long searches and the dearest plays. They run with `--full`, or if a filter names them.
pub(super) const FULL_ONLY: &[&str] = &[
    "engine/steps::answers::a_slow_version_is_blamed",
    "engine/steps::month",
    "node/alongside::argocd::bad_releases",
    "node/alongside::argocd::lost_cluster",
    "node/alongside::argocd::published_charts",
    "node/alongside::delivery",
    "node/alongside::flux",
    "node/chart::cluster",
    "node/examples::alongside",
    "node/healing::admission::an_unanswered",
    "node/healing::blind_spots",
    "node/healing::checks",
    "node/healing::datadog",
    "node/healing::disks",
    "node/healing::kyverno",
    "node/healing::log_store",
    "node/healing::machines",
    "node/healing::metrics",
    "node/healing::nodes",
    "node/healing::operations",
    "node/healing::routes",
    "node/healing::score",
    "node/healing::security",
    "node/healing::traces",
    "node/members::agent::a_cluster",
    "node/members::certificates::members_agree",
    "node/members::keys::cluster",
    "node/people::alerts::a",
    "node/people::browser::ten_thousand",
    "node/people::forge::proposals",
    "node/people::mirror",
    "node/people::notify::incidents",
    "node/people::on_call",
    "node/people::web::dex",
    "node/people::web::trio",
    "node/scenarios::ask",
    "node/scenarios::built",
    "node/scenarios::healing_does",
    "node/scenarios::helm",
    "node/scenarios::kill",
    "node/scenarios::load",
    "node/scenarios::lost_cluster",
    "node/scenarios::received",
    "node/scenarios::registry",
    "node/scenarios::review",
    "node/scenarios::rewritten",
    "node/scenarios::rollout",
    "node/scenarios::secrets::secrets_reach",
    "node/scenarios::sick",
    "node/scenarios::sources",
    "node/tutorials::plays::alongside",
    "node/tutorials::plays::backtest",
    "node/tutorials::plays::helm",
    "node/tutorials::plays::shared_baselines",
    "replica/lib::simulation::planted",
    "signals/lib::leak::tests::growth",
    "signals/lib::metrics::tests::jobs",
    "sim/planted",
    "sim/seeds::every_invariant_holds_in_fifty",
    "sim/seeds::nine_more",
    "sim/seeds::the_same_plots",
    "telemetry/real::replicas::each_scrape_counts_once_with_two_replicas_of_prometheus_3",
    "telemetry/real::spring",
    "telemetry/real::victoriametrics",
    "testbed/controlplane",
    "trial/bench",
];

pub(super) struct Condition {
    /// A filter.
    pub(super) tests: &'static str,
    pub(super) what: &'static str,
    pub(super) is_met: fn(&Prepared) -> bool,
}

/// The parts of a test, by its whole name.
pub(super) fn parts(test: &str) -> impl Iterator<Item = Part> {
    let is_named = |filters: &[&str]| filters.iter().any(|filter| test.starts_with(filter));
    PARTS
        .iter()
        .filter(move |(_, filters)| is_named(filters))
        .map(|(part, _)| *part)
}

/// The parts of all tests, with those that only `--full` needs.
pub(super) fn all_parts() -> impl Iterator<Item = Part> {
    PARTS.iter().map(|(part, _)| *part)
}

/// Fails if a filter of this file names none of the workspace's tests.
pub(super) fn check_rows(tests: &[String]) -> Result<()> {
    let parts = PARTS.iter().flat_map(|(_, filters)| *filters);
    for filter in parts
        .chain(FULL_ONLY)
        .chain(CONDITIONS.iter().map(|condition| &condition.tests))
    {
        ensure!(
            tests.iter().any(|test| test.starts_with(filter)),
            "no test's name begins with {filter}: correct xtask/src/test/needs.rs"
        );
    }
    Ok(())
}

fn may_unshare(args: &str) -> bool {
    let rights: [&[&str]; 2] = [&[], &["--user", "--map-root-user"]];
    rights.into_iter().any(|rights| {
        let mut unshare = Command::new("unshare");
        run::captured(unshare.args(rights).args(args.split(' '))).is_ok()
    })
}
