//! Groups the commands by task, for `regraft --help` and the command reference.

use crate::cli::page::Page;
use crate::cli::table::Width;
use clap::Command;

/// The widest help page, as for the parser's own text.
const HELP_COLUMNS: usize = 100;
/// The width of the column of names: `forget-cluster` and a gap.
const NAME_CHARS: usize = 16;

/// Each task with its commands, in the order in which a new user meets them.
const GROUPS: [(&str, &[&str]); 9] = [
    (
        "Get started",
        &["up", "init", "import", "doctor", "dashboard"],
    ),
    (
        "See what is running",
        &[
            "status", "get", "describe", "tree", "logs", "events", "diff",
        ],
    ),
    (
        "Respond to an incident",
        &[
            "acknowledge",
            "approve",
            "veto",
            "retry",
            "rollback",
            "suspend",
            "resume",
        ],
    ),
    (
        "Deploy and release",
        &["sync", "gate", "history", "bad-versions", "confirm-delete"],
    ),
    (
        "Check files before you push",
        &["validate", "render", "lock", "health"],
    ),
    (
        "Review regraft's decisions",
        &["report", "backtest", "drill", "replay", "audit"],
    ),
    ("Set up integrations", &["forge", "notify", "crds"]),
    (
        "Run and maintain regraft",
        &[
            "serve",
            "agent",
            "certs",
            "members",
            "backup",
            "restore",
            "take-over",
            "forget-cluster",
            "retire-source",
        ],
    ),
    ("Get help", &["help", "reference", "completion", "version"]),
];

/// The subcommands of `root`, below the title of their task.
pub(in crate::cli) fn grouped(root: &Command) -> impl Iterator<Item = (&str, Vec<&Command>)> {
    GROUPS.into_iter().map(|(title, names)| {
        let commands = names.iter().filter_map(|name| root.find_subcommand(name));
        (title, commands.collect())
    })
}

/// The template of `regraft --help`. The parser itself can only print one list of commands.
pub(super) fn template(root: &Command) -> String {
    let style = root.get_styles().get_header();
    let mut page = Page::new(Width::Columns(HELP_COLUMNS));
    page.whole("{about-with-newline}\n{usage-heading} {usage}");
    for (title, commands) in grouped(root) {
        page.whole(&format!("\n{style}{title}:{style:#}"));
        for command in commands {
            let mut about = command.get_about().unwrap_or_default().to_string();
            for alias in command.get_visible_aliases() {
                about.push_str(&format!(" [alias: {alias}]"));
            }
            page.row(&format!("  {:<NAME_CHARS$}", command.get_name()), &about);
        }
    }
    page.whole("\nRun `regraft help COMMAND` for a command's options and examples.");
    page.whole(&format!(
        "\n{style}Options:{style:#}\n{{options}}{{after-help}}"
    ));
    page.into_text()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let root = crate::cli::help::command();
        let mut listed: Vec<&str> = grouped(&root)
            .flat_map(|(_, commands)| commands)
            .map(Command::get_name)
            .collect();
        let mut all: Vec<&str> = root.get_subcommands().map(Command::get_name).collect();
        listed.sort_unstable();
        all.sort_unstable();
        assert_eq!(listed, all);
    }
}
