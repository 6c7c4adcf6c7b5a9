//! What an empty list means in `regraft.yaml`.

use crate::schema::File;
use crate::{MemberConfig, Purpose};
use regraft_model::problem::{Problem, Severity};
use regraft_render::{EMPTY_LIST, EmptyKey, Lists, WhenEmpty};
use std::path::Path;

/// The warnings about empty lists in a member's file and its policy file. Mistakes that keep a member from starting are warnings
/// too, because they may hide such lists.
#[must_use]
pub fn empty_lists(path: &Path) -> Vec<Problem> {
    // A person's machine may lack the member's keys.
    let problems = match crate::read(path, Purpose::Check) {
        Ok(config) => config.warnings,
        Err(errors) => match crate::read(path, Purpose::Ask) {
            Ok(config) => [config.warnings, errors].concat(),
            Err(errors) => return errors.into_iter().map(as_warning).collect(),
        },
    };
    let is_of_list =
        |problem: &Problem| matches!(problem.reason.as_str(), EMPTY_LIST | "MissingField");
    let of_lists = problems.into_iter().filter(is_of_list);
    of_lists.map(as_warning).collect()
}

fn as_warning(problem: Problem) -> Problem {
    let message = match problem.severity {
        Severity::Error => format!(
            "a member does not start with this file: {}",
            problem.message
        ),
        Severity::Warning => problem.message.clone(),
    };
    Problem {
        severity: Severity::Warning,
        message,
        ..problem
    }
}

pub(crate) fn warnings(file: &str, text: &str, config: &MemberConfig) -> Vec<Problem> {
    Lists::in_schema_of::<File>().warnings(file, text.as_bytes(), |key| meaning(key, config))
}

/// The other lists that grant permission, such as `dashboard.tokens` or `alongside.allow`, grant nothing when they are absent too.
fn meaning(key: &EmptyKey<'_>, config: &MemberConfig) -> Option<WhenEmpty> {
    match key.path {
        "teams[].applications"
        | "teams[].namespaces"
        | "teams[].clusters"
        | "decryption[].repositories"
        | "alongside.clusters" => Some(WhenEmpty::GrantsNothing),
        "alongside.rules[].names"
        | "alongside.rules[].namespaces"
        | "alongside.rules[].labels"
        | "alongside.rules[].clusters" => {
            if config.alongside.void_rules.contains(key.indexes.first()?) {
                Some(WhenEmpty::GrantsNothing)
            } else {
                Some(WhenEmpty::MatchesAll)
            }
        }
        "alertmanagers[].clusters"
        | "notifications.routes[].applications"
        | "notifications.routes[].clusters"
        | "notifications.routes[].during.weekdays"
        | "notifications.routes[].outside.weekdays" => Some(WhenEmpty::MatchesAll),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::Mode;

    /// A member with more lines, from line 5 on, and its warnings about empty lists.
    fn member(more: &str) -> (MemberConfig, Vec<String>) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("regraft.yaml");
        let text = format!(
            "member: {{id: 1}}\ncluster: home\ndataDir: data\n\
             repositories: [{{name: shop, url: 'http://127.0.0.1/shop.git', branch: main}}]\n{more}"
        );
        std::fs::write(&path, text).unwrap();
        std::fs::write(folder.path().join("key"), "AGE-SECRET-KEY-1EXAMPLE").unwrap();
        let config = crate::read(&path, Purpose::Run).unwrap();
        let warnings = empty_lists(&path).into_iter();
        let lines =
            warnings.map(|warning| format!("{}: {}", warning.location.line, warning.message));
        (config, lines.collect())
    }

    #[test]
    fn a_team_whose_list_is_commented_out_covers_nothing() {
        let application = regraft_manifests::alone("apps/shop".to_owned(), "shop").unwrap();
        let team = "teams:\n- name: shop\n  role: operator\n  groups: [shop]\n";
        let (config, warnings) = member(team);
        assert!(
            config.teams[0].covers_all() && config.teams[0].covers(&application, &"east".into())
        );
        assert_eq!(warnings, [""; 0]);
        for list in ["applications", "namespaces", "clusters"] {
            for value in ["\n  # - shop", "[]"] {
                let (config, warnings) = member(&format!("{team}  {list}: {value}\n"));
                assert!(!config.teams[0].covers_all(), "{list}");
                assert!(
                    !config.teams[0].covers(&application, &"east".into()),
                    "{list}"
                );
                let expected = format!("9: `teams[].{list}` has no entries, so it grants nothing");
                assert_eq!(warnings, [expected]);
            }
        }
    }

    #[test]
    fn a_key_whose_repositories_are_commented_out_serves_none() {
        let (config, warnings) =
            member("decryption:\n- keyFile: key\n  repositories:\n  # - shop\n");
        assert!(!config.decryption[0].is_for(&"shop".into()));
        assert_eq!(warnings.len(), 1, "{warnings:?}");
    }

    #[test]
    fn deployers_are_watched_nowhere_once_their_clusters_are_commented_out() {
        let hubs = |alongside: &str| {
            let text =
                format!("clusters: [{{name: east, kubeconfig: absent}}]\nalongside:\n{alongside}");
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("regraft.yaml");
            std::fs::write(
                &path,
                format!("member: {{id: 1}}\ncluster: home\ndataDir: data\n{text}"),
            )
            .unwrap();
            let config = crate::read(&path, Purpose::Ask).unwrap();
            config.alongside.settings.hubs.len()
        };
        assert_eq!(hubs(""), 1);
        assert_eq!(hubs("  clusters:\n  # - east\n"), 0);
    }

    #[test]
    fn a_rule_with_an_empty_selector_grants_no_mode_and_lifts_no_restriction() {
        use Mode::{Auto, Observe, Propose};
        for (rules, modes, effect) in [
            ("{names: null, mode: auto}", vec![], "grants nothing"),
            (
                "{labels: {}, mode: auto}, {mode: propose}",
                vec![Some(Propose)],
                "grants nothing",
            ),
            ("{namespaces: [], mode: propose}", vec![], "grants nothing"),
            (
                "{clusters: null, mode: observe}",
                vec![Some(Observe)],
                "matches everything",
            ),
            (
                "{names: null, ignore: true}, {mode: auto}",
                vec![None, Some(Auto)],
                "matches everything",
            ),
            (
                "{names: null, mode: propose}, {mode: auto}",
                vec![Some(Propose), Some(Auto)],
                "matches everything",
            ),
        ] {
            let (config, warnings) = member(&format!("alongside: {{rules: [{rules}]}}\n"));
            let kept = config.alongside.settings.rules.iter();
            assert_eq!(Vec::from_iter(kept.map(|rule| rule.mode)), modes, "{rules}");
            assert!(warnings[0].ends_with(effect), "{rules}: {warnings:?}");
        }
    }

    #[test]
    fn other_lists_get_a_warning_if_they_have_no_value_or_match_everything() {
        let (_, warnings) = member(
            "peers: []\nsources:\ndashboard:\n  tokens:\nlog:\n\
             alertmanagers:\n- name: main\n  urls: ['http://127.0.0.1:9093']\n  clusters:\n",
        );
        let expected = [
            "6: `sources` has no entries, so regraft treats the key as not set",
            "8: `dashboard.tokens` has no entries, so regraft treats the key as not set",
            "13: `alertmanagers[].clusters` has no entries, so it matches everything",
        ];
        assert_eq!(warnings, expected);
    }
}
