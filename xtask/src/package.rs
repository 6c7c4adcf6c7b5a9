//! `cargo xtask package`: builds what is shipped, checks it, and has `ship` pack it.
//!
//! Guarantees for a release: regraft needs no shared library but glibc, neither program names a folder of this machine,
//! and the image is within its bar. glibc stays shared, so that name lookups follow the host's configuration.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::bootstrap::{self, Parts, Prepared};
use crate::cargo;
use crate::drive::{self, Profile};
use crate::metadata::Metadata;
use crate::run;
use crate::say;
use crate::workspace::Workspace;

const MIB: u64 = 1024 * 1024;
/// The bar of the compressed image.
const IMAGE_MAX_BYTES: u64 = 60 * MIB;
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

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Which build is packed; dev is quick, needs more shared libraries, and goes to target/dist-dev
    #[arg(long, value_enum, default_value_t = Profile::Release)]
    pub(crate) profile: Profile,
    /// The name of the image [default: regraft:VERSION]
    #[arg(long, value_name = "NAME:TAG")]
    pub(crate) name: Option<String>,
}

/// Gives the folder with the files.
pub(crate) fn package(workspace: &Workspace, options: &Options) -> Result<PathBuf> {
    let prepared = bootstrap::prepare(workspace, Parts::Build)?;
    let builder = bootstrap::builder(workspace)?;
    let tools = drive::build_only(workspace, &prepared, Profile::Dev, &["ship"])?;
    let (regraft, linked, folder) = match options.profile {
        Profile::Dev => {
            let built = drive::build_only(workspace, &prepared, Profile::Dev, &["regraft"])?;
            (built.join("regraft"), Vec::new(), "dist-dev")
        }
        Profile::Release => {
            let (regraft, linked) = release(workspace, &prepared, &builder)?;
            (regraft, linked, "dist")
        }
    };
    let folder = workspace.target_dir().join(folder);
    if folder.exists() {
        std::fs::remove_dir_all(&folder).with_context(|| format!("remove {}", folder.display()))?;
    }
    std::fs::create_dir_all(&folder).with_context(|| format!("create {}", folder.display()))?;
    let mut ship = Command::new(tools.join("ship"));
    ship.arg("dist").arg("--checkout").arg(&workspace.root);
    ship.arg("--regraft")
        .arg(regraft)
        .arg("--builder")
        .arg(builder);
    ship.args(options.name.iter().map(|name| format!("--name={name}")));
    for archive in linked {
        ship.arg("--linked").arg(archive);
    }
    run::shown(ship.arg("--output").arg(&folder))?;
    report(&folder, options.profile)?;
    Ok(folder)
}

/// Builds and checks regraft. Gives it, and the archives of this machine that are linked into it.
fn release(
    workspace: &Workspace,
    prepared: &Prepared,
    builder: &Path,
) -> Result<(PathBuf, Vec<PathBuf>)> {
    // Its flags differ from those of every other build.
    let target = workspace.target_dir().join("ship");
    let (libraries, linked) = prefer_archives(&target)?;
    let renamed = renamed_folders(workspace, prepared)?;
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
    // The package alone: the workspace would add the features that tests ask for.
    let build = [
        "rustc",
        "--release",
        "--locked",
        "--package=regraft",
        "--bin=regraft",
    ];
    let mut cargo = cargo::command(workspace, prepared, &build);
    cargo
        .args(["--", "-L", &format!("native={}", libraries.display())])
        // Cargo hashes the wrapper's path into the names of symbols.
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        .env("CARGO_TARGET_DIR", &target)
        .env(
            "CARGO_ENCODED_RUSTFLAGS",
            flags("--remap-path-prefix").join("\x1f"),
        )
        .envs([("CFLAGS", &c_flags), ("CXXFLAGS", &c_flags)])
        .env("SOURCE_DATE_EPOCH", time_s.trim());
    run::shown(&mut cargo)?;
    let regraft = target.join("release/regraft");
    needs_only_glibc(&regraft)?;
    for program in [&regraft, builder] {
        names_no_folder(program, workspace, &renamed)?;
    }
    Ok((regraft, linked))
}

/// Fills a folder with linker scripts that lead to archives: the linker takes a library from the first folder that has it.
/// Gives the folder and the archives. The folder is named after their content, so cargo links again after an update.
fn prefer_archives(target: &Path) -> Result<(PathBuf, Vec<PathBuf>)> {
    let (mut scripts, mut linked, mut hasher) = (Vec::new(), Vec::new(), DefaultHasher::new());
    for (library, archives) in STATIC {
        let mut names = String::new();
        for archive in archives {
            let found =
                run::captured(Command::new("c++").arg(format!("-print-file-name={archive}")))?;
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
fn renamed_folders(workspace: &Workspace, prepared: &Prepared) -> Result<Vec<(PathBuf, String)>> {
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
        (workspace.target_dir().join("ship"), "target".to_owned()),
        (library, format!("/rustc/{commit}")),
    ];
    renamed.extend(
        registries
            .into_iter()
            .map(|it| (it.to_owned(), "registry".to_owned())),
    );
    for (folder, _) in &renamed {
        let folder = folder.to_string_lossy();
        ensure!(
            !folder.contains(' '),
            "CFLAGS cannot name {folder}: use a folder without spaces"
        );
    }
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

fn report(folder: &Path, profile: Profile) -> Result<()> {
    let mut files = BTreeSet::new();
    for entry in std::fs::read_dir(folder).with_context(|| format!("list {}", folder.display()))? {
        let entry = entry?;
        files.insert((
            entry.file_name().to_string_lossy().into_owned(),
            entry.metadata()?.len(),
        ));
    }
    say::line(&format!("{}:", folder.display()));
    for (name, bytes) in &files {
        let size = match *bytes < MIB {
            true => format!("{} KiB", bytes.div_ceil(1024)),
            false => format!("{}.{} MiB", bytes / MIB, bytes % MIB * 10 / MIB),
        };
        say::line(&format!("  {name:<40} {size:>10}"));
    }
    let is_too_large =
        |(name, bytes): &(String, u64)| name.ends_with(".oci.tar") && *bytes > IMAGE_MAX_BYTES;
    ensure!(
        profile == Profile::Dev || !files.iter().any(is_too_large),
        "the image is larger than its bar of {} MiB",
        IMAGE_MAX_BYTES / MIB
    );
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
