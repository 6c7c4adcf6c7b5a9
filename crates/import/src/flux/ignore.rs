//! The files that Flux does not fetch: those in `.sourceignore`, and in `ignore` of the GitRepository.

use crate::checkout::{Checkout, folder_of, normal};
use globset::{GlobBuilder, GlobMatcher};

/// Patterns as in `.gitignore`. The last one that matches a file decides.
pub(super) struct Ignored(Vec<Pattern>);

struct Pattern {
    matcher: GlobMatcher,
    is_exception: bool,
}

impl Ignored {
    /// `inline` is the text of `spec.ignore`.
    pub(super) fn read(copy: &Checkout<'_>, inline: &str) -> Self {
        let files = copy.other_files.iter();
        let mut files: Vec<&String> = files
            .filter(|it| it.rsplit('/').next() == Some(".sourceignore"))
            .collect();
        files.sort_by_key(|file| file.len());
        let mut ignored = Self(Vec::new());
        for file in files {
            let text = std::fs::read_to_string(copy.sources.root().join(file));
            ignored.add(folder_of(file), &text.unwrap_or_default());
        }
        ignored.add("", inline);
        ignored
    }

    pub(super) fn has(&self, file: &str) -> bool {
        let last = self
            .0
            .iter()
            .rfind(|pattern| pattern.matcher.is_match(file));
        last.is_some_and(|pattern| !pattern.is_exception)
    }

    /// The entries of `exclude` for the ignored manifests below a folder. One entry stands for a whole ignored folder.
    pub(super) fn exclusions(&self, copy: &Checkout<'_>, path: &str) -> Vec<String> {
        let is_whole = |folder: &&str| {
            copy.texts_below(folder)
                .iter()
                .all(|(file, _)| self.has(file))
        };
        let mut patterns = Vec::new();
        for (file, _) in copy
            .texts_below(path)
            .into_iter()
            .filter(|(file, _)| self.has(file))
        {
            let ends = file.match_indices('/').filter(|(end, _)| *end > path.len());
            let topmost = ends
                .map(|(end, _)| &file[..end])
                .find(is_whole)
                .unwrap_or(file);
            patterns.push(globset::escape(&topmost[path.len()..]));
        }
        patterns.dedup();
        patterns
    }

    fn add(&mut self, folder: &str, text: &str) {
        let lines = text.lines().map(str::trim);
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (is_exception, line) = (line.starts_with('!'), line.trim_start_matches('!'));
            let name = line.trim_end_matches('/');
            let depth = if name.contains('/') { "" } else { "**" };
            let glob = normal(&format!("{}/{depth}/{name}", globset::escape(folder)));
            let file = (!line.ends_with('/')).then(|| glob.clone());
            for glob in file.into_iter().chain([format!("{glob}/**")]) {
                // Like Git, Flux skips a malformed pattern.
                if let Ok(glob) = GlobBuilder::new(&glob).literal_separator(true).build() {
                    let matcher = glob.compile_matcher();
                    self.0.push(Pattern {
                        matcher,
                        is_exception,
                    });
                }
            }
        }
    }
}
