//! Finds the context as kubectl does, and the one file that the member reads for it.

use super::person::Person;
use super::{folder_in, usage, whole};
use regraft_cluster::KubeconfigSource;
use regraft_model::text::redact;
use regraft_process::failure::{self, Failure};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

pub(in crate::cli) struct Context {
    pub(in crate::cli) name: String,
    pub(super) file: PathBuf,
    pub(super) server: String,
}

/// The contexts of one kubeconfig.
struct Listed {
    file: PathBuf,
    current: Option<String>,
    names: Vec<String>,
}

impl Context {
    /// The named context, or the current one. It asks nobody.
    pub(in crate::cli) fn named(
        kubeconfig: Option<&Path>,
        name: Option<&str>,
    ) -> Result<Self, Failure> {
        find(kubeconfig, name, &Person::ABSENT)
    }

    pub(in crate::cli) fn source(&self) -> KubeconfigSource {
        source(&self.file, Some(&self.name))
    }
}

pub(super) fn find(
    kubeconfig: Option<&Path>,
    name: Option<&str>,
    person: &Person,
) -> Result<Context, Failure> {
    let files = files(
        kubeconfig,
        std::env::var_os("KUBECONFIG"),
        folder_in("HOME"),
    );
    let listed = list(&files)?;
    let (file, name) = choose(&listed, name, person)?;
    let server = source(&file, Some(&name)).server().map_err(|error| {
        let action = match listed.len() {
            1 => "correct it, or name another context with --context",
            _ => "the member reads one file: write it with `kubectl config view --flatten > FILE`, and give --kubeconfig FILE",
        };
        usage("BadKubeconfig", failure::chain(&error), action)
    })?;
    Ok(Context {
        name,
        file,
        server: redact(&server),
    })
}

/// The files that kubectl would read, in its order.
fn files(given: Option<&Path>, variable: Option<OsString>, home: Option<PathBuf>) -> Vec<PathBuf> {
    match (given, variable.filter(|it| !it.is_empty())) {
        (Some(file), _) => vec![whole(file)],
        (None, Some(list)) => std::env::split_paths(&list)
            .filter(|it| !it.as_os_str().is_empty())
            .map(|it| whole(&it))
            .collect(),
        (None, None) => home.iter().map(|it| it.join(".kube/config")).collect(),
    }
}

/// Skips a missing file, as kubectl does.
fn list(files: &[PathBuf]) -> Result<Vec<Listed>, Failure> {
    const ACTION: &str = "name your kubeconfig with --kubeconfig FILE, or in KUBECONFIG";
    let mut listed = Vec::new();
    for file in files.iter().filter(|it| it.exists()) {
        let (current, names) = source(file, None)
            .contexts()
            .map_err(|error| usage("BadKubeconfig", failure::chain(&error), ACTION))?;
        listed.push(Listed {
            file: file.clone(),
            current,
            names,
        });
    }
    if listed.iter().all(|it| it.names.is_empty()) {
        let places = files.iter().map(|it| format!("; tried {}", it.display()));
        let places: String = places.collect();
        let message = format!("found no kubeconfig with a context{places}");
        return Err(usage("NoKubeconfig", message, ACTION));
    }
    Ok(listed)
}

/// The first file with a current context decides it, and the first file with that name defines it.
fn choose(
    listed: &[Listed],
    given: Option<&str>,
    person: &Person,
) -> Result<(PathBuf, String), Failure> {
    let names = listed.iter().flat_map(|it| &it.names);
    let names = names.map(String::as_str).collect::<Vec<_>>().join(", ");
    let action = format!("give --context with one of: {names}");
    let current = listed.iter().find_map(|it| it.current.as_deref());
    let name = match given.or(current) {
        Some(name) => name.to_owned(),
        None => {
            let message = "the kubeconfig has no current context";
            let missing = usage("NoContext", message, &action);
            person.ask(&format!("Context ({names})"), missing)?
        }
    };
    match listed.iter().find(|it| it.names.contains(&name)) {
        Some(found) => Ok((found.file.clone(), name)),
        None => {
            let message = format!("the kubeconfig has no context `{name}`");
            Err(usage("UnknownContext", message, action))
        }
    }
}

fn source(file: &Path, context: Option<&str>) -> KubeconfigSource {
    KubeconfigSource {
        path: file.to_owned(),
        context: context.map(str::to_owned),
        namespace: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::shared_by_tests::folder_of;

    #[test]
    fn the_flag_outranks_the_variable_and_the_variable_outranks_the_home_folder() {
        let found = |given: Option<&str>, variable: &str| {
            let home = Some(PathBuf::from("/home/me"));
            files(given.map(Path::new), Some(variable.into()), home)
        };
        assert_eq!(found(Some("/a"), "/b"), [Path::new("/a")]);
        assert_eq!(found(None, "/b::/c"), [Path::new("/b"), Path::new("/c")]);
        assert_eq!(found(None, ""), [Path::new("/home/me/.kube/config")]);
    }

    #[test]
    fn several_files_give_the_context_that_kubectl_uses() {
        let folder = folder_of(&[
            ("a", "current-context: prod\ncontexts: [{name: dev}]\n"),
            ("b", "current-context: dev\ncontexts: [{name: prod}]\n"),
            ("c", "contexts: [{name: test}]\n"),
        ]);
        let at = |name: &str| folder.path().join(name);
        let listed = list(&["missing", "a", "b", "c"].map(at)).unwrap();
        let chosen = |given: Option<&str>| choose(&listed, given, &Person::ABSENT);
        assert_eq!(chosen(None).unwrap(), (at("b"), "prod".to_owned()));
        assert_eq!(chosen(Some("dev")).unwrap(), (at("a"), "dev".to_owned()));
        let unknown = chosen(Some("stage")).unwrap_err();
        let none = choose(&listed[2..], None, &Person::ABSENT).unwrap_err();
        insta::assert_snapshot!(unknown.and(none).to_string(), @r"
        error: UnknownContext: the kubeconfig has no context `stage`
          next: give --context with one of: dev, prod, test
        error: NoContext: the kubeconfig has no current context
          next: give --context with one of: test
        ");
    }
}
