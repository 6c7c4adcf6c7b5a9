//! Real receivers of notifications for tests: Kafka from Maven Central, and Debian's aiosmtpd. No service is installed.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, bail};

use super::unpack::{Unpacked, unpack};
use super::{cache, packages};
use crate::workspace::Workspace;
use crate::{run, say};

const KAFKA_VERSION: &str = "4.1.0";
/// The output of `LC_ALL=C sha256sum *` for the jars of that version.
const KAFKA_SUMS: &str = include_str!("kafka.sha256");
/// Kafka's brokers need this Java or a newer one.
const JAVA_VERSION_MIN: u32 = 17;
const COPY: &str = "org.apache.maven.plugins:maven-dependency-plugin:2.8:copy-dependencies";
const AIOSMTPD: Unpacked = Unpacked {
    name: "aiosmtpd",
    packages: &["python3-aiosmtpd", "python3-attr", "python3-public"],
    programs: &["usr/lib/python3/dist-packages/aiosmtpd/smtp.py"],
};

/// Gives the variable by which the testbed finds the mail server.
pub(super) fn mail(workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
    packages::install_missing(&["python3"])?;
    let module = unpack(workspace, &AIOSMTPD)?.join(AIOSMTPD.programs[0]);
    Ok(vec![("REGRAFT_AIOSMTPD".to_owned(), module)])
}

/// The same for Kafka.
pub(super) fn kafka(workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
    Ok(vec![("REGRAFT_KAFKA".to_owned(), broker(workspace)?)])
}

/// Gives the broker's jar. The jars that it needs lie beside it.
fn broker(workspace: &Workspace) -> Result<PathBuf> {
    if java_version().is_none_or(|version| version < JAVA_VERSION_MIN) {
        packages::install_missing(&["default-jre-headless"])?;
    }
    let folder = workspace.cache.join("kafka").join(KAFKA_VERSION);
    let jar = folder.join("kafka.jar");
    let _lock = cache::lock(&workspace.cache, "kafka")?;
    if jar.exists() {
        return Ok(jar);
    }
    say::note(&format!("fetching Kafka {KAFKA_VERSION} with Maven"));
    let temporary = folder.with_file_name("new");
    let jars = fetch_jars(&temporary, &project(), KAFKA_SUMS)?;
    let broker = jars.join(format!("kafka_2.13-{KAFKA_VERSION}.jar"));
    cache::remove(&folder)?;
    std::fs::rename(broker, jars.join("kafka.jar"))
        .and_then(|()| std::fs::rename(&jars, &folder))
        .with_context(|| format!("put {} in place", folder.display()))?;
    cache::remove(&temporary)?;
    Ok(jar)
}

/// Empties a folder, and fetches the pinned dependencies of a Maven project. Gives the folder below it that has them.
pub(super) fn fetch_jars(folder: &Path, project: &str, sums: &str) -> Result<PathBuf> {
    if run::captured(Command::new("mvn").arg("--version")).is_err() {
        packages::install_missing(&["maven"])?;
    }
    cache::fresh(folder)?;
    cache::write(&folder.join("pom.xml"), project)?;
    let mut fetch = Command::new("mvn");
    fetch.args(["--batch-mode", "--quiet", "--strict-checksums", COPY]);
    fetch.args(["-Dmaven.repo.local=repository", "-DoutputDirectory=jars"]);
    run::captured(fetch.current_dir(folder))?;
    let jars = folder.join("jars");
    check_sums(&jars, sums)?;
    Ok(jars)
}

/// The folder must hold exactly the pinned files. Maven's own checksums come from the same server as its files.
fn check_sums(folder: &Path, pinned: &str) -> Result<()> {
    let listed = std::fs::read_dir(folder).with_context(|| format!("list {}", folder.display()))?;
    let mut names: Vec<_> = listed.flatten().map(|it| it.file_name()).collect();
    names.sort();
    let mut sum = Command::new("sha256sum");
    let sums = run::captured(sum.current_dir(folder).arg("--").args(names))?;
    if !sums.lines().eq(pinned.lines()) {
        bail!(
            "Maven's files in {} differ from their .sha256 file in xtask/src/bootstrap; after a change of version, put these lines there:\n{sums}",
            folder.display()
        );
    }
    Ok(())
}

/// Reads `openjdk 17.0.15 2025-04-15`.
fn java_version() -> Option<u32> {
    let told = run::captured(Command::new("java").arg("--version")).ok()?;
    told.split_whitespace()
        .nth(1)?
        .split('.')
        .next()?
        .parse()
        .ok()
}

fn project() -> String {
    let dependency = |group: &str, artifact: &str, version: &str| {
        format!(
            "<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId><version>{version}</version></dependency>"
        )
    };
    format!(
        "<project><modelVersion>4.0.0</modelVersion><groupId>regraft</groupId><artifactId>kafka</artifactId>\
         <version>1</version><dependencies>{}{}</dependencies></project>",
        dependency("org.apache.kafka", "kafka_2.13", KAFKA_VERSION),
        dependency("org.slf4j", "slf4j-simple", "1.7.36"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_or_an_added_jar_is_refused() {
        let folder = std::env::temp_dir().join(format!("regraft-sums-{}", std::process::id()));
        let empty = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855  a.jar\n";
        cache::fresh(&folder).unwrap();
        let is_taken_with = |name: &str, text: &str| {
            std::fs::write(folder.join(name), text).unwrap();
            check_sums(&folder, empty).is_ok()
        };
        assert!(!is_taken_with("a.jar", "other"));
        assert!(is_taken_with("a.jar", ""));
        assert!(!is_taken_with("b.jar", ""));
        cache::remove(&folder).unwrap();
    }
}
