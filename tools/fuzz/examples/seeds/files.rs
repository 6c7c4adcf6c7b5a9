//! What lies on disks: the files of a log, and certificates.

use crate::Seeds;
use anyhow::{Context as _, Result};
use rcgen::{CertificateParams, DnType, KeyPair, SanType};
use regraft_fuzz::input::join;
use regraft_identity::{Authority, ClientRole, Overwrite};
use std::path::Path;

impl Seeds {
    pub(super) fn wal(&self) -> Result<()> {
        // Appends, a value, a purge, a truncation, a batch that is not synced, and the log opened anew.
        let steps: &[u8] = b"\x01\x20a\x05b\x18\x01v\x00\x60c\x00\x60d\x02\x30e\x01f\x02g\x14\x01h\x03\x10\x01i\x02\x80\x10j\x3f\x00\x40k\x80\x07l";
        self.write("wal", "steps", steps)?;
        for (name, part) in [
            ("flip", b"x\x00\x80\x00\x01".as_slice()),
            ("flip-end", b"x\x02\x30\x00\x05"),
            ("zeros", b"z\x01\x00\x02\x20"),
            ("over", b"o\x00\x60\x00RGWB"),
            ("short", b"s\x01\x00\x03"),
            ("gone", b"d\x00"),
            ("power", b"p12"),
        ] {
            let parts = [steps.to_vec(), part.to_vec()];
            self.write("wal", name, &join(&parts))?;
        }
        // A head with room for a value, and a batch of two records, whatever their checksums.
        let mut file = vec![0; 80];
        file[40] = 1;
        file.extend([0; 48]);
        file[80 + 32] = 17 + 5 + 17;
        for (index, entry) in [(0_u64, b"entry".as_slice()), (1, b"")] {
            file.extend([0; 4]);
            file.extend(u32::try_from(entry.len())?.to_le_bytes());
            file.push(1);
            file.extend(index.to_le_bytes());
            file.extend(entry);
        }
        for how in 0..4 {
            let file = [b"\x00", [how].as_slice(), &file].concat();
            self.write(
                "wal",
                &format!("folder-{how}"),
                &[b"F", file.as_slice()].concat(),
            )?;
            let files = join(&[
                file.clone(),
                [b"\x01", &file[1..]].concat(),
                b"\x02\x02".to_vec(),
            ]);
            self.write(
                "wal",
                &format!("folders-{how}"),
                &[b"F", files.as_slice()].concat(),
            )?;
        }
        Ok(())
    }

    pub(super) fn certificates(&self) -> Result<()> {
        let scratch = std::env::temp_dir().join(format!("regraft-seeds-{}", std::process::id()));
        let authority = Authority::create(&scratch, "shop", 1_767_225_600_000, Overwrite::Force)?;
        let made = [
            authority.member(1, &["host".to_owned()], 1_767_225_600_000, Overwrite::Force)?,
            authority.client(
                "ada",
                ClientRole::Admin,
                1_767_225_600_000,
                Overwrite::Force,
            )?,
            authority.client(
                "ben",
                ClientRole::Operator,
                1_767_225_600_000,
                Overwrite::Force,
            )?,
        ];
        for (number, files) in made.iter().enumerate() {
            self.write(
                "certificates",
                &format!("made-{number}"),
                &der(&files.cert)?,
            )?;
        }
        self.write(
            "certificates",
            "authority",
            &der(&authority.certificate_file())?,
        )?;
        std::fs::remove_dir_all(&scratch)?;
        let mut foreign = CertificateParams::new(vec!["1.shop.member.regraft".to_owned()])?;
        foreign.distinguished_name.push(DnType::CommonName, "x");
        foreign
            .subject_alt_names
            .push(SanType::IpAddress([127, 0, 0, 1].into()));
        let foreign = foreign.self_signed(&KeyPair::generate()?)?;
        self.write("certificates", "foreign", foreign.der())?;
        for (number, names) in [
            ["1.shop.member.regraft", "localhost"],
            ["ada.viewer.client.regraft", "ada.viewer.client.regraft"],
            ["ada.client.regraft", "ada.operator.client.regraft"],
            ["1.shop.member.regraft", "2.shop.member.regraft"],
            ["m1.shop", "localhost"],
            ["cada", "cada.operator"],
        ]
        .into_iter()
        .enumerate()
        {
            let names = join(&names.map(|name| name.as_bytes().to_vec()));
            let input = [b"N", names.as_slice()].concat();
            self.write("certificates", &format!("names-{number}"), &input)?;
        }
        Ok(())
    }
}

/// The bytes of a certificate in a file of PEM.
fn der(path: &Path) -> Result<Vec<u8>> {
    use rustls_pki_types::CertificateDer;
    use rustls_pki_types::pem::PemObject as _;
    let certificate = CertificateDer::from_pem_file(path);
    let certificate = certificate.with_context(|| format!("read {}", path.display()))?;
    Ok(certificate.to_vec())
}
