//! Several values in one commit, and their way back.

use crate::scenarios::monitored::{MonitoredShop, WELL};
use crate::scenarios::shop::Shop;
use crate::upkeep::bare;
use crate::world::git::file;
use crate::world::{REPOSITORY, target};
use regraft_model::git::History;
use regraft_model::plan::{Adjustment, Part};
use regraft_model::source::{Built, FileMode, SourceFile, SourceTree};
use regraft_model::{Application, FieldPath, Location, Object, ObjectKey, Revision, Timestamp};
use regraft_remedy::{
    Admissions, Basis, Case, Decision, Reads, Revisions, TrialRequest, Trials, blob_id, decide,
    diff_hash, restored, set_all, try_out,
};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const BLOCK: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2 # enough
  template:
    spec:
      containers:
        - name: web
          image: web:1
";
const FLOW: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, template: {spec: {containers: [{name: web, image: 'web:1'}]}}}}";
const JSON: &str = r#"{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"},"spec":{"replicas":2,"template":{"spec":{"containers":[{"name":"web"}]}}}}"#;

fn change(field: &str, from: Value, to: Value) -> Adjustment {
    Adjustment {
        object: ObjectKey {
            group: "apps".to_owned(),
            kind: "Deployment".to_owned(),
            namespace: "shop".to_owned(),
            name: "web".to_owned(),
        },
        field: FieldPath::parse(field).unwrap(),
        from,
        to,
    }
}

#[test]
fn values_come_in_one_edit_and_go_back_to_the_same_bytes() {
    let shop = Shop::verified();
    let application = shop.view().application(&"web".into()).unwrap();
    let resource = |path: &str, to: &str| {
        change(
            &format!(".spec.template.spec.containers[name=web].resources.{path}"),
            Value::Null,
            to.into(),
        )
    };
    let changes = [
        resource("requests.cpu", "200m"),
        change(".spec.replicas", 2.into(), 10.into()),
        resource("requests.memory", "1Gi"),
        resource("limits.memory", "2Gi"),
    ];
    let windows = format!("\u{feff}{}", BLOCK.replace('\n', "\r\n"));
    for (name, text) in [
        ("a.yaml", BLOCK),
        ("b.yaml", &windows),
        ("c.yaml", BLOCK.trim_end()),
        ("d.yaml", FLOW),
        ("e.json", JSON),
    ] {
        let path = format!("apps/web/{name}");
        let file = SourceFile {
            blob: blob_id(text.as_bytes()),
            mode: FileMode::Regular,
            bytes: text.into(),
        };
        let tip = SourceTree {
            files: [(path.clone(), file)].into(),
            ..SourceTree::default()
        };
        let edits = set_all(application, &tip, &changes).unwrap();
        let is_short = |part: &Part| matches!(part, Part::Held { .. }) || part.size() < 80;
        assert!(
            edits.len() == 1 && edits[0].parts.iter().all(is_short),
            "{edits:?}"
        );
        let after = restored(&tip, &tip, &edits);
        let object = &regraft_render::manifests(application, &after).objects[0].object;
        assert!(
            changes.iter().all(|it| it.value_in(object) == it.to),
            "{name}"
        );
        let back = set_all(
            application,
            &after,
            &changes.clone().map(Adjustment::reversed),
        )
        .unwrap();
        assert_eq!(
            restored(&after, &after, &back).files[&path].bytes,
            text.as_bytes(),
            "{name}"
        );
    }
}

const VALUES: &str = "apps/web/values.yaml";
const EDITED: &str = "edited";

/// Stands in for Helm: the chart copies `resources` from its values, as that of `helm create` does.
struct Chart<'a> {
    configuration: &'a SourceTree,
    tip: &'a SourceTree,
    edited: SourceTree,
}

fn built(mut tree: SourceTree) -> SourceTree {
    let first = |bytes: &[u8]| regraft_render::values(VALUES, bytes).remove(0);
    let (location, mut web): (Location, Value) = first(bare().as_bytes());
    web["metadata"]["namespace"] = "shop".into();
    web["spec"]["template"]["spec"]["containers"][0]["resources"] =
        first(&tree.files[VALUES].bytes).1["resources"].take();
    tree.built = Some(Arc::new(Built {
        objects: vec![(Object(web), location)],
        problems: Vec::new(),
    }));
    tree
}

impl Revisions for Chart<'_> {
    fn configuration(&self, _: &Revision) -> Result<SourceTree, String> {
        Ok(self.configuration.clone())
    }

    fn source(&self, at: &Revision, _: &Application) -> Result<SourceTree, String> {
        Ok(built(
            if at.0 == EDITED {
                &self.edited
            } else {
                self.tip
            }
            .clone(),
        ))
    }

    fn inputs(&self, _: &Revision, _: &Application) -> Result<Reads, String> {
        Err("no other application reads the chart".to_owned())
    }

    fn listed(
        &self,
        _: &Revision,
        _: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, SourceFile>, String> {
        Err("a trial lists nothing".to_owned())
    }

    fn bytes(&self, _: &Revision, _: &str) -> Result<Vec<u8>, String> {
        Err("a trial reads no single file".to_owned())
    }
}

#[test]
fn several_values_of_a_chart_come_in_one_edit_of_its_values() {
    let mut shop = MonitoredShop::new(&bare(), "duties: [resources]");
    shop.remember(26, WELL).play(3, |_| WELL);
    let (view, incident) = (shop.view(), &shop.incidents()[0]);
    let application = view.application(&"web".into()).unwrap();
    let applied = view.statuses[&target()].applied.clone().unwrap();
    let tree = |files: &[(&str, &str)]| SourceTree {
        revision: applied.revision.clone(),
        id: applied.tree.clone(),
        files: files
            .iter()
            .map(|(path, text)| ((*path).to_owned(), file(text)))
            .collect(),
        ..SourceTree::default()
    };
    let configuration = &tree(&[(".regraft/fleet.yaml", &shop.configuration)]);
    let tip = &built(tree(&[
        ("apps/web/Chart.yaml", "name: web\n"),
        (VALUES, "resources: {} # none\nport: 80\n"),
    ]));
    let history = &History {
        from: applied.revision.clone(),
        to: applied.revision.clone(),
        base: tip.clone(),
        commits: Vec::new(),
        tip: tip.clone(),
    };
    let mut trials = Trials::new();
    let plan = loop {
        let decision = decide(&Case {
            now: Timestamp(shop.now),
            installation: "i",
            incident,
            application,
            fleet: &regraft_render::configuration(&REPOSITORY.into(), configuration).0,
            history,
            basis: Basis::Verified,
            knows_troubles: true,
            knows_bots: true,
            definition: None,
            git_host: None,
            statuses: &view.statuses,
            incidents: &[incident],
            vetoes: &BTreeSet::new(),
            closed: &BTreeSet::new(),
            suspended: None,
            frozen: None,
            storm: None,
            trials: Some(&trials),
            admissions: &Admissions::default(),
        });
        let edits = match decision {
            Decision::Act(plan) => break plan,
            Decision::Try(edits) => edits,
            other => panic!("{other:?}"),
        };
        let (hash, edited) = (diff_hash(&edits), restored(tip, tip, &edits));
        let request = TrialRequest {
            application: application.clone(),
            others: Vec::new(),
            unbuilt: Default::default(),
            parent: applied.revision.clone(),
            edits,
        };
        let trial = try_out(
            &Chart {
                configuration,
                tip,
                edited,
            },
            &request,
            &EDITED.into(),
        );
        assert!(trials.insert(hash, trial.unwrap()).is_none());
    };
    let after = &restored(tip, tip, &plan.edits).files[VALUES].bytes;
    assert_eq!(
        (plan.edits.len(), String::from_utf8_lossy(after).as_ref()),
        (
            1,
            "resources: {requests: {memory: 240Mi, cpu: 210m}, limits: {memory: 416Mi}} # none\nport: 80\n"
        )
    );
}
