//! Files in memory, and their one form as a tar archive: sorted, with fixed owners and one time.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use flate2::Compression;
use flate2::write::GzEncoder;
use sha2::{Digest as _, Sha256};
use tar::{EntryType, Header};

/// The bytes of a file. Programs are large, and several trees hold them.
pub(crate) type Content = Arc<[u8]>;

/// Files and folders by their path, which has no leading slash. The folders above an entry come with it.
#[derive(Clone, Default)]
pub(crate) struct Tree(BTreeMap<String, Entry>);

#[derive(Clone)]
struct Entry {
    mode: u32,
    owner: u64,
    /// A folder has none.
    content: Option<Content>,
}

const FOLDER: Entry = Entry {
    mode: 0o755,
    owner: 0,
    content: None,
};

impl Tree {
    pub(crate) fn file(&mut self, path: &str, content: impl AsRef<[u8]>) {
        let content = Some(content.as_ref().into());
        let (mode, owner) = (0o644, 0);
        self.insert(
            path,
            Entry {
                mode,
                owner,
                content,
            },
        );
    }

    pub(crate) fn program(&mut self, path: &str, content: impl Into<Content>) {
        let content = Some(content.into());
        self.insert(path, Entry { content, ..FOLDER });
    }

    /// `owner` is the number of both user and group.
    pub(crate) fn folder(&mut self, path: &str, mode: u32, owner: u64) {
        self.insert(
            path,
            Entry {
                mode,
                owner,
                ..FOLDER
            },
        );
    }

    /// Adds all of `other` below a folder.
    pub(crate) fn graft(&mut self, folder: &str, other: &Self) {
        for (path, entry) in &other.0 {
            self.insert(&format!("{folder}/{path}"), entry.clone());
        }
    }

    /// The space on a disk, as dpkg estimates it: whole KiB for a file, one for a folder.
    pub(crate) fn size_kib(&self) -> usize {
        let size = |it: &Entry| it.content.as_ref().map_or(1, |it| it.len().div_ceil(1024));
        self.0.values().map(size).sum()
    }

    pub(crate) fn tar(&self, time_s: u64) -> Result<Vec<u8>> {
        archive(self.0.iter().map(|(path, it)| (path.clone(), it)), time_s)
    }

    /// The form that dpkg writes: the root comes first, and every name begins with `./`.
    pub(crate) fn tar_from_dot(&self, time_s: u64) -> Result<Vec<u8>> {
        let root = FOLDER;
        let entries = self.0.iter().map(|(path, it)| (format!("./{path}"), it));
        archive([(".".to_owned(), &root)].into_iter().chain(entries), time_s)
    }

    fn insert(&mut self, path: &str, entry: Entry) {
        for (end, _) in path.match_indices('/') {
            self.0.entry(path[..end].to_owned()).or_insert(FOLDER);
        }
        self.0.insert(path.to_owned(), entry);
    }
}

fn archive<'a>(entries: impl Iterator<Item = (String, &'a Entry)>, time_s: u64) -> Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, entry) in entries {
        let (kind, path, content) = match &entry.content {
            Some(content) => (EntryType::Regular, path, &content[..]),
            None => (EntryType::Directory, format!("{path}/"), &[][..]),
        };
        let mut header = Header::new_ustar();
        // `set_path` would drop a leading `./`.
        let name = header.as_old_mut().name.get_mut(..path.len());
        let name = name.with_context(|| format!("{path} is too long for a tar header"))?;
        name.copy_from_slice(path.as_bytes());
        header.set_entry_type(kind);
        header.set_size(content.len() as u64);
        header.set_mode(entry.mode);
        header.set_uid(entry.owner);
        header.set_gid(entry.owner);
        if entry.owner == 0 {
            header.set_username("root")?;
            header.set_groupname("root")?;
        }
        header.set_mtime(time_s);
        header.set_cksum();
        archive.append(&header, content)?;
    }
    Ok(archive.into_inner()?)
}

/// Compresses without a name and without a time.
pub(crate) fn gzip(content: &[u8], level: Compression) -> Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), level);
    encoder.write_all(content)?;
    Ok(encoder.finish()?)
}

pub(crate) fn sha256(content: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(content))
}

/// Reads archives again.
#[cfg(test)]
pub(crate) mod unpacked {
    use std::collections::BTreeMap;
    use std::io::Read as _;

    pub(crate) fn entries(archive: &[u8]) -> BTreeMap<String, (tar::Header, Vec<u8>)> {
        let mut archive = tar::Archive::new(archive);
        let entries = archive.entries().unwrap().map(|entry| {
            let (mut entry, mut content) = (entry.unwrap(), Vec::new());
            entry.read_to_end(&mut content).unwrap();
            let path = String::from_utf8(entry.path_bytes().into_owned()).unwrap();
            (path, (entry.header().clone(), content))
        });
        entries.collect()
    }

    pub(crate) fn gunzip(packed: &[u8]) -> Vec<u8> {
        let mut content = Vec::new();
        let mut decoder = flate2::read::GzDecoder::new(packed);
        decoder.read_to_end(&mut content).unwrap();
        content
    }
}
