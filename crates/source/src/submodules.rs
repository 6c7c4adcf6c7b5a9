//! Reads `.gitmodules`.

/// One section of the file.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Submodule {
    pub(crate) path: String,
    pub(crate) url: String,
    /// Of the URL, from 1.
    pub(crate) line: u32,
}

/// The submodules of the repository at `parent`. Unlike Git's parser, this one follows no `include`.
pub(crate) fn submodules(text: &str, parent: &str) -> Vec<Submodule> {
    let mut all: Vec<Submodule> = Vec::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        if line.starts_with('[') {
            all.push(Submodule::default());
        }
        let (Some(last), Some((name, value))) = (all.last_mut(), line.split_once('=')) else {
            continue;
        };
        let value = match value.trim().strip_prefix('"') {
            Some(quoted) => quoted.split('"').next(),
            None => value.split(['#', ';']).next().map(str::trim),
        };
        let value = value.unwrap_or_default().trim_end_matches('/');
        match name.trim().to_ascii_lowercase().as_str() {
            "path" => value.clone_into(&mut last.path),
            "url" => (last.url, last.line) = (absolute(value, parent), number),
            _ => {}
        }
    }
    all.retain(|it| !it.path.is_empty() && !it.url.is_empty());
    all
}

/// A relative URL starts from that of the parent, and stays on its server.
fn absolute(url: &str, parent: &str) -> String {
    let path_at = match parent.split_once("://") {
        Some((scheme, rest)) => rest.find('/').map(|at| scheme.len() + "://".len() + at),
        None => parent.find(':'),
    };
    let Some(at) = path_at.filter(|_| url.starts_with("./") || url.starts_with("../")) else {
        return url.to_owned();
    };
    let (server, path) = parent.split_at(at + 1);
    let mut parts: Vec<&str> = path.trim_end_matches('/').split('/').collect();
    for part in url.split('/') {
        match part {
            "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    format!("{server}{}", parts.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_read_as_git_reads_them() {
        for (url, parent, expected) in [
            (
                "../base.git # ours",
                "https://a.example/team/fleet.git",
                "https://a.example/team/base.git",
            ),
            (
                "\"../../b/base\"",
                "git@a.example:team/fleet",
                "git@a.example:b/base",
            ),
            (
                "../../../b.example/x",
                "https://a.example/fleet",
                "https://a.example/b.example/x",
            ),
            ("https://b.example/x/", "", "https://b.example/x"),
        ] {
            let text = format!("[submodule \"a\"]\r\n\tpath = vendor/a\r\n\tURL={url}");
            let (path, url) = ("vendor/a".to_owned(), expected.to_owned());
            assert_eq!(
                submodules(&text, parent),
                [Submodule { path, url, line: 3 }]
            );
        }
    }
}
