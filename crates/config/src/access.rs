//! `sources`: how to reach charts and other Git repositories.

use super::check::Check;
use super::schema;
use crate::spanned::Spanned;
use regraft_model::sources::has_secret;
use regraft_repo::CredentialsSource;
use regraft_source::{Access, Redirects, Registry};
use std::collections::BTreeMap;

const SCHEMES: [&str; 5] = ["oci", "https", "http", "ssh", "file"];

impl Check<'_> {
    pub(super) fn access(
        &mut self,
        sources: &[schema::Source],
        redirects: schema::Redirects,
    ) -> Vec<Access> {
        let mut urls = BTreeMap::new();
        let access = |source: &schema::Source| {
            let (url, given) = (&source.url, &source.credentials);
            let scheme = self.scheme(url, &SCHEMES)?;
            self.unique(&mut urls, url, "sources");
            if let Some(service) = &source.token_service {
                self.scheme(service, &["https", "http"])?;
            }
            let credentials = self.credentials(url, given);
            if (scheme == "ssh") != matches!(credentials, CredentialsSource::Ssh { .. }) {
                let action = "use `sshKeyFile` and `knownHostsFile` with an SSH URL, and a password or a token with other URLs";
                self.wrong(
                    url,
                    "BadUrl",
                    "these credentials cannot be used with this kind of URL",
                    action,
                );
            }
            let ca = given.ca_file.as_ref();
            Some(Access {
                url: url.value.clone(),
                credentials,
                ca: ca.map(|path| self.file("CA certificate", path)),
                registry: match source.plain_http {
                    true => Registry::PlainHttp,
                    false => Registry::Usual,
                },
                redirects: match source.redirects {
                    schema::Redirects::Any => Redirects::Any,
                    schema::Redirects::Listed => Redirects::Listed,
                },
                verifier: source.verify.as_ref().map(|it| self.verify(url, it) as _),
                token_service: source.token_service.as_ref().map(|it| it.value.clone()),
            })
        };
        let of_all =
            matches!(redirects, schema::Redirects::Listed).then(Access::restricting_all_redirects);
        sources.iter().filter_map(access).chain(of_all).collect()
    }

    /// The scheme of a URL. It needs a host: `https://` alone would send the credentials everywhere.
    fn scheme<'u>(&mut self, url: &'u Spanned<String>, known: &[&str]) -> Option<&'u str> {
        let scp = url
            .value
            .split_once('@')
            .filter(|(_, rest)| rest.contains(':'));
        let parts = url
            .value
            .split_once("://")
            .or(scp.map(|(_, rest)| ("ssh", rest)));
        let good = parts.filter(|(scheme, rest)| {
            known.contains(scheme) && !rest.trim_matches('/').is_empty() && !has_secret(&url.value)
        });
        if good.is_none() {
            let action =
                "write it as `https://charts.example.com/team`; secrets go into `credentials`";
            self.wrong(
                url,
                "BadUrl",
                "the URL needs a known scheme and a host, and no password",
                action,
            );
        }
        good.map(|(scheme, _)| scheme)
    }
}
