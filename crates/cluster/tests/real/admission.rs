//! Dry runs of a plan against real admission: a ValidatingAdmissionPolicy, and a webhook that answers as policy engines do.

use crate::world::{BOUND, INSTALLATION, World, deployment, ours, shared};
use regraft_model::access::ServiceAccount;
use regraft_model::admission::Ground;
use regraft_model::apply::{Act, ActRequest, StagedObject};
use regraft_model::config::Conflicts;
use regraft_model::operation::Incarnation;
use regraft_model::{Object, TargetKey, Timestamp};
use regraft_testbed::{ApiClient, Stopwatch, Webhook, wait};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

const NAMESPACE: &str = "admitted";
const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1";
const WEB: &str = "/apis/apps/v1/namespaces/admitted/deployments/web";
/// The policy refuses to cordon for this operation only: other tests share the nodes.
const REFUSED_CORDON: &str = "admitted-1.1";

/// A namespace with one pod, under a policy and a webhook.
struct Gate {
    runtime: Runtime,
    world: World,
    api: ApiClient,
    pod: Object,
}

#[test]
fn policies_and_webhooks_judge_the_writes_of_a_plan_and_nothing_is_written() {
    let plane = shared();
    let runtime = Runtime::new().unwrap();
    let mut world = runtime.block_on(World::ready(plane.regraft_kubeconfig(), &[]));
    let (pod, _) = runtime.block_on(world.run_a_pod(NAMESPACE));
    let api = plane.api().clone();
    let gate = Gate {
        runtime,
        world,
        api,
        pod,
    };
    let webhook = Webhook::start(review).unwrap();
    gate.install(&webhook);
    let writes = gate.world.cluster.stats().writes;

    regraft_testbed::one_by_one! {
        gate.each_engine_is_heard_in_its_own_words();
        gate.a_conflict_hides_no_policy();
        gate.what_a_sync_cannot_apply_is_refused();
        gate.what_a_sync_resolves_is_not_refused();
        gate.a_secret_is_judged_without_words();
        gate.the_service_account_makes_the_requests();
        gate.operations_are_judged_and_not_carried_out();
    }

    assert_eq!(gate.world.cluster.stats().writes, writes);
    let image = &gate.api.get(WEB).unwrap()["spec"]["template"]["spec"]["containers"][0]["image"];
    assert_eq!(image, "web:manual");
    for path in [
        "validatingwebhookconfigurations/engines.example.com",
        "validatingadmissionpolicybindings/admitted",
    ] {
        gate.api.delete(&format!("{ADMISSION}/{path}")).unwrap();
    }
    gate.runtime.block_on(gate.world.cluster.stop());
}

/// The image's tag says whose answer to imitate.
fn review(request: &Value) -> Option<Value> {
    let denied = |status| Some(json!({"allowed": false, "status": status}));
    let image = &request["object"]["spec"]["template"]["spec"]["containers"][0]["image"];
    match image.as_str().unwrap_or_default() {
        "web:kyverno" => denied(json!({"status": "Failure", "message":
            "\n\nresource Deployment/admitted/web was blocked due to the following policies \n\nsigned-images:\n  \
             autogen-check: 'validation error: unsigned. rule autogen-check failed at path /spec/'\n"})),
        "web:gatekeeper" => denied(json!({"code": 403, "reason": "Forbidden",
            "message": "[allowed-repos] container <main> has an invalid image repo\n[limits] no cpu limit"})),
        "web:kubewarden" => denied(json!({"code": 500, "message": "not allowed: ".repeat(500)})),
        "web:warned" => Some(json!({"allowed": true, "warnings": ["[limits] no cpu limit"]})),
        "web:down" => None,
        _ => Some(json!({"allowed": true})),
    }
}

fn web(tag: &str) -> Object {
    let mut web = deployment(NAMESPACE, (NAMESPACE, "web"), &format!("web:{tag}"));
    web.0["spec"]["replicas"] = json!(1);
    web
}

fn acts(operation: &str, acts: Vec<Act>) -> ActRequest {
    ActRequest {
        target: TargetKey::new(&NAMESPACE.into(), &"east".into()),
        operation: operation.to_owned(),
        installation: INSTALLATION.to_owned(),
        acts,
        ..ActRequest::default()
    }
}

fn network_policy(name: &str) -> Act {
    let spec = json!({"spec": {"podSelector": {}}});
    let place = (NAMESPACE, name);
    Act::Create(ours(
        NAMESPACE,
        "networking.k8s.io/v1",
        "NetworkPolicy",
        place,
        spec,
    ))
}

#[track_caller]
fn check(told: &[(Ground, String)], ground: Ground, words: &str) {
    let is_it = matches!(told, [(it, message)] if *it == ground && message.contains(words));
    assert!(is_it, "expected {ground:?} with `{words}`: {told:?}");
}

impl Gate {
    fn admit(&self, objects: &[Object], acts: &ActRequest) -> Vec<(Ground, String)> {
        let objections = self
            .runtime
            .block_on(self.world.cluster.admit(objects, acts));
        let objections = objections.into_iter();
        objections.map(|it| (it.ground, it.message)).collect()
    }

    fn apply(&self, object: Object) -> Vec<(Ground, String)> {
        self.admit(&[object], &acts("", vec![]))
    }

    fn install(&self, webhook: &Webhook) {
        let create = |plural: &str, object: &Value| {
            self.api
                .create(&format!("{ADMISSION}/{plural}"), object)
                .unwrap();
        };
        let rule = |resources: &[&str]| json!([{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": resources}]);
        let here = json!({"matchLabels": {"kubernetes.io/metadata.name": NAMESPACE}});
        let mut configuration =
            webhook.configuration("engines.example.com", &rule(&["deployments"]));
        configuration["webhooks"][0]["namespaceSelector"] = here.clone();
        create("validatingwebhookconfigurations", &configuration);
        let validations = json!([
            {"message": "at most 5 replicas", "expression": "object.kind != 'Deployment' || object.spec.replicas <= 5"},
            {"message": "this name is taken", "reason": "Forbidden", "expression": "object.metadata.name != 'taken'"},
            {"message": "nobody cordons", "expression": format!(
                "!has(object.metadata.annotations) || !object.metadata.annotations.exists(key, \
                 object.metadata.annotations[key] == '{REFUSED_CORDON}')")},
        ]);
        let rules = rule(&["deployments", "secrets", "networkpolicies", "nodes"]);
        let constraints = json!({"resourceRules": rules, "namespaceSelector": here});
        let metadata = json!({"name": "admitted"});
        let policy = json!({"matchConstraints": constraints, "validations": validations});
        create(
            "validatingadmissionpolicies",
            &json!({"metadata": metadata, "spec": policy}),
        );
        let binding = json!({"policyName": "admitted", "validationActions": ["Deny"]});
        create(
            "validatingadmissionpolicybindings",
            &json!({"metadata": metadata, "spec": binding}),
        );
        let mut many = web("1");
        many.0["spec"]["replicas"] = json!(6);
        let objects = [many, web("kyverno")];
        let told = wait::until("the server has loaded both", BOUND, || {
            let told = self.admit(&objects, &acts("", vec![]));
            (told.len() == 2)
                .then(|| told.clone())
                .ok_or(format!("{told:?}"))
        });
        check(&told.unwrap()[..1], Ground::Denied, "at most 5 replicas");
    }

    #[expect(clippy::print_stdout, reason = "`--nocapture` shows the cost")]
    fn each_engine_is_heard_in_its_own_words(&self) {
        let watch = Stopwatch::start();
        assert_eq!(self.apply(web("warned")), []);
        println!(
            "a dry run through a policy and a webhook took {:?}",
            watch.elapsed()
        );
        let words = "policies signed-images: autogen-check: 'validation error: unsigned.";
        check(&self.apply(web("kyverno")), Ground::Denied, words);
        let words = "invalid image repo [limits] no cpu limit";
        check(&self.apply(web("gatekeeper")), Ground::Denied, words);
        let long = self.apply(web("kubewarden"));
        check(&long, Ground::Denied, "not allowed");
        assert!(long[0].1.len() < 1000);
        check(
            &self.apply(web("down")),
            Ground::Unanswered,
            "failed calling webhook",
        );
    }

    fn a_conflict_hides_no_policy(&self) {
        let containers = json!([{"name": "main", "image": "web:manual"}]);
        // Paused, so that the pod stays.
        let patch =
            json!({"spec": {"paused": true, "template": {"spec": {"containers": containers}}}});
        let path = format!("{WEB}?fieldManager=kustomize-controller");
        self.api.merge(&path, &patch).unwrap();
        assert_eq!(self.apply(web("2")), []);
        check(
            &self.apply(web("gatekeeper")),
            Ground::Denied,
            "allowed-repos",
        );
    }

    fn what_a_sync_cannot_apply_is_refused(&self) {
        let mut other_selector = web("2");
        other_selector.0["spec"]["selector"]["matchLabels"]["tier"] = json!("front");
        other_selector.0["spec"]["template"]["metadata"]["labels"]["tier"] = json!("front");
        check(
            &self.apply(other_selector),
            Ground::Unfit,
            "cannot be changed",
        );
        let staged = [StagedObject {
            object: web("2"),
            conflicts: Conflicts::Refuse,
            leave: Vec::new(),
        }];
        let acts = acts("", vec![]);
        let objections = self
            .runtime
            .block_on(self.world.cluster.admit_staged(&staged, &acts));
        let told = Vec::from_iter(
            objections
                .into_iter()
                .map(|objection| (objection.ground, objection.message)),
        );
        check(&told, Ground::Unfit, "owned by kustomize-controller");
    }

    fn what_a_sync_resolves_is_not_refused(&self) {
        let mut recreated = web("2");
        recreated.0["spec"]["strategy"] = json!({"type": "Recreate"});
        assert_eq!(self.apply(recreated), []);
        let namespace = ours(
            NAMESPACE,
            "v1",
            "Namespace",
            ("", "admitted-later"),
            json!({}),
        );
        let settings = ours(
            NAMESPACE,
            "v1",
            "ConfigMap",
            ("admitted-later", "settings"),
            json!({}),
        );
        check(
            &self.apply(settings.clone()),
            Ground::Unfit,
            "does not exist",
        );
        let told = self.admit(&[namespace, settings], &acts("", vec![]));
        check(
            &told,
            Ground::Unasked,
            "until Namespace admitted-later is applied",
        );
    }

    fn a_secret_is_judged_without_words(&self) {
        let data = json!({"stringData": {"password": "hunter2"}});
        let secret = ours(NAMESPACE, "v1", "Secret", (NAMESPACE, "taken"), data);
        check(&self.apply(secret), Ground::Denied, "message is hidden");
    }

    fn the_service_account_makes_the_requests(&self) {
        let mut limited = acts("", vec![]);
        limited.access.service_account = Some(ServiceAccount {
            namespace: NAMESPACE.to_owned(),
            name: "nobody".to_owned(),
        });
        let told = self.admit(&[web("2")], &limited);
        check(
            &told,
            Ground::Unfit,
            "system:serviceaccount:admitted:nobody",
        );
    }

    fn operations_are_judged_and_not_carried_out(&self) {
        let node = format!("/api/v1/nodes/{}", self.pod.text("/spec/nodeName"));
        let cordon = Act::Cordon {
            node: Incarnation::of(&Object(self.api.get(&node).unwrap())),
            at: Timestamp(0),
        };
        let told = self.admit(&[], &acts(REFUSED_CORDON, vec![cordon.clone()]));
        check(&told, Ground::Denied, "nobody cordons");
        let told = self.admit(&[], &acts("a", vec![network_policy("taken")]));
        check(&told, Ground::Denied, "this name is taken");
        let rule = ours(
            NAMESPACE,
            "networking.istio.io/v1beta9",
            "DestinationRule",
            (NAMESPACE, "a"),
            json!({}),
        );
        let told = self.admit(&[], &acts("a", vec![Act::Create(rule)]));
        check(&told, Ground::Unfit, "has no kind");

        let pod = Incarnation::of(&self.pod);
        let evict = Act::Evict(pod.clone());
        let all = vec![
            cordon,
            Act::Release(pod),
            evict.clone(),
            network_policy("free"),
        ];
        assert_eq!(self.admit(&[], &acts("admitted-2.1", all)), []);
        let budget =
            json!({"metadata": {"name": "web"}, "spec": {"minAvailable": 1, "selector": {}}});
        let budgets = "/apis/policy/v1/namespaces/admitted/poddisruptionbudgets";
        self.api.create(budgets, &budget).unwrap();
        let told = self.admit(&[], &acts("a", vec![evict]));
        check(&told, Ground::Unasked, self.pod.name());

        assert!(
            !self
                .api
                .get(&node)
                .unwrap()
                .to_string()
                .contains("admitted-2.1")
        );
        let pod = format!("/api/v1/namespaces/admitted/pods/{}", self.pod.name());
        let pod = &self.api.get(&pod).unwrap()["metadata"];
        assert!(
            pod["deletionTimestamp"].is_null() && pod["labels"]["pod-template-hash"].is_string()
        );
        let policies = "/apis/networking.k8s.io/v1/namespaces/admitted/networkpolicies";
        assert_eq!(self.api.get(policies).unwrap()["items"], json!([]));
    }
}
