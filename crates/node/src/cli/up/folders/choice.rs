//! Lists the folders, and lets the user choose among them.

use super::{Build, Candidate, shown};
use crate::cli::print;
use crate::cli::table::{Width, table};
use crate::cli::up::person::Person;
use crate::cli::up::{for_shell, usage};
use regraft_model::source::links::resolved;
use regraft_model::text::counted;
use regraft_process::failure::Failure;
use regraft_render::FolderType;
use std::collections::BTreeSet;
use std::path::Path;

/// How often the question is asked before a typing mistake ends the command.
const MAX_TRIES: usize = 3;

/// A numbered table. `effects` has a text for each folder that was compared with a cluster.
pub(in crate::cli::up) fn list(candidates: &[Candidate], effects: &[Option<String>]) -> String {
    let rows = candidates.iter().enumerate().map(|(index, candidate)| {
        let folder_type = match candidate.folder.folder_type {
            FolderType::Yaml => "YAML",
            FolderType::Kustomization => "kustomize",
            FolderType::Chart => "Helm",
        };
        let effect = effects.get(index).cloned().flatten();
        let effect = effect.unwrap_or_else(|| match &candidate.build {
            Build::Objects(objects) => format!("has {}", counted(objects.len(), "object")),
            Build::NeedsDownloads => {
                "needs downloads; regraft builds it if you choose it".to_owned()
            }
            Build::Failed(reason) => format!("does not build: {reason}"),
        });
        [
            (index + 1).to_string(),
            shown(&candidate.folder.path).to_owned(),
            folder_type.to_owned(),
            candidate.namespace.clone(),
            effect,
        ]
    });
    let headers = ["#", "FOLDER", "TYPE", "NAMESPACE", "EFFECT"];
    let rows = table(Width::of_stdout().indented(), headers, rows);
    let rows = String::from_iter(rows.lines().map(|line| format!("  {line}\n")));
    let count = counted(candidates.len(), "folder");
    format!("\nThe repository has no .regraft/ yet. regraft found {count} to deploy:\n{rows}")
}

/// The only folder, or those that the user picks. `--yes` never picks among several.
pub(in crate::cli::up) fn ask(
    candidates: Vec<Candidate>,
    person: &Person,
) -> Result<Vec<Candidate>, Failure> {
    const QUESTION: &str = "Folders to deploy (numbers such as 1,3, or `all`)";
    let paths = Vec::from_iter(
        candidates
            .iter()
            .map(|candidate| candidate.folder.path.clone()),
    );
    let [first, _, ..] = paths.as_slice() else {
        return Ok(candidates);
    };
    print("\n")?;
    let unanswered = usage(
        "NoFolder",
        "several folders can be deployed, and regraft does not choose for you",
        format!(
            "give --path for each folder that you want, such as --path {}",
            for_shell(Path::new(shown(first)))
        ),
    );
    for _ in 0..MAX_TRIES {
        let Some(answer) = person.line(&format!("{QUESTION}: "))? else {
            break;
        };
        match parse(&answer, &paths) {
            Ok(picked) => {
                let numbered = candidates.into_iter().enumerate();
                let chosen = numbered.filter(|(index, _)| picked.contains(index));
                return Ok(chosen.map(|(_, candidate)| candidate).collect());
            }
            Err(word) if word.is_empty() => {
                print("Choose at least one folder, or press Ctrl-C to quit.\n")?
            }
            Err(word) => print(&format!("`{word}` is not in the list.\n"))?,
        }
    }
    Err(unanswered)
}

/// The positions that an answer names, or its first word that names none.
fn parse(answer: &str, paths: &[String]) -> Result<BTreeSet<usize>, String> {
    let position = |number: &str| {
        number
            .parse::<usize>()
            .ok()?
            .checked_sub(1)
            .filter(|index| *index < paths.len())
    };
    let positions = |word: &str| {
        if word.eq_ignore_ascii_case("all") {
            return Some(0..=paths.len() - 1);
        }
        let (first, last) = word.split_once('-').unwrap_or((word, word));
        let by_number = position(first)
            .zip(position(last))
            .map(|(first, last)| first..=last);
        let by_path = || {
            paths
                .iter()
                .position(|path| *path == resolved("", word))
                .map(|index| index..=index)
        };
        by_number.or_else(by_path).filter(|range| !range.is_empty())
    };
    let mut picked = BTreeSet::new();
    for word in answer
        .split([',', ' ', ';'])
        .filter(|word| !word.is_empty())
    {
        picked.extend(positions(word).ok_or_else(|| word.to_owned())?);
    }
    if picked.is_empty() {
        return Err(answer.to_owned());
    }
    Ok(picked)
}

#[cfg(test)]
mod tests {
    use super::super::tests::{found, service};
    use super::*;

    #[test]
    fn an_answer_has_numbers_ranges_paths_or_all() {
        let paths = ["a", "b-c", "d/e"].map(str::to_owned);
        let picked = |answer| parse(answer, &paths).map(Vec::from_iter);
        assert_eq!(picked("3, 1"), Ok(vec![0, 2]));
        assert_eq!(picked("2-3"), Ok(vec![1, 2]));
        assert_eq!(picked("b-c ./d/e/"), Ok(vec![1, 2]));
        assert_eq!(picked("All"), Ok(vec![0, 1, 2]));
        for wrong in ["0", "4", "3-1", "yes", ",", ""] {
            assert_eq!(picked(wrong), Err(wrong.to_owned()));
        }
    }

    #[test]
    fn without_an_answer_only_a_single_folder_is_taken() {
        let web = service("name: web");
        let files = [
            ("blog/web.yaml", web.as_str()),
            ("shop/web.yaml", web.as_str()),
        ];
        let taken =
            |files| ask(found(files, &[]).unwrap(), &Person::ABSENT).map(|chosen| chosen.len());
        assert_eq!(taken(&files[..1]).unwrap(), 1);
        assert!(
            taken(&files)
                .unwrap_err()
                .to_string()
                .contains("--path blog")
        );
    }
}
