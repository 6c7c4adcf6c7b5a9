//! No module is called `target` or `build`: tools take folders of these names for build output, and skip them.

use anyhow::Result;

use super::product;
use crate::metadata::Metadata;

pub(super) fn problems(metadata: &Metadata) -> Result<Vec<String>> {
    let declarations = ["target", "build"].map(|name| format!("mod {name};"));
    let declarations = declarations.each_ref().map(String::as_str);
    let mut problems = Vec::new();
    for package in metadata.members() {
        let folder = package.manifest_path.with_file_name("src");
        for hit in product::search(&folder, &declarations)? {
            let (path, line) = (hit.path.display(), hit.line);
            problems.push(format!("{path}:{line} has `{}`: rename it", hit.word));
        }
    }
    Ok(problems)
}
