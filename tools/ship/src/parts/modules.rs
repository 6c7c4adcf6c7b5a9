//! The Go modules that are linked into the builder, as the program itself names them.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use serde::Deserialize;

use super::{Part, notices_in, url};
use crate::run;

/// An answer of `go mod download -json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Module {
    path: String,
    version: String,
    dir: PathBuf,
}

pub(crate) fn of_builder(sources: &Path, program: &Path) -> Result<Vec<Part>> {
    let go = || {
        let mut go = Command::new("go");
        go.current_dir(sources);
        go
    };
    let program = std::path::absolute(program)?;
    let told = run::captured(go().args(["version", "-m"]).arg(program))?;
    let (version, modules) = parse(&told).context("read the modules of the builder")?;
    let root = run::captured(go().args(["env", "GOROOT"]))?;
    let mut parts = vec![Part {
        url: url("golang", "stdlib", version),
        name: "stdlib".to_owned(),
        version: format!("go{version}"),
        licence: Some("BSD-3-Clause".to_owned()),
        notices: notices_in(Path::new(root.trim()))?,
    }];
    let found = run::captured(go().args(["mod", "download", "-json"]).args(modules))?;
    for module in serde_json::Deserializer::from_str(&found).into_iter::<Module>() {
        let module = module.context("read the answer of go mod download")?;
        parts.push(Part {
            url: url("golang", &module.path, &module.version),
            notices: notices_in(&module.dir)?,
            name: module.path,
            version: module.version,
            licence: None,
        });
    }
    Ok(parts)
}

/// Gives Go's version, and each module as `PATH@VERSION`.
fn parse(told: &str) -> Option<(&str, Vec<String>)> {
    let (_, version) = told.lines().next()?.rsplit_once(": go")?;
    let mut modules = Vec::new();
    for line in told.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["dep", path, version, ..] => modules.push(format!("{path}@{version}")),
            // It replaces the module on the line before.
            ["=>", path, version, ..] => *modules.last_mut()? = format!("{path}@{version}"),
            _ => {}
        }
    }
    Some((version.split(' ').next()?, modules))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replaced_module_is_named_as_its_replacement() {
        let told = "/a b/builder: go1.26.8\n\tmod\tregraft.dev/builder\t(devel)\t\n\tdep\ta.io/x\tv1.0.0\th1:A\n\
                    \tdep\tb.io/y\tv2.0.0\n\t=>\tc.io/y\tv2.0.1\th1:B\n\tbuild\t-trimpath=true\n";
        let modules = ["a.io/x@v1.0.0", "c.io/y@v2.0.1"].map(str::to_owned);
        assert_eq!(parse(told), Some(("1.26.8", modules.to_vec())));
    }
}
