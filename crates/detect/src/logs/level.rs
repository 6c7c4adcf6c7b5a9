//! The log level in a workload's settings.

use crate::clues::Scene;
use regex::Regex;
use std::sync::LazyLock;

/// A level from warning on in a variable, an argument or a file, as JSON.
static QUIET: LazyLock<Regex> = LazyLock::new(|| {
    let name = r#"(?:log|level|verbosity|"-l")\w*\W+(?:value\W+)?"#;
    let quiet = "warn|warning|error|critical|fatal|off|none|silent";
    Regex::new(&format!(r"(?i){name}(?:{quiet})\b|--quiet")).expect("the tests compile it")
});

/// Whether the level hides ordinary lines.
pub(super) fn is_quiet(scene: &Scene<'_>) -> bool {
    let files = scene.config_maps.iter().map(|map| &map.0["data"]);
    let mut settings = files.chain([scene.view.workload.pod_spec()]);
    settings.any(|value| QUIET.is_match(&value.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_high_level_hides_lines() {
        for (settings, expected) in [
            (r#"{"name":"LOG_LEVEL","value":"warn"}"#, true),
            (r#"["celery","-l","ERROR"]"#, true),
            (r#"{"app.yaml":"logging:\n  level: error\n"}"#, true),
            (r#"["--loglevel=INFO"]"#, false),
            (r#"{"name":"QUEUE","value":"error-reports"}"#, false),
        ] {
            assert_eq!(QUIET.is_match(settings), expected, "{settings}");
        }
    }
}
