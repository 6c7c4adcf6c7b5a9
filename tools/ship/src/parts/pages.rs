//! The npm packages in the bundle of the dashboard.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result};
use serde::Deserialize;

use super::{Part, url};
use crate::run;

const LOCK: &str = "dashboard/package-lock.json";
/// The build of the bundle collects the licences there.
const LICENCES: &str = "crates/web/bundle/LICENSES.txt";

#[derive(Deserialize)]
struct Lock {
    packages: BTreeMap<String, Locked>,
}

#[derive(Deserialize)]
struct Locked {
    #[serde(default)]
    version: String,
    license: Option<String>,
    #[serde(default)]
    dev: bool,
}

pub(super) fn of_bundle(checkout: &Path) -> Result<Vec<Part>> {
    let lock = run::read_text(&checkout.join(LOCK))?;
    let lock: Lock = serde_json::from_str(&lock).with_context(|| format!("parse {LOCK}"))?;
    let bundled = lock.packages.into_iter().filter(|(_, it)| !it.dev);
    let parts = bundled.filter_map(|(path, it)| {
        let (_, name) = path.rsplit_once("node_modules/")?;
        Some(Part {
            url: url("npm", &name.replace('@', "%40"), &it.version),
            name: name.to_owned(),
            version: it.version,
            licence: it.license,
            notices: vec![checkout.join(LICENCES)],
        })
    });
    Ok(parts.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bundled_packages_have_a_package_url_and_their_licence() {
        let checkout = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let parts = of_bundle(&checkout).unwrap();
        assert_eq!(parts.len(), 4);
        assert!(parts[0].url.starts_with("pkg:npm/%40preact/signals@2."));
        for part in &parts {
            let text = run::read_text(&part.notices[0]).unwrap();
            assert!(text.contains(&format!("{} {}\n", part.name, part.version)));
            assert_eq!(part.licence.as_deref(), Some("MIT"));
        }
    }
}
