//! Builds the two programs for one architecture.
//!
//! Guarantees for a release: regraft needs no shared library but glibc, and neither program names a folder of this machine.
//! glibc stays shared, so that name lookups follow the host's configuration. A dev build for another architecture goes the
//! same way without optimisation, so it tests that way.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use super::Architecture;
use crate::bootstrap::{self, Cross, Prepared};
use crate::cargo;
use crate::drive::{self, Profile};
use crate::metadata::Metadata;
use crate::run;
use crate::workspace::Workspace;

/// Each library that the linker is asked for, and the archives that it gets instead of the shared one.
const STATIC: [(&str, &[&str]); 5] = [
    ("stdc++", &["libstdc++.a"]),
    ("ssl", &["libssl.a"]),
    ("crypto", &["libcrypto.a"]),
    ("z", &["libz.a"]),
    ("gcc_s", &["libgcc_eh.a", "libgcc.a"]),
];
/// The beginnings of the names of glibc's libraries.
const GLIBC: [&str; 3] = ["libc.so.", "libm.so.", "ld-linux"];
/// jemalloc refuses to start if the kernel's pages are larger than it was built for. Those of arm64 have up to 2^16 bytes.
const LARGEST_PAGE: (&str, &str) = ("AARCH64_UNKNOWN_LINUX_GNU_JEMALLOC_SYS_WITH_LG_PAGE", "16");

/// The programs of one architecture.
pub(super) struct Built {
    pub(super) architecture: Architecture,
    pub(super) regraft: PathBuf,
    pub(super) builder: PathBuf,
    /// The archives of Debian that are linked into regraft.
    pub(super) linked: Vec<PathBuf>,
    /// None for this machine's architecture.
    pub(super) cross: Option<Cross>,
}

pub(super) fn build(
    workspace: &Workspace,
    prepared: &Prepared,
    architecture: Architecture,
    profile: Profile,
) -> Result<Built> {
    let (cross, builder) = if Some(architecture) == Architecture::of_this_machine() {
        (None, bootstrap::builder(workspace)?)
    } else {
        (
            Some(Cross::prepare(workspace)?),
            bootstrap::cross_builder(workspace)?,
        )
    };
    let (regraft, linked) = if cross.is_none() && profile == Profile::Dev {
        let folder = drive::build(workspace, prepared, profile, &["regraft"])?;
        (folder.join("regraft"), Vec::new())
    } else {
        standalone(
            workspace,
            &bootstrap::for_release(workspace)?,
            cross.as_ref(),
            profile,
            &builder,
        )?
    };
    Ok(Built {
        architecture,
        regraft,
        builder,
        linked,
        cross,
    })
}

/// Builds and checks a regraft that needs only glibc. Gives it, and the archives that are linked into it.
fn standalone(
    workspace: &Workspace,
    prepared: &Prepared,
    cross: Option<&Cross>,
    profile: Profile,
    builder: &Path,
) -> Result<(PathBuf, Vec<PathBuf>)> {
    // Its flags differ from those of every other build, also for the build scripts.
    let target = workspace
        .target_dir()
        .join(cross.map_or("ship", |_| "ship-cross"));
    let (libraries, linked) = prefer_archives(&target, cross)?;
    let mut renamed = renamed_folders(workspace, prepared, &target)?;
    renamed.extend(cross.map(|cross| (cross.root.clone(), String::new())));
    // The package alone: the workspace would add the features that tests ask for.
    let build = ["rustc", "--locked", "--package=regraft", "--bin=regraft"];
    let mut cargo = cargo::command(workspace, prepared, &build);
    let mut output = target.clone();
    if let Some(cross) = cross {
        cargo
            .args(["--target", Cross::TARGET])
            .envs(cross.environment())
            .envs(bootstrap::cross_rocksdb(workspace, cross, profile)?);
        output.push(Cross::TARGET);
    }
    let (settings, program) = match profile {
        Profile::Dev => (&cargo::UNOPTIMISED[..], "debug/regraft"),
        Profile::Release => (&["--release"][..], "release/regraft"),
    };
    cargo
        .args(settings)
        .args(["--", "-L", &format!("native={}", libraries.display())])
        // Cargo hashes the wrapper's path into the names of symbols.
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        .env("CARGO_TARGET_DIR", &target)
        .envs([LARGEST_PAGE])
        .envs(reproducible(workspace, &renamed)?);
    run::shown(&mut cargo)?;
    let regraft = output.join(program);
    needs_only_glibc(&regraft)?;
    for program in [&regraft, builder] {
        names_no_folder(program, workspace, &renamed)?;
    }
    Ok((regraft, linked))
}

/// The variables that keep this machine's folders and its clock out of the program.
fn reproducible(
    workspace: &Workspace,
    renamed: &[(PathBuf, String)],
) -> Result<[(&'static str, String); 4]> {
    for (folder, _) in renamed {
        let folder = folder.to_string_lossy();
        ensure!(
            !folder.contains(' '),
            "CFLAGS cannot name {folder}: use a folder without spaces"
        );
    }
    let flags = |flag: &str| -> Vec<String> {
        let pairs = renamed.iter();
        pairs
            .map(|(from, to)| format!("{flag}={}={to}", from.display()))
            .collect()
    };
    let c_flags = flags("-ffile-prefix-map").join(" ");
    let mut git = Command::new("git");
    git.current_dir(&workspace.root);
    let time_s = run::captured(git.args(["log", "-1", "--no-show-signature", "--format=%ct"]))?;
    Ok([
        (
            "CARGO_ENCODED_RUSTFLAGS",
            flags("--remap-path-prefix").join("\x1f"),
        ),
        ("CFLAGS", c_flags.clone()),
        ("CXXFLAGS", c_flags),
        ("SOURCE_DATE_EPOCH", time_s.trim().to_owned()),
    ])
}

/// Fills a folder with linker scripts that lead to archives: the linker takes a library from the first folder that has it.
/// Gives the folder and the archives. The folder is named after their content, so cargo links again after an update.
fn prefer_archives(target: &Path, cross: Option<&Cross>) -> Result<(PathBuf, Vec<PathBuf>)> {
    let (mut scripts, mut linked, mut hasher) = (Vec::new(), Vec::new(), DefaultHasher::new());
    for (library, archives) in STATIC {
        let mut names = String::new();
        for archive in archives {
            let mut compiler = Command::new(cross.map_or("c++".to_owned(), |_| Cross::tool("g++")));
            compiler.args(cross.map(Cross::sysroot_flag));
            let found = run::captured(compiler.arg(format!("-print-file-name={archive}")))?;
            let found = PathBuf::from(found.trim());
            let content = std::fs::read(&found);
            hasher.write(&content.with_context(|| format!("read {archive}: pack on Debian"))?);
            names.push_str(&format!(" \"{}\"", found.display()));
            linked.push(found);
        }
        scripts.push((format!("lib{library}.a"), format!("GROUP({names} )\n")));
    }
    let folder = target.join(format!("static-{:016x}", hasher.finish()));
    std::fs::create_dir_all(&folder).with_context(|| format!("create {}", folder.display()))?;
    for (name, script) in scripts {
        let path = folder.join(name);
        std::fs::write(&path, script).with_context(|| format!("write {}", path.display()))?;
    }
    Ok((folder, linked))
}

/// The folders that compilers would write into panics and assertions, and their names in the program. The last match wins.
fn renamed_folders(
    workspace: &Workspace,
    prepared: &Prepared,
    target: &Path,
) -> Result<Vec<(PathBuf, String)>> {
    let metadata = Metadata::read(workspace, prepared)?;
    let others = metadata.packages.iter().filter(|it| it.source.is_some());
    let registries: BTreeSet<&Path> = others
        .filter_map(|it| it.manifest_path.ancestors().nth(2))
        .collect();
    let rustc =
        |arg: &str| run::captured(Command::new("rustc").current_dir(&workspace.root).arg(arg));
    let version = rustc("-vV")?;
    let commit = version
        .lines()
        .find_map(|it| it.strip_prefix("commit-hash: "));
    let commit = commit.context("rustc -vV names no commit")?;
    // With the component rust-src, rustc names these sources instead of `/rustc/COMMIT`.
    let library = Path::new(rustc("--print=sysroot")?.trim()).join("lib/rustlib/src/rust");
    let mut renamed = vec![
        (workspace.root.clone(), ".".to_owned()),
        (target.to_owned(), "target".to_owned()),
        (library, format!("/rustc/{commit}")),
    ];
    renamed.extend(
        registries
            .into_iter()
            .map(|it| (it.to_owned(), "registry".to_owned())),
    );
    Ok(renamed)
}

fn needs_only_glibc(program: &Path) -> Result<()> {
    let mut readelf = Command::new("readelf");
    let dynamic = run::captured(readelf.env("LC_ALL", "C").arg("--dynamic").arg(program))?;
    let others = beyond_glibc(&dynamic);
    ensure!(
        others.is_empty(),
        "regraft needs {}: add it to STATIC in {}",
        others.join(", "),
        file!()
    );
    Ok(())
}

fn beyond_glibc(dynamic: &str) -> Vec<&str> {
    let needed = dynamic.lines().filter(|line| line.contains("(NEEDED)"));
    let names = needed.filter_map(|line| line.split(['[', ']']).nth(1));
    names
        .filter(|name| !GLIBC.iter().any(|it| name.starts_with(it)))
        .collect()
}

fn names_no_folder(
    program: &Path,
    workspace: &Workspace,
    renamed: &[(PathBuf, String)],
) -> Result<()> {
    let content = std::fs::read(program).with_context(|| format!("read {}", program.display()))?;
    let content = String::from_utf8_lossy(&content);
    // A checkout may have a name that any program holds, such as `/src`. So look for its folders.
    let own = ["crates", "patches", "builder"].map(|it| workspace.root.join(it));
    let others = renamed
        .iter()
        .map(|(it, _)| it)
        .filter(|it| **it != workspace.root);
    for folder in own.iter().chain(others).chain([&workspace.cache]) {
        let folder = folder.to_string_lossy();
        ensure!(
            !content.contains(&*folder),
            "{} names {folder}, so other machines cannot reproduce it",
            program.display()
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_needed_library_but_glibc_is_found() {
        let dynamic = " 0x01 (NEEDED)  Shared library: [libcrypto.so.3]\n 0x01 (NEEDED)  Shared library: [libc.so.6]\n \
                       0x01 (NEEDED)  Shared library: [ld-linux-x86-64.so.2]\n 0x1e (FLAGS)  BIND_NOW\n";
        assert_eq!(beyond_glibc(dynamic), ["libcrypto.so.3"]);
    }
}
