//! Edits `alongside`, `sources` and a repository's credentials in the text of a regraft.yaml. All other lines stay as they are.

use super::{ModeArg, usage};
use regraft_alongside::url::identity;
use regraft_process::failure::Failure;
use regraft_process::output::plain_yaml;
use serde_json::{Value, json};
use std::ops::Range;

pub(super) struct Section<'a> {
    text: &'a str,
    key: &'static str,
    /// The section's bytes in the text; empty if it has none yet.
    place: Range<usize>,
    stored: Value,
    fields: Value,
}

impl<'a> Section<'a> {
    /// The text is a valid configuration.
    pub(super) fn of(text: &'a str) -> Result<Self, Failure> {
        Self::named(text, "alongside")
    }

    fn named(text: &'a str, key: &'static str) -> Result<Self, Failure> {
        let file: Value = serde_saphyr::from_str(text).map_err(|_| not_editable(key))?;
        let stored = file[key].clone();
        let fields = if stored.is_object() {
            stored.clone()
        } else {
            json!({})
        };
        Ok(Self {
            text,
            key,
            place: place_in(text, key),
            stored,
            fields,
        })
    }

    pub(super) fn prefixes(&self) -> Vec<&str> {
        self.list("git")
            .iter()
            .filter_map(|entry| entry["url"].as_str())
            .collect()
    }

    pub(super) fn has(&self, prefix: &str) -> bool {
        self.prefixes()
            .iter()
            .any(|known| known.trim_end_matches('/') == prefix.trim_end_matches('/'))
    }

    /// Adds a prefix, or replaces its credentials.
    pub(super) fn set_git(&mut self, prefix: &str, credentials: Vec<(String, String)>) {
        let entry = self.entry("git", |entry| {
            entry["url"].as_str().map(identity) == Some(identity(prefix))
        });
        entry["url"] = prefix.into();
        if !credentials.is_empty() || entry["credentials"].is_object() {
            entry["credentials"] = Value::from_iter(credentials);
        }
    }

    /// The mode of the rule for all applications; empty without one.
    pub(super) fn mode(&self) -> &str {
        let rule = self.list("rules").iter().find(|rule| selects_all(rule));
        rule.and_then(|rule| rule["mode"].as_str())
            .unwrap_or_default()
    }

    /// Tells whether the mode has changed.
    pub(super) fn set_mode(&mut self, mode: ModeArg) -> bool {
        std::mem::replace(&mut self.entry("rules", selects_all)["mode"], json!(mode)) != json!(mode)
    }

    /// The whole text, with the section as it is now.
    pub(super) fn file(&self) -> Result<String, Failure> {
        if self.fields == self.stored {
            return Ok(self.text.to_owned());
        }
        let old = &self.text[self.place.clone()];
        let has_comment = old.contains(" #") || old.contains("\n#");
        if has_comment || (old.is_empty() && !self.stored.is_null()) {
            return Err(not_editable(self.key));
        }
        let (before, after) = (&self.text[..self.place.start], &self.text[self.place.end..]);
        let gap = if before.is_empty() || before.ends_with('\n') {
            ""
        } else {
            "\n"
        };
        Ok(format!(
            "{before}{gap}{}{after}",
            plain_yaml(&json!({self.key: self.fields}))?
        ))
    }

    fn list(&self, name: &str) -> &[Value] {
        self.fields[name].as_array().map_or(&[], Vec::as_slice)
    }

    /// The first such entry of a list, or a new one at its end.
    fn entry(&mut self, list: &str, is_meant: impl Fn(&Value) -> bool) -> &mut Value {
        let mut entries = self.list(list).to_vec();
        let at = entries.iter().position(is_meant).unwrap_or(entries.len());
        entries.resize(entries.len().max(at + 1), json!({}));
        self.fields[list] = entries.into();
        &mut self.fields[list][at]
    }
}

/// The text with these URLs among its `sources`, and all URLs there.
pub(super) fn with_sources(text: &str, urls: &[String]) -> Result<(String, Vec<String>), Failure> {
    let mut section = Section::named(text, "sources")?;
    let mut entries = section.stored.as_array().cloned().unwrap_or_default();
    for url in urls.iter().map(|url| url.trim()) {
        if entries.iter().all(|entry| entry["url"] != url) {
            entries.push(json!({"url": url}));
        }
    }
    let all = entries
        .iter()
        .filter_map(|entry| Some(entry["url"].as_str()?.to_owned()))
        .collect();
    section.fields = if entries.is_empty() {
        section.stored.clone()
    } else {
        entries.into()
    };
    Ok((section.file()?, all))
}

/// The text with new credentials for the repository at this position.
pub(super) fn with_credentials(
    text: &str,
    position: usize,
    credentials: Vec<(String, String)>,
) -> Result<String, Failure> {
    let mut section = Section::named(text, "repositories")?;
    section.fields = section.stored.clone();
    let repository = section.fields.get_mut(position);
    repository.ok_or_else(|| not_editable(section.key))?["credentials"] =
        Value::from_iter(credentials);
    section.file()
}

fn selects_all(rule: &Value) -> bool {
    let empty = [Value::Null, json!([]), json!({})];
    ["names", "namespaces", "labels", "clusters"]
        .iter()
        .all(|selector| empty.contains(&rule[selector]))
}

/// From the key to its last indented line.
fn place_in(text: &str, key: &str) -> Range<usize> {
    let (mut place, mut end) = (None::<Range<usize>>, 0);
    for line in text.split_inclusive('\n') {
        end += line.len();
        match &mut place {
            None if line.starts_with(&format!("{key}:")) => place = Some(end - line.len()..end),
            Some(place) if line.starts_with(' ') || line.starts_with("- ") => place.end = end,
            Some(_) if !line.trim().is_empty() && !line.starts_with('#') => break,
            _ => {}
        }
    }
    place.unwrap_or(text.len()..text.len())
}

fn not_editable(key: &str) -> Failure {
    usage(
        "EditedByHand",
        format!(
            "regraft cannot update `{key}` in regraft.yaml without losing your comments or formatting"
        ),
        format!("edit `{key}` in regraft.yaml yourself, and run `regraft up` without arguments"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_lines_rules_and_fields_stay() {
        let text = "a: 1 # mine\nalongside:\n  git: [{url: 'https://h/team/', pollInterval: 5s}]\n\n  rules: [{names: [db], mode: observe}]\n\n# next\nb: 2\n";
        let mut section = Section::of(text).unwrap();
        section.set_git(
            "https://h/team",
            vec![("passwordEnv".into(), "TOKEN".into())],
        );
        section.set_mode(ModeArg::Auto);
        section.set_mode(ModeArg::Propose);
        let changed = section.file().unwrap();
        assert!(
            changed.starts_with("a: 1 # mine\nalongside:")
                && changed.ends_with("\n\n# next\nb: 2\n"),
            "{changed}"
        );
        let expected = json!({
            "git": [{"url": "https://h/team", "pollInterval": "5s", "credentials": {"passwordEnv": "TOKEN"}}],
            "rules": [{"names": ["db"], "mode": "observe"}, {"mode": "propose"}],
        });
        assert_eq!(Section::of(&changed).unwrap().stored, expected);
    }

    #[test]
    fn a_source_is_added_once_beside_the_others() {
        let text = "sources:\n- {url: 'oci://a', plainHttp: true}\nb: 2\n";
        let urls = ["oci://a", "https://b"].map(str::to_owned);
        let (changed, all) = with_sources(text, &urls).unwrap();
        assert!(
            changed.contains("plainHttp") && changed.ends_with("b: 2\n"),
            "{changed}"
        );
        assert_eq!(all, urls);
        assert_eq!(with_sources(&changed, &urls).unwrap().0, changed);
    }

    #[test]
    fn a_comment_in_the_section_is_never_lost() {
        let text = "alongside:\n  rules: [{mode: propose}] # for now\n";
        let mut section = Section::of(text).unwrap();
        section.set_mode(ModeArg::Propose);
        assert_eq!(section.file().unwrap(), text);
        section.set_mode(ModeArg::Auto);
        assert!(
            section
                .file()
                .unwrap_err()
                .to_string()
                .contains("EditedByHand")
        );
    }
}
