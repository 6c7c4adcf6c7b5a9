//! `regraft doctor`: what a member finds when it tries its clusters, Git, forges and receivers.

use super::page::Page;
use super::read::{document, look, read};
use super::{Connection, Exit, Failure, Format, complain, connection, output, print};
use clap::Args;
use regraft_api::{Check, CheckResult};
use regraft_model::text::counted;
use regraft_wire::admin::v1 as wire;

pub(super) const HELP: &str = "A running member makes the checks with its own credentials. It pushes a scratch branch, named like a proposal's, to each
repository and deletes it again, and sends each receiver a test message. It also says what regraft would notice and do for each
application. The exit code is 1 if a check fails, and 4 if no member answers.

If no member is running, it checks the --config file and the files that it refers to, such as the policies.";

#[derive(Args)]
pub(crate) struct DoctorArgs {
    /// Do not push a test branch or send a test message
    #[arg(long)]
    read_only: bool,
    /// How to print
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

pub(super) fn run(args: &DoctorArgs, connection: &Connection) -> Result<(), Failure> {
    let outcome = ask_member(args, connection);
    if let (Err(failure), Some(file)) = (&outcome, &connection.config)
        && failure.exit == Exit::Unreachable
    {
        let config = regraft_config::read(file, regraft_config::Purpose::Check)
            .map_err(|problems| Failure::problems(&problems))?;
        let mut checks = vec![Check::ok(
            "configuration",
            file.display(),
            "it is valid, and so are the files that it refers to",
        )];
        checks.extend(config.warnings.iter().map(|warning| {
            Check::problem(
                CheckResult::Warning,
                ("configuration", &warning.location),
                &warning.message,
                &warning.action,
            )
        }));
        checks.extend(config.alongside.settings.unknown_clusters().map(|name| {
            Check::problem(
                CheckResult::Warning,
                ("configuration", name),
                "a rule or a Cluster in `alongside` refers to this name, but `clusters` has no such cluster",
                "correct the name, or add the cluster",
            )
        }));
        checks.push(Check::problem(
            CheckResult::Failed,
            ("member", &config.name),
            "it does not answer",
            "start the member to run the other checks",
        ));
        print(&match args.output {
            Format::Table => page(&checks),
            format => output::written(&checks, format)?,
        })?;
    }
    outcome
}

fn ask_member(args: &DoctorArgs, connection: &Connection) -> Result<(), Failure> {
    connection::ask(connection, async |mut client| {
        complain("Checking the clusters, Git and the receivers...\n");
        let request = wire::DoctorRequest {
            read_only: args.read_only,
            ..wire::DoctorRequest::default()
        };
        let answer = document(client.doctor(request).await)?;
        let checks: Vec<Check> = read(&answer)?;
        print(&output::render(&answer, args.output, |_| {
            Ok(page(&checks))
        })?)?;
        match checks
            .iter()
            .any(|check| check.result == CheckResult::Failed)
        {
            true => Err(Failure::quiet(Exit::Failed)),
            false => Ok(()),
        }
    })
}

fn page(checks: &[Check]) -> String {
    let mut out = Page::new(look().width);
    let is_same = |one: &Check, other: &Check| {
        one.area == "coverage"
            && (&one.area, &one.message, &one.next) == (&other.area, &other.message, &other.next)
    };
    for alike in checks.chunk_by(is_same) {
        let (check, subjects) = (
            &alike[0],
            Vec::from_iter(alike.iter().map(|check| check.subject.as_str())),
        );
        out.row(
            &format!("{:<9}{:<14}", check.result.as_str(), check.area),
            &format!("{}: {}", subjects.join(", "), check.message),
        );
        if !check.next.is_empty() {
            out.row(&" ".repeat(23), &format!("next: {}", check.next));
        }
    }
    let count = |result| checks.iter().filter(|check| check.result == result).count();
    out.heading(&format!(
        "{} failed, with {}.",
        counted(count(CheckResult::Failed), "check"),
        counted(count(CheckResult::Warning), "warning")
    ));
    out.into_text()
}
