//! The certificate authorities of this machine, and those in a PEM file.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

/// The authorities that this machine trusts.
#[must_use]
pub fn machine_authorities() -> Vec<CertificateDer<'static>> {
    let mut found = rustls_native_certs::load_native_certs().certs;
    // The library skips a certificate behind a byte-order mark. OpenSSL, and so Git, takes it.
    let bundle = std::env::var_os("SSL_CERT_FILE").and_then(|file| std::fs::read(file).ok());
    found.extend(certificates(&bundle.unwrap_or_default()));
    found.sort_unstable_by(|one, other| one.cmp(other));
    found.dedup();
    found
}

/// The certificates in a PEM file. Some editors write a byte-order mark, and a bundle joins such files.
pub(crate) fn certificates(pem: &[u8]) -> Vec<CertificateDer<'static>> {
    let pem = String::from_utf8_lossy(pem).replace('\u{feff}', "\n");
    let blocks = pem.split_inclusive("-----END CERTIFICATE-----");
    let found = blocks.filter_map(|block| CertificateDer::from_pem_slice(block.as_bytes()).ok());
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bundle_of_files_from_windows_loses_no_certificate() {
        let file = "\u{feff}-----BEGIN CERTIFICATE-----\r\nAAEC\r\n-----END CERTIFICATE-----";
        let found = certificates(file.repeat(2).as_bytes());
        assert_eq!(found, vec![CertificateDer::from(vec![0, 1, 2]); 2]);
    }
}
