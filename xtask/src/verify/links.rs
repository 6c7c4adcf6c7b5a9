//! Every link between pages leads to a file and a heading, and so does every page that a message or a chart names.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::run;
use crate::workspace::Workspace;

/// Released programs wrote these files, so they name the pages of their time.
const FIXTURES: &str = "crates/node/tests/released/";
/// The folders of the manual. Tests use other paths below `docs/` as examples.
const MANUAL: [&str; 8] = [
    "start",
    "deploy",
    "heal",
    "integrate",
    "run",
    "reference",
    "develop",
    "adr",
];

pub(super) fn problems(workspace: &Workspace) -> Result<Vec<String>> {
    let root = &workspace.root;
    let mut git = Command::new("git");
    // An unpacked archive has no list of its files.
    let Ok(files) = run::captured(git.current_dir(root).arg("ls-files")) else {
        return Ok(Vec::new());
    };
    let mut problems = Vec::new();
    for file in files.lines().filter(|file| !file.starts_with(FIXTURES)) {
        let path = root.join(file);
        let Ok(text) = std::fs::read_to_string(&path) else {
            continue;
        };
        let (folder, targets) = match path.parent() {
            Some(folder) if file.ends_with(".md") => (folder, links(&text)),
            _ => (root.as_path(), mentions(&text)),
        };
        let broken = targets
            .into_iter()
            .filter(|link| !leads_somewhere(&path, folder, link));
        problems.extend(broken.map(|link| format!("{file} links to {link}, which is not there")));
    }
    Ok(problems)
}

/// The relative links of a Markdown page, outside its code blocks.
fn links(page: &str) -> Vec<&str> {
    let prose = page.split("```").step_by(2);
    let targets = prose.flat_map(|text| text.split("](").skip(1));
    let targets = targets.filter_map(|rest| rest.split(')').next());
    targets.filter(|target| !target.contains(':')).collect()
}

/// The pages of the manual that any other file names.
fn mentions(text: &str) -> Vec<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"/.#-_".contains(c));
    let pages = words.filter_map(|word| Some(word[word.find("docs/")?..].trim_end_matches('.')));
    let is_manual = |page: &&str| {
        page.split('/')
            .nth(1)
            .is_some_and(|part| MANUAL.contains(&part))
    };
    pages
        .filter(|page| page.contains(".md"))
        .filter(is_manual)
        .collect()
}

fn leads_somewhere(from: &Path, folder: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = match file {
        "" => from.to_owned(),
        file => folder.join(file),
    };
    match anchor {
        "" => target.exists(),
        _ => std::fs::read_to_string(target).is_ok_and(|page| has_heading(&page, anchor)),
    }
}

/// Forges make an anchor of a heading's letters, digits and dashes.
fn has_heading(page: &str, anchor: &str) -> bool {
    let headings = page.lines().filter(|line| line.starts_with('#'));
    headings.into_iter().any(|heading| {
        let words = heading.trim_start_matches('#').trim().to_lowercase();
        let kept = words.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "");
        kept.replace(' ', "-") == anchor
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_found_in_prose_and_pages_in_messages() {
        let page = "[a](x.md#y), [b](https://example.com)\n```\nlist[0](1)\n```\n![c](c.png)";
        assert_eq!(links(page), ["x.md#y", "c.png"]);
        let code = "\"see docs/run/operations.md#upgrade.\" and docs/a.md";
        assert_eq!(mentions(code), ["docs/run/operations.md#upgrade"]);
    }

    #[test]
    fn an_anchor_needs_its_heading() {
        let page = "# Title\n\n## Roll back, or `restore`\nUpgrade\n";
        assert!(has_heading(page, "roll-back-or-restore"));
        assert!(!has_heading(page, "upgrade"));
    }
}
