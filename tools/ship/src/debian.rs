//! The Debian package: an `ar` archive of two tar archives, as deb(5) describes it. Its own files are in `deploy/debian`.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;

use anyhow::Result;
use flate2::Compression;

use crate::programs::Programs;
use crate::release::{self, Release, SUMMARY, VERSION};
use crate::run;
use crate::system::Package;
use crate::tree::{Tree, gzip};

const CONFIGURATION: &str = "etc/regraft/regraft.yaml";
const DOCUMENTS: &str = "usr/share/doc/regraft";
/// Files of `deploy/debian`, and where the package installs them.
const INSTALLED: [(&str, &str); 5] = [
    ("regraft.yaml", CONFIGURATION),
    ("regraft.service", "lib/systemd/system/regraft.service"),
    ("regraft.sysusers", "usr/lib/sysusers.d/regraft.conf"),
    ("copyright", "usr/share/doc/regraft/copyright"),
    ("lintian-overrides", "usr/share/lintian/overrides/regraft"),
];
const SCRIPTS: [&str; 3] = ["postinst", "prerm", "postrm"];
/// Where each shell finds the completions of packages.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "usr/share/bash-completion/completions/regraft"),
    ("zsh", "usr/share/zsh/vendor-completions/_regraft"),
    ("fish", "usr/share/fish/vendor_completions.d/regraft.fish"),
];

pub(crate) struct Contents<'a> {
    pub(crate) programs: &'a Programs,
    /// `deploy/debian`.
    pub(crate) sources: &'a Path,
    /// The packages of the shared libraries.
    pub(crate) libraries: &'a BTreeSet<Package>,
    /// Notices and the SBOM.
    pub(crate) documents: &'a Tree,
    /// Gives the completion script for a shell.
    pub(crate) completion: &'a dyn Fn(&str) -> Result<String>,
}

pub(crate) fn package(release: &Release, contents: &Contents) -> Result<Vec<u8>> {
    let data = data(release, contents)?;
    let mut control = Tree::default();
    control.file("control", fields(release, contents, &data));
    control.file("conffiles", format!("/{CONFIGURATION}\n"));
    for script in SCRIPTS {
        control.program(script, run::read(&contents.sources.join(script))?);
    }
    let packed = |tree: &Tree| gzip(&tree.tar_from_dot(release.time_s)?, Compression::default());
    let members = [
        ("debian-binary", b"2.0\n".to_vec()),
        ("control.tar.gz", packed(&control)?),
        ("data.tar.gz", packed(&data)?),
    ];
    let mut archive = b"!<arch>\n".to_vec();
    for (name, content) in members {
        let (time_s, size) = (release.time_s, content.len());
        writeln!(
            archive,
            "{name:<16}{time_s:<12}0     0     100644  {size:<10}`"
        )?;
        archive.extend(content);
        // Members begin at even offsets.
        archive.extend((size % 2 == 1).then_some(b'\n'));
    }
    Ok(archive)
}

fn data(release: &Release, contents: &Contents) -> Result<Tree> {
    let mut data = Tree::default();
    data.graft("usr/bin", &contents.programs.tree());
    data.graft(DOCUMENTS, contents.documents);
    for (source, place) in INSTALLED {
        data.file(place, run::read(&contents.sources.join(source))?);
    }
    for (shell, place) in COMPLETIONS {
        data.file(place, (contents.completion)(shell)?);
    }
    let changelog = format!(
        "regraft ({VERSION}) stable; urgency=medium\n\n  * Built from commit {}.\n\n -- {}  {}\n",
        release.revision, release.committer, release.time_rfc2822
    );
    let changelog = gzip(changelog.as_bytes(), Compression::best())?;
    data.file(&format!("{DOCUMENTS}/changelog.gz"), changelog);
    Ok(data)
}

fn fields(release: &Release, contents: &Contents, data: &Tree) -> String {
    let libraries = contents.libraries.iter().map(|package| {
        // Debian's revisions of one upstream version have the same symbols.
        let upstream = package.version.rsplit_once('-');
        let upstream = upstream.map_or(package.version.as_str(), |(it, _)| it);
        format!("{} (>= {upstream}), ", package.name)
    });
    format!(
        "Package: regraft
Version: {VERSION}
Architecture: {}
Maintainer: {}
Installed-Size: {}
Depends: {}ca-certificates, systemd | systemd-standalone-sysusers | systemd-sysusers
Section: admin
Priority: optional
Description: {SUMMARY}
 regraft keeps every cluster as Git describes it. When a commit breaks a
 service, regraft commits a revert and verifies that the service is healthy.
 .
 This package holds the command line, the member and its systemd unit.
",
        release::architecture(),
        release.committer,
        data.size_kib(),
        libraries.collect::<String>(),
    )
}
