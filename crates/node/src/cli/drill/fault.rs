//! Chooses the workload and the change that make a drill's fault, or refuses.

use super::ground::Ground;
use super::tools::Chaos;
use super::{DrillArgs, refused};
use crate::cli::{Exit, Failure};
use regraft_manifests::errors;
use regraft_model::config::Prune;
use regraft_model::drill::{ChaosTool, DRILL_ANNOTATION, Drill, DrillKind};
use regraft_model::field::Step;
use regraft_model::plan::Adjustment;
use regraft_model::{Application, FieldPath, Mode, Object, ObjectKey};
use regraft_render::Rendered;
use serde_json::{Value, json};

/// One fault.
pub(super) struct Fault {
    pub(super) change: Change,
    /// For the subject of the commit.
    pub(super) in_words: String,
}

/// The difference that a fault makes to the application's objects.
pub(super) enum Change {
    /// New values for fields of one workload.
    Set(Vec<Adjustment>),
    /// One more object, for a chaos tool.
    Add(Object),
}

impl Fault {
    pub(super) fn choose(
        args: &DrillArgs,
        drill: Drill,
        ground: &Ground,
        application: &Application,
        rendered: &Rendered,
    ) -> Result<Self, Failure> {
        check_application(drill.kind, application)?;
        if errors(&rendered.problems).next().is_some() {
            return Err(Failure::problems(&rendered.problems));
        }
        let workload = workload(args, rendered)?;
        ground.check_namespace(workload.namespace())?;
        if let (DrillKind::LostNode, Some(node)) = (drill.kind, &args.node) {
            ground.check_node(node)?;
        }
        if drill.kind == DrillKind::BadImage {
            return Ok(bad_image(drill, workload));
        }
        let Some(tool) = tool(args, ground, application.prune)? else {
            return no_pods(drill, workload, rendered);
        };
        if application.prune != Prune::Delete {
            return Err(refused(
                "NoPruning",
                format!(
                    "{} has pruning turned off, so reverting the drill's commit would not stop the chaos experiment",
                    application.name
                ),
                "set `prune: true` in the Application",
            ));
        }
        let (object, in_words) = Chaos {
            args,
            drill,
            workload,
        }
        .object(tool)?;
        Ok(Self {
            change: Change::Add(object),
            in_words,
        })
    }
}

fn check_application(kind: DrillKind, application: &Application) -> Result<(), Failure> {
    let name = &application.name;
    if !application.order.is_nothing() {
        return Err(refused(
            "CommitsMayWait",
            format!(
                "{name} has dependencies, a staged rollout or sync windows, which could delay the revert that ends the drill"
            ),
            "drill an application without them",
        ));
    }
    if application.mode == Mode::Observe && matches!(kind, DrillKind::BadImage | DrillKind::Leak) {
        return Err(refused(
            "OnlyObserved",
            format!("{name} is in observe mode, so regraft would repair nothing"),
            "set `mode: auto` or `mode: propose` in the Application",
        ));
    }
    Ok(())
}

/// The named workload, or the only one. A lost node needs a workload only for its namespace.
fn workload<'a>(args: &DrillArgs, rendered: &'a Rendered) -> Result<&'a Object, Failure> {
    let all = rendered.objects.iter().map(|it| &it.object);
    let all = all.filter(|object| {
        let kind = object.workload_kind();
        kind.is_built_in() && kind.is_healed_service()
    });
    let path = |it: &Object| format!("{}/{}", it.namespace(), it.name());
    let is_meant = |it: &&Object| {
        args.workload
            .as_ref()
            .is_none_or(|name| name == it.name() || *name == path(it))
    };
    match all.clone().filter(is_meant).collect::<Vec<_>>().as_slice() {
        [one] => Ok(one),
        [first, ..] if args.kind == DrillKind::LostNode => Ok(first),
        found => {
            let names: Vec<String> = all.map(path).collect();
            let message = match names.as_slice() {
                [] => "no Deployment, StatefulSet or DaemonSet".to_owned(),
                names => format!("the workloads {}", names.join(", ")),
            };
            let lacks = args.workload.as_ref().filter(|_| found.is_empty());
            let lacks = lacks.map_or_else(String::new, |it| format!("no workload {it}; it has "));
            let message = format!("{} has {lacks}{message}", args.application);
            Err(Failure::new(
                Exit::Usage,
                "WhichWorkload",
                message,
                "choose one with --workload",
            ))
        }
    }
}

/// The tool to use; none for a fault that works without one.
fn tool(args: &DrillArgs, ground: &Ground, prune: Prune) -> Result<Option<ChaosTool>, Failure> {
    // Chaos Mesh stops a node only through a cloud's API or an agent on the machine.
    let able: &[ChaosTool] = match args.kind {
        DrillKind::LostNode => &[ChaosTool::Litmus],
        _ => ChaosTool::ALL,
    };
    let wanted = able
        .iter()
        .filter(|it| args.with.is_none_or(|with| with == **it));
    let found = wanted.copied().find(|it| ground.has(*it));
    if (args.kind, args.with) == (DrillKind::CutDependency, None) {
        return Ok(found.filter(|_| prune == Prune::Delete));
    }
    if found.is_some() {
        return Ok(found);
    }
    let names: Vec<&str> = able.iter().map(|it| it.as_str()).collect();
    let asked = args.with.map_or("such a tool", ChaosTool::as_str);
    Err(refused(
        "NoChaosTool",
        format!(
            "the drill {} needs {} in every cluster of the application, and at least one cluster lacks {asked}",
            args.kind,
            names.join(" or ")
        ),
        "install the chaos tool and allow regraft to list its custom resources, or run the bad-image drill",
    ))
}

/// A tag that no registry has. It differs for each drill, or regraft would take the next one for a veto of its rollback.
fn bad_image(drill: Drill, workload: &Object) -> Fault {
    let container = &workload.pod_spec()["containers"][0];
    let image = container["image"].as_str().unwrap_or_default();
    let unpinned = image.split_once('@').map_or(image, |(name, _)| name);
    let tagged = unpinned
        .rsplit_once(':')
        .filter(|(_, tag)| !tag.contains('/'));
    let name = tagged.map_or(unpinned, |(name, _)| name);
    let container = container["name"].as_str().unwrap_or_default();
    let kind = workload.workload_kind();
    let mut steps = fields(&kind.template_path(&["spec", "containers"]));
    steps.push(Step::Element(vec![(
        "name".to_owned(),
        container.to_owned(),
    )]));
    steps.extend(fields(&["image"]));
    let missing = format!("{name}:nopull-drill-{}", drill.until.0 / 1000);
    let image = adjustment(workload.key(), steps, json!(image), json!(missing));
    Fault {
        change: Change::Set(vec![image, mark(drill, workload)]),
        in_words: format!("give {} an image that does not exist", workload.name()),
    }
}

/// Without a chaos tool, a dependency loses its pods. A NetworkPolicy may not be enforced, and leaves open connections alone.
fn no_pods(drill: Drill, workload: &Object, rendered: &Rendered) -> Result<Fault, Failure> {
    let mut objects = rendered.objects.iter().map(|it| &it.object);
    let is_scaled = objects.any(|it| {
        it.namespace() == workload.namespace()
            && it.text("/spec/scaleTargetRef/name") == workload.name()
    });
    let obstacle = match workload.number("/spec/replicas") {
        _ if is_scaled => "an autoscaler sets its replicas",
        None | Some(0) => "Git sets no replicas for it",
        _ if workload.text("/spec/persistentVolumeClaimRetentionPolicy/whenScaled") == "Delete" => {
            "that would delete its PVCs"
        }
        Some(replicas) => {
            let none = adjustment(
                workload.key(),
                fields(&["spec", "replicas"]),
                json!(replicas),
                json!(0),
            );
            return Ok(Fault {
                change: Change::Set(vec![none, mark(drill, workload)]),
                in_words: format!("scale {} to 0", workload.name()),
            });
        }
    };
    Err(refused(
        "NoChaosTool",
        format!(
            "without a chaos tool, the drill would have to scale {} to 0, but {obstacle}",
            workload.key()
        ),
        "install Chaos Mesh or Litmus, or choose another workload with --workload",
    ))
}

/// The annotation by which members recognise the drill. A rollback removes it with the fault.
fn mark(drill: Drill, workload: &Object) -> Adjustment {
    let kind = workload.workload_kind();
    let steps = fields(&kind.template_path(&["metadata", "annotations", DRILL_ANNOTATION]));
    let before = workload.pod_template()["metadata"]["annotations"][DRILL_ANNOTATION].clone();
    adjustment(workload.key(), steps, before, json!(drill.to_string()))
}

fn adjustment(object: ObjectKey, steps: Vec<Step>, from: Value, to: Value) -> Adjustment {
    let field = FieldPath::new(steps);
    Adjustment {
        object,
        field,
        from,
        to,
    }
}

fn fields(names: &[&str]) -> Vec<Step> {
    names
        .iter()
        .map(|it| Step::Field((*it).to_owned()))
        .collect()
}
