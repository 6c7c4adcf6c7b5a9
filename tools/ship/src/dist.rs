//! Everything that is shipped of one build, by file name.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use flate2::Compression;

use crate::image::{self, Name};
use crate::parts::{self, Part};
use crate::programs::Programs;
use crate::release::{self, Release, VERSION};
use crate::system::{Package, System};
use crate::tree::{Tree, gzip, sha256};
use crate::{Inputs, chart, debian, notices, run, sbom};

/// A build, and all that this machine knows about it.
struct Build<'a> {
    checkout: &'a Path,
    release: Release,
    programs: Programs,
    /// The parts of the programs.
    parts: Vec<Part>,
    /// The files that only the image holds, and their parts.
    system: Tree,
    system_parts: Vec<Part>,
    /// The packages of the shared libraries.
    libraries: BTreeSet<Package>,
    completion: &'a dyn Fn(&str) -> Result<String>,
}

pub(crate) fn write(
    inputs: &Inputs,
    checkout: &Path,
    linked: &[PathBuf],
    output: &Path,
) -> Result<()> {
    let described = |packages: BTreeSet<Package>| -> Result<Vec<Part>> {
        packages.iter().map(parts::of_package).collect()
    };
    let system = System::of(&inputs.regraft)?;
    let mut parts = parts::of_regraft(checkout)?;
    parts.extend(parts::of_builder(
        &checkout.join("builder"),
        &inputs.builder,
    )?);
    parts.extend(described(Package::all_with(linked)?)?);
    let regraft = std::path::absolute(&inputs.regraft)?;
    let build = Build {
        checkout,
        release: Release::of(checkout)?,
        programs: Programs::read(&inputs.regraft, &inputs.builder)?,
        parts,
        system_parts: described(system.packages()?)?,
        libraries: Package::all_with(&system.libraries)?,
        system: system.files,
        completion: &|shell| run::captured(Command::new(&regraft).args(["completion", shell])),
    };
    for (name, content) in build.files(&inputs.name)? {
        run::write(&output.join(name), &content)?;
    }
    Ok(())
}

impl Build<'_> {
    fn files(&self, name: &Name) -> Result<BTreeMap<String, Vec<u8>>> {
        let architecture = release::architecture();
        let stem = format!("regraft-{VERSION}-linux-{architecture}");
        let (documents, _) = self.documents(self.parts.clone())?;
        let (image, sbom) = self.image(name)?;
        let mut files = BTreeMap::from([
            (format!("{stem}.oci.tar"), image),
            (format!("{stem}.cdx.json"), sbom),
            (format!("{stem}.tar.gz"), self.tarball(&stem, &documents)?),
            (
                format!("regraft_{VERSION}_{architecture}.deb"),
                self.debian(&documents)?,
            ),
            chart::package(&self.checkout.join("deploy/chart"), self.release.time_s)?,
        ]);
        let sums = files
            .iter()
            .map(|(name, it)| format!("{}  {name}\n", sha256(it)));
        let sums: String = sums.collect();
        files.insert("SHA256SUMS".to_owned(), sums.into_bytes());
        Ok(files)
    }

    /// Gives the image and its SBOM.
    fn image(&self, name: &Name) -> Result<(Vec<u8>, Vec<u8>)> {
        let (mut documents, sbom) =
            self.documents([&self.parts[..], &self.system_parts].concat())?;
        documents.file("LICENSE", run::read(&self.checkout.join("LICENSE"))?);
        let contents = image::Contents {
            programs: &self.programs,
            system: &self.system,
            documents: &documents,
        };
        Ok((image::archive(name, &self.release, &contents)?, sbom))
    }

    fn tarball(&self, folder: &str, documents: &Tree) -> Result<Vec<u8>> {
        let mut tree = Tree::default();
        tree.graft(folder, &self.programs.tree());
        tree.graft(folder, documents);
        for source in [
            "LICENSE",
            "deploy/debian/regraft.service",
            "deploy/debian/regraft.sysusers",
            "deploy/debian/regraft.yaml",
        ] {
            let source = self.checkout.join(source);
            tree.file(
                &format!("{folder}/{}", run::name_of(&source)),
                run::read(&source)?,
            );
        }
        gzip(&tree.tar(self.release.time_s)?, Compression::default())
    }

    fn debian(&self, documents: &Tree) -> Result<Vec<u8>> {
        let contents = debian::Contents {
            programs: &self.programs,
            sources: &self.checkout.join("deploy/debian"),
            libraries: &self.libraries,
            documents,
            completion: self.completion,
        };
        debian::package(&self.release, &contents)
    }

    /// Gives the documents about these parts, and the SBOM among them.
    fn documents(&self, mut parts: Vec<Part>) -> Result<(Tree, Vec<u8>)> {
        parts.sort();
        parts.dedup();
        let sbom = sbom::cyclonedx(&self.release, &parts)?;
        let mut documents = Tree::default();
        documents.file("sbom.cdx.json", &sbom);
        documents.file("THIRD-PARTY-NOTICES", notices::text(&parts)?);
        Ok((documents, sbom))
    }
}

#[cfg(test)]
mod tests;
