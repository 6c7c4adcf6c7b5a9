//! A repository in memory whose applications the real kustomize and Helm build.

use super::scenario::{Scenario, at, blob, deployment, finding, put, web};
use crate::history::{digests, inputs, is_broken};
use crate::{Decision, Reads, Revisions, TrialRequest, Trials, built_history, diff_hash, try_out};
use regraft_build::{
    Builder, Entry, Failure, Files, Found, Input, Limits, Program, Tool, Variables, tool_of,
};
use regraft_model::finding::AppliedInputs;
use regraft_model::plan::assemble;
use regraft_model::source::Built;
use regraft_model::source::links::is_within;
use regraft_model::{
    Application, ApplicationName, BlobId, Commit, Edit, Health, Plan, Revision, SourceFile,
    SourceTree, TreeId,
};
use regraft_render::{configuration, manifests};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(super) const FLEET: &str = ".regraft/fleet.yaml";
pub(super) const BASE: &str = "base/web.yaml";
pub(super) const OVERLAY: &str = "apps/storefront/kustomization.yaml";
pub(super) const VALUES: &str = "chart/values.yaml";
pub(super) const TEMPLATE: &str = "chart/templates/web.yaml";
const RESOURCES: &str = "        resources:\n          limits:\n            memory: 512Mi\n";

type Texts = BTreeMap<String, String>;

/// The revisions from the verified one to the tip. Changes go into the last one.
pub(super) struct Repository {
    revisions: Vec<Texts>,
    builder: Builder,
    /// The applications whose slow builds still run, and those whose inputs somebody has asked for.
    pub(super) unbuilt: BTreeSet<ApplicationName>,
    pub(super) asked: RefCell<BTreeSet<ApplicationName>>,
}

impl Repository {
    fn new() -> Self {
        let builder = Builder::new(Program(regraft_testbed::builder()), Limits::default());
        let mut repository = Self {
            revisions: vec![Texts::new()],
            builder,
            unbuilt: BTreeSet::new(),
            asked: RefCell::default(),
        };
        for name in ["eu-west", "us-east"] {
            repository.add(FLEET, &format!("---\napiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata: {{name: {name}}}\n"));
        }
        repository
    }

    /// Overlays of one base. The storefront's Application ends the configuration.
    pub(super) fn overlays(others: &[&str]) -> Self {
        let mut repository = Self::new();
        repository.add("base/kustomization.yaml", "resources: [web.yaml]\n");
        repository
            .add(BASE, &deployment("web", "1"))
            .add(BASE, RESOURCES)
            .change(BASE, "replicas: 1", "replicas: 3");
        for name in others.iter().chain(&["storefront"]) {
            repository.add(
                &format!("apps/{name}/kustomization.yaml"),
                "resources:\n- ../../base\n",
            );
            repository.configure(name, &format!("apps/{name}"));
        }
        repository
    }

    /// Releases of one chart. The storefront's Application ends the configuration.
    pub(super) fn releases(others: &[&str]) -> Self {
        let mut repository = Self::new();
        repository
            .add(
                "chart/Chart.yaml",
                "apiVersion: v2\nname: web\nversion: 1.0.0\n",
            )
            .add(
                VALUES,
                "tag: one\nretries: 3\nserver:\n  pods: 3\n  memory: 512Mi\n  podAnnotations: {}\n",
            )
            .add(TEMPLATE, &deployment("web", "{{ .Values.tag }}"))
            .add(
                TEMPLATE,
                &RESOURCES.replace("512Mi", "{{ .Values.server.memory }}"),
            )
            .change(
                TEMPLATE,
                "replicas: 1",
                "replicas: {{ .Values.server.pods }}",
            )
            .change(
                TEMPLATE,
                "      labels:",
                "      annotations: {{ toJson .Values.server.podAnnotations }}\n      labels:",
            );
        for name in others.iter().chain(&["storefront"]) {
            repository.configure(name, "chart");
        }
        repository
    }

    pub(super) fn configure(&mut self, name: &str, path: &str) -> &mut Self {
        let text = format!(
            "---\napiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata: {{name: {name}}}\nspec:\n  path: {path}\n  \
             clusters: [eu-west, us-east]\n  namespace: shop\n  mode: auto\n"
        );
        self.add(FLEET, &text)
    }

    /// Begins another commit.
    pub(super) fn commit(&mut self) -> &mut Self {
        self.revisions.push(self.tip().clone());
        self
    }

    /// Appends to a file.
    pub(super) fn add(&mut self, path: &str, text: &str) -> &mut Self {
        self.file(path).push_str(text);
        self
    }

    /// Replaces the last occurrence of a text.
    #[track_caller]
    pub(super) fn change(&mut self, path: &str, from: &str, to: &str) -> &mut Self {
        let start = self.file(path).rfind(from).unwrap();
        self.file(path).replace_range(start..start + from.len(), to);
        self
    }

    pub(super) fn file(&mut self, path: &str) -> &mut String {
        self.revisions
            .last_mut()
            .unwrap()
            .entry(path.to_owned())
            .or_default()
    }

    /// Saves a file as some editors do: with a byte-order mark, CRLF, and no last line break.
    pub(super) fn save_on_windows(&mut self, path: &str) {
        *self.file(path) = format!(
            "\u{feff}{}",
            self.file(path).trim_end().replace('\n', "\r\n")
        );
    }

    pub(super) fn tip(&self) -> &Texts {
        self.revisions.last().unwrap()
    }

    /// The files after edits.
    pub(super) fn edited(&self, edits: &[Edit]) -> Texts {
        let held = |id: &BlobId| {
            let mut all = self.revisions.iter().flat_map(Texts::values);
            all.find(|it| blob(it) == *id).map(String::as_bytes)
        };
        let mut files = self.tip().clone();
        for edit in edits {
            assert_eq!(files.remove(&edit.path).map(|it| blob(&it)), edit.before);
            if let Some(after) = &edit.after {
                let bytes = held(after)
                    .map_or_else(|| assemble(&edit.parts, held).unwrap(), <[u8]>::to_vec);
                files.insert(edit.path.clone(), String::from_utf8(bytes).unwrap());
            }
        }
        files
    }

    pub(super) fn push(&mut self, edits: &[Edit]) {
        self.revisions.push(self.edited(edits));
    }

    /// The storefront fails at the tip, and so do these others. The rest is well.
    pub(super) fn failing(&self, others: &[&str]) -> Scenario {
        let mut scenario = self.seen(Scenario::quiet(), 0);
        for (key, status) in &mut scenario.statuses {
            if others
                .iter()
                .chain(&["storefront"])
                .any(|it| *it == key.application.as_str())
            {
                status.findings = vec![finding(key.cluster.as_str())];
            } else {
                (status.health, status.troubles) = (Health::Healthy, BTreeMap::new());
            }
        }
        scenario
    }

    /// A scenario in which every application runs the verified tip.
    pub(super) fn settled(&self, scenario: Scenario) -> Scenario {
        self.seen(scenario, self.revisions.len() - 1)
    }

    fn seen(&self, mut scenario: Scenario, verified: usize) -> Scenario {
        let last = self.revisions.len() - 1;
        let fleet_at = |at| {
            let (fleet, problems) =
                configuration(&"shop".into(), &self.configuration(&numbered(at)).unwrap());
            assert_eq!(problems, []);
            fleet
        };
        scenario.fleet = fleet_at(last);
        scenario.application = scenario.fleet.applications[&scenario.incident.application].clone();
        let line = (verified + 1..=last).map(|number| Commit {
            revision: numbered(number),
            parent: Some(numbered(number - 1)),
            author: "Alice <alice@example.com>".to_owned(),
            committer: "Alice <alice@example.com>".to_owned(),
            branch_author: None,
            committed_at: at(-30),
            message: format!("Change {number}\n"),
            trailers: vec![],
            tree: SourceTree::default(),
        });
        scenario.history = built_history(
            self,
            &scenario.application,
            &numbered(verified),
            line.collect(),
            10,
        )
        .unwrap();
        (scenario.knows_troubles, scenario.trials) = (true, Some(Trials::new()));
        scenario.seen_at('z');
        scenario.began_with('z');
        let own: Vec<_> = scenario.statuses.values().cloned().collect();
        for (name, application) in &scenario.fleet.applications {
            let [good, now] = [verified, last].map(|it| {
                self.source(&numbered(it), &fleet_at(it).applications[name])
                    .unwrap()
            });
            let applied = |it: &SourceTree| {
                Some(AppliedInputs {
                    revision: it.revision.clone(),
                    tree: it.id.clone(),
                    at: at(-10),
                })
            };
            for mut status in own.iter().cloned() {
                status.key.application = name.clone();
                (status.verified, status.applied) = (applied(&good), applied(&now));
                status.verified_inputs =
                    digests(&inputs(&manifests(application, &good), &[web()].into()));
                scenario.statuses.insert(status.key.clone(), status);
            }
        }
        scenario
    }

    /// Decides as the engine does: again after each trial.
    pub(super) fn decide(&mut self, scenario: &mut Scenario) -> Decision {
        loop {
            let edits = match scenario.decide() {
                Decision::Try(edits) => edits,
                decision => return decision,
            };
            self.try_out(scenario, edits);
        }
    }

    /// Adds the trial of edits to a scenario.
    pub(super) fn try_out(&mut self, scenario: &mut Scenario, edits: Vec<Edit>) {
        self.push(&edits);
        let application = scenario.application.clone();
        let others = scenario
            .fleet
            .applications
            .values()
            .filter(|it| **it != application)
            .cloned()
            .collect();
        let request = TrialRequest {
            application,
            others,
            unbuilt: self.unbuilt.clone(),
            parent: scenario.history.to.clone(),
            edits,
        };
        let trial = try_out(self, &request, &numbered(self.revisions.len() - 1)).unwrap();
        self.revisions.pop();
        let known = scenario
            .trials
            .get_or_insert_default()
            .insert(diff_hash(&request.edits), trial);
        assert!(known.is_none(), "it asks for a trial twice");
    }

    #[track_caller]
    pub(super) fn plan(&mut self, scenario: &mut Scenario) -> Plan {
        match self.decide(scenario) {
            Decision::Act(plan) => *plan,
            other => panic!("no plan: {other:?}"),
        }
    }

    #[track_caller]
    pub(super) fn escalation(&mut self, scenario: &mut Scenario) -> String {
        match self.decide(scenario) {
            Decision::Escalate {
                reason, message, ..
            } => format!("{reason}: {message}"),
            other => panic!("no escalation: {other:?}"),
        }
    }

    fn at(&self, at: &Revision) -> &Texts {
        &self.revisions[at.0[..1].parse::<usize>().unwrap()]
    }

    fn tree(&self, at: &Revision, has: impl Fn(&str) -> bool) -> SourceTree {
        let files: Vec<_> = self.at(at).iter().filter(|(path, _)| has(path)).collect();
        let id = TreeId(blob(&format!("{files:?}")).0);
        let mut tree = SourceTree {
            revision: at.clone(),
            id,
            ..SourceTree::default()
        };
        for (path, text) in files {
            put(&mut tree, path, Some(text));
        }
        tree
    }
}

pub(super) fn numbered(number: usize) -> Revision {
    Revision(number.to_string().repeat(40))
}

impl Revisions for Repository {
    fn configuration(&self, at: &Revision) -> Result<SourceTree, String> {
        Ok(self.tree(at, |path| is_within(path, ".regraft")))
    }

    fn inputs(&self, at: &Revision, of: &Application) -> Result<Reads, String> {
        self.asked.borrow_mut().insert(of.name.clone());
        self.source(at, of).map(|it| Reads {
            is_partial: is_broken(&it),
            id: it.id,
            paths: it.files.into_keys().collect(),
        })
    }

    fn source(&self, at: &Revision, of: &Application) -> Result<SourceTree, String> {
        let files = Memory(self.at(at));
        let found = tool_of(&files, &of.path).unwrap().map(|(tool, _)| tool);
        let generated = (of.build.variables != Variables::default()).then_some(Tool::Kustomize);
        let Some(tool) = found.or(generated) else {
            return Ok(self.tree(at, |path| is_within(path, &of.path)));
        };
        let built = self
            .builder
            .build(&files, &of.path, tool, &of.build)
            .unwrap();
        let mut tree = self.tree(at, |path| {
            matches!(built.inputs.0.get(path), Some(Input::File { .. }))
        });
        tree.id = TreeId(blob(&format!("{:?} {:?}", tree.id, of.build)).0);
        let objects = built
            .objects
            .iter()
            .map(|it| (it.object.clone(), it.location.clone()))
            .collect();
        tree.built = Some(Arc::new(Built {
            objects,
            problems: built.problems.clone(),
        }));
        Ok(tree)
    }

    fn listed(
        &self,
        at: &Revision,
        paths: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, SourceFile>, String> {
        let mut files = self.tree(at, |path| paths.contains(path)).files;
        files.values_mut().for_each(|file| file.bytes.clear());
        Ok(files)
    }

    fn bytes(&self, at: &Revision, path: &str) -> Result<Vec<u8>, String> {
        Ok(self.at(at)[path].clone().into_bytes())
    }
}

struct Memory<'a>(&'a Texts);

impl Files for Memory<'_> {
    fn find(&self, path: &str) -> Result<Found, Failure> {
        let at = path.to_owned();
        Ok(match self.0.get(path) {
            Some(text) => Found::File {
                at,
                digest: blob(text).0,
            },
            None if self.list(path)?.is_empty() => Found::Nothing,
            None => Found::Folder { at },
        })
    }

    fn read(&self, at: &str) -> Result<Vec<u8>, Failure> {
        Ok(self.0[at].clone().into_bytes())
    }

    fn list(&self, at: &str) -> Result<Vec<Entry>, Failure> {
        let folder = format!("{at}/");
        let below = self
            .0
            .keys()
            .filter_map(|it| it.strip_prefix(folder.trim_start_matches("./")));
        let entry = |it: &str| Entry {
            name: it.split('/').next().unwrap().to_owned(),
            is_folder: it.contains('/'),
        };
        let mut entries: Vec<_> = below.map(entry).collect();
        entries.dedup();
        Ok(entries)
    }
}
