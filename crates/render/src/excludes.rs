//! Files that an application excludes, by patterns as in `.gitignore`.

use globset::{GlobBuilder, GlobSet, GlobSetBuilder};
use regraft_model::config::Application;

/// Longest pattern, in bytes: a path has at most 4096.
const MAX_PATTERN_BYTES: usize = 4096;

/// Whether an application excludes a file, by its path from the repository's root.
pub fn leaves_out(application: &Application, file: &str) -> bool {
    // The patterns were validated with the configuration.
    let excludes = Excludes::new(&application.hands_off.files).unwrap_or_default();
    excludes.has_file_of(application, file)
}

/// Patterns from the application's path.
#[derive(Default)]
pub(crate) struct Excludes(GlobSet);

impl Excludes {
    /// Errors: why a pattern is invalid.
    pub(crate) fn new(patterns: &[impl AsRef<str>]) -> Result<Self, String> {
        let mut set = GlobSetBuilder::new();
        for pattern in patterns {
            for glob in globs(pattern.as_ref())? {
                let glob = GlobBuilder::new(&glob).literal_separator(true).build();
                set.add(glob.map_err(|error| error.kind().to_string())?);
            }
        }
        set.build().map(Self).map_err(|error| error.to_string())
    }

    /// Whether a file is excluded, by its path from the repository's root.
    pub(crate) fn has_file_of(&self, application: &Application, file: &str) -> bool {
        let below = file.strip_prefix(&application.path).unwrap_or(file);
        self.has(below.trim_start_matches('/'))
    }

    /// Whether a file is excluded, by its path below the application's.
    pub(crate) fn has(&self, path: &str) -> bool {
        self.0.is_match(path)
    }
}

/// A bare name matches at any depth; a folder matches everything below it.
fn globs(pattern: &str) -> Result<[String; 2], String> {
    let bare = pattern.trim_end_matches('/');
    if bare.is_empty() || pattern.len() > MAX_PATTERN_BYTES {
        return Err("it is empty or too long".to_owned());
    }
    if bare.starts_with('!') {
        return Err(
            "negation with `!` is not supported; list only the files to exclude".to_owned(),
        );
    }
    let anchored = match bare.strip_prefix('/') {
        Some(anchored) => anchored.to_owned(),
        None if bare.contains('/') => bare.to_owned(),
        None => format!("**/{bare}"),
    };
    let below = format!("{anchored}/**");
    Ok([anchored, below])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_fit_as_in_gitignore() {
        for (pattern, path, expected) in [
            ("values.yaml", "values.yaml", true),
            ("values.yaml", "deep/er/values.yaml", true),
            ("values.yaml", "my-values.yaml", false),
            ("*.json", "a/b.json", true),
            ("/values.yaml", "deep/values.yaml", false),
            ("docs/", "docs/a/b.yaml", true),
            ("charts/*.yaml", "charts/a.yaml", true),
            ("charts/*.yaml", "charts/a/b.yaml", false),
            ("charts/**/b.yaml", "charts/a/b.yaml", true),
        ] {
            let excludes = Excludes::new(&[pattern]).unwrap();
            assert_eq!(excludes.has(path), expected, "{pattern} {path}");
        }
        for wrong in ["", "/", "a[", "{a", "!a"] {
            assert!(Excludes::new(&[wrong]).is_err(), "{wrong}");
        }
    }
}
