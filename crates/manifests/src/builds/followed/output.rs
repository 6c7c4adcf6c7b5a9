//! Runs the builds that one definition asks for.

use super::{Blobs, Output, Reading, Stop, failed};
use crate::builds::{Made, is_unfinished};
use regraft_alongside::definition::{Definition, Part};
use regraft_alongside::matches;
use regraft_build::{Input, Inputs, Options, Tool};
use regraft_model::deployer::ChartValues;
use regraft_model::source::is_manifest_name;
use regraft_model::sources::{FETCHING, MAIN, NOT_ALLOWED, Source, UNAVAILABLE};
use regraft_model::{Application, BlobId, Problem, Severity, SourceTree};
use regraft_process::failure::chain;
use regraft_render::{KUSTOMIZATIONS, manifests, values_of};
use regraft_repo::Error;
use regraft_source::{Revision, running_version};
use serde_json::{Value, json};
use std::collections::BTreeSet;

impl Reading<'_> {
    pub(super) fn output(&self, definition: &Definition<'_>) -> Result<Output, Stop> {
        if let Some(set) = definition.set() {
            let (output, problems) = self.generate(&set)?;
            return self.check(&problems).map(|()| output);
        }
        let mut all = Output::default();
        for part in self.parts(definition)? {
            let mut output = self.build(&part)?;
            // Of two sources with the same object, the later one wins.
            let keys = BTreeSet::from_iter(output.objects.iter().map(|(object, _)| object.key()));
            all.objects
                .retain(|(object, _)| !keys.contains(&object.key()));
            all.objects.append(&mut output.objects);
            all.files.append(&mut output.files);
            all.files.append(&mut self.files_below(&part.overrides)?);
            all.is_partial |= part.is_partial;
        }
        Ok(all)
    }

    /// Fills the templates of a set. After a problem, it gives the files that it has read so far.
    pub(super) fn generate(&self, set: &Value) -> Result<(Output, Vec<Problem>), Error> {
        let options = Options {
            deployer: Some(Box::new(json!({"set": set}))),
            ..Options::default()
        };
        let files = Revision(self.repository.tree(self.revision)?);
        let built = self
            .builds
            .builder()
            .and_then(|builder| builder.build(&files, "", Tool::Set, &options));
        let built = match built {
            Ok(built) => std::sync::Arc::unwrap_or_clone(built),
            Err(error) => {
                return Ok((
                    Output::default(),
                    vec![crate::builds::without_helper(String::new(), &error)],
                ));
            }
        };
        let output = Output {
            objects: built
                .objects
                .into_iter()
                .map(|made| (made.object, self.application.location.clone()))
                .collect(),
            files: blobs(&built.inputs),
            is_partial: set["inputsFrom"].is_array(),
        };
        Ok((output, built.problems))
    }

    pub(super) fn chart_values(
        &self,
        definition: &Definition<'_>,
    ) -> Result<Vec<ChartValues>, Stop> {
        let mut all = Vec::new();
        for mut part in self
            .parts(definition)?
            .into_iter()
            .filter(|part| !part.options.helm.release.is_empty())
        {
            part.add(json!({"showsValues": true}));
            let made = self.made(&self.application_of(&part))?;
            let merged = made
                .as_ref()
                .and_then(|made| made.built.objects.first()?.0.0.get("values"));
            let files = part.options.helm.values_files.iter();
            all.extend(merged.map(|merged| {
                ChartValues {
                    merged: merged.clone(),
                    files: files
                        .map(|file| file.trim_start_matches('/').to_owned())
                        .collect(),
                }
            }));
        }
        Ok(all)
    }

    /// The parts of a definition, with the options that follow from their files and from the cluster.
    fn parts(&self, definition: &Definition<'_>) -> Result<Vec<Part>, Stop> {
        let tree = self.repository.tree(self.revision)?;
        let read = |path: &str| {
            values_of(path, &tree.bytes(path).ok()?)
                .0
                .into_iter()
                .find(Value::is_object)
        };
        let mut parts = definition.parts(&read)?;
        for part in &mut parts {
            let names = tree.names(&part.path).unwrap_or_default();
            let has = |wanted: &[&str]| {
                names
                    .iter()
                    .any(|(name, _)| wanted.contains(&name.as_str()))
            };
            let (sources, helm) = (&mut part.options.sources, &mut part.options.helm);
            let mut is_chart =
                has(&["Chart.yaml"]) || !helm.values_files.is_empty() || !helm.values.is_empty();
            if let Some(Source::Chart { name, version, .. }) = sources.named.get_mut(MAIN) {
                (is_chart, *version) = (
                    true,
                    running_version(version, definition.running_version(name)).to_owned(),
                );
            }
            if helm.release.is_empty() && (is_chart || !sources.named.is_empty()) {
                definition.object.name().clone_into(&mut helm.release);
            }
            if is_chart && !self.recipe.cluster.apis.is_empty() {
                helm.context.get_or_insert_default().cluster = Some(self.recipe.cluster.clone());
            }
            let is_plain = !is_chart && !has(&KUSTOMIZATIONS);
            sources.submodules &=
                (!is_plain || part.directory.is_none()) && tree.id(".gitmodules").is_ok();
            if let Some((name, _)) = names
                .iter()
                .find(|(name, _)| is_plain && name.ends_with(".jsonnet"))
            {
                return Err(format!("it has the file {name}").into());
            }
            if is_chart && definition.object.kind() == "Application" {
                part.add(json!({"keepsHelmApis": true}));
            }
            if part.is_partial && is_chart {
                // An unknown value need not have the type of the real one.
                part.add(json!({"skipsSchema": true}));
            }
        }
        Ok(parts)
    }

    fn application_of(&self, part: &Part) -> Application {
        Application {
            path: part.path.clone(),
            namespace: part.namespace.clone(),
            build: part.options.clone(),
            ..self.application.clone()
        }
    }

    fn build(&self, part: &Part) -> Result<Output, Stop> {
        let mut application = self.application_of(part);
        let Some(directory) = &part.directory else {
            return match self.render(&application) {
                // Flux generates a kustomization, which takes in those of subfolders. Any option makes regraft do the same.
                Err(Stop::NotBuilt(_)) if application.build.is_nothing() => {
                    application.build.deployer = Some(Box::new(json!({})));
                    self.render(&application)
                }
                output => output,
            };
        };
        if directory["recurse"] != true {
            application.hands_off.files = vec!["*/**".to_owned()];
        }
        if directory["include"].is_null() && directory["exclude"].is_null() {
            match self.render(&application) {
                Err(Stop::NotBuilt(_)) if application.build.is_nothing() => {}
                output => return output,
            }
        }
        application
            .hands_off
            .files
            .extend(self.skipped_files(&part.path, directory)?);
        self.render(&application)
    }

    /// The manifests that Argo CD leaves out, by their names or by a comment in them.
    fn skipped_files(&self, folder: &str, directory: &Value) -> Result<Vec<String>, Error> {
        let (tree, mut skipped) = (self.repository.tree(self.revision)?, Vec::new());
        for path in self
            .files_below(&[folder.to_owned()])?
            .keys()
            .filter(|path| is_manifest_name(path))
        {
            let name = path
                .strip_prefix(folder)
                .unwrap_or(path)
                .trim_start_matches('/');
            let fits = |field: &str| {
                let pattern = directory[field]
                    .as_str()
                    .filter(|pattern| !pattern.is_empty())?;
                Some(matches(&pattern.replace("**", "*"), name))
            };
            if fits("include") == Some(false)
                || fits("exclude") == Some(true)
                || String::from_utf8_lossy(&tree.bytes(path)?)
                    .contains("+argocd:skip-file-rendering")
            {
                skipped.push(format!("/{name}"));
            }
        }
        Ok(skipped)
    }

    fn made(&self, application: &Application) -> Result<Option<Made>, Error> {
        let made = self
            .builds
            .build(self.repository.tree(self.revision)?, application, "");
        made.map_err(|error| failed(chain(&error)))
    }

    fn render(&self, application: &Application) -> Result<Output, Stop> {
        let (files, tree) = match self.made(application)? {
            Some(made) => (blobs(&made.inputs), made.of(SourceTree::default(), "")),
            None => match self.repository.read(self.revision, &application.path) {
                Ok((_, tree)) => {
                    let files = tree.files.iter().chain(&tree.beyond.files);
                    let files = files.map(|(path, file)| (path.clone(), file.blob.clone()));
                    (files.collect(), self.builds.decrypted(tree, application))
                }
                Err(
                    error @ (Error::PathMissing { .. }
                    | Error::NotAFolder { .. }
                    | Error::TooLarge { .. }),
                ) => return Err(chain(&error).into()),
                Err(error) => return Err(error.into()),
            },
        };
        let rendered = manifests(application, &tree);
        self.check(&rendered.problems)?;
        let objects = rendered
            .objects
            .into_iter()
            .map(|found| (found.object, found.location));
        Ok(Output {
            objects: objects.collect(),
            files,
            is_partial: false,
        })
    }

    pub(super) fn check(&self, problems: &[Problem]) -> Result<(), Stop> {
        let is_error = |problem: &&Problem| {
            problem.severity == Severity::Error || problem.reason == "NotChecked"
        };
        let Some(problem) = problems.iter().find(is_error) else {
            return Ok(());
        };
        Err(match problem.reason.as_str() {
            reason if is_unfinished(problem) || [FETCHING, "BuilderBroken"].contains(&reason) => {
                failed(problem.to_string()).into()
            }
            NOT_ALLOWED => format!("it needs the {}; {}", problem.message, problem.action).into(),
            UNAVAILABLE => {
                self.lacks_source.set(true);
                format!(
                    "it needs the {}; check that URL and its entry under `sources` in regraft.yaml",
                    problem.message
                )
                .into()
            }
            // The message may quote an inline value.
            reason => format!("{} fails with {reason}", problem.location).into(),
        })
    }
}

fn blobs(inputs: &Inputs) -> Blobs {
    let files = inputs.0.values().filter_map(|input| match input {
        Input::File { at, digest } => Some((at.clone(), BlobId(digest.clone()))),
        _ => None,
    });
    files.collect()
}
