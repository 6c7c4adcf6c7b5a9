//! `lock`, `validate` and `render` with charts and repositories on loopback.

use crate::support::{Answer, command};
use regraft_testbed::charts::{self, ChartServer};
use regraft_testbed::git::{Author, GitServer, HttpOptions};
use regraft_testbed::{Binary, TestDir};

const TEMPLATE: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Release.Name }} }, \
    data: {is: '{{ .Chart.Version }} {{ .Values.colour }} {{ .Values.size }}'}}";
const APPLICATIONS: [(&str, &str); 3] = [
    (
        "chart",
        "source: {url: 'OCI', chart: web, version: 1.x}, extraSources: {config: {url: 'GIT'}}, \
         helm: {valuesFiles: [$config/web.yaml, /size.yaml]}",
    ),
    ("folder", "source: {url: 'GIT', branch: main}, path: plain"),
    ("umbrella", "path: umbrella"),
];

struct Desk(TestDir);

#[test]
fn locked_sources_render_without_their_servers() {
    let desk = Desk(TestDir::new("lock").unwrap());
    let registry = ChartServer::start().unwrap();
    let files = [
        ("templates/a.yaml", TEMPLATE),
        ("values.yaml", "{colour: blue, size: S}"),
    ];
    registry.publish("web", "1.0.0", &files).unwrap();
    registry.answer(|it| {
        let refusal = charts::Answer::Full(401, "WWW-Authenticate: Basic".to_owned(), Vec::new());
        it.authorization.is_empty().then_some(refusal)
    });
    let git = GitServer::http(desk.0.path(), HttpOptions::default()).unwrap();
    let upstream = git.work_clone(&Author::named("alice")).unwrap();
    upstream.write("web.yaml", "colour: red").unwrap();
    let plain = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {is: plain}}";
    upstream.write("plain/a.yaml", plain).unwrap();
    upstream.commit("Begin").unwrap();
    upstream.push().unwrap();
    desk.configure(&registry.oci_url(), &git.url());

    let unlocked = desk.run("validate", 2).out;
    assert_eq!(unlocked.matches("NotLocked").count(), 4, "{unlocked}");
    let anonymous = desk.run("lock", 2);
    assert!(anonymous.err.contains("answers 401"), "{}", anonymous.err);
    assert!(anonymous.out.starts_with("folder: "), "{}", anonymous.out);
    desk.run("lock --config ../regraft.yaml", 0);
    registry.publish("web", "1.1.0", &files).unwrap();
    desk.run(
        "lock --config ../regraft.yaml --update --application chart",
        0,
    );

    drop((registry, git));
    assert_eq!(desk.run("lock", 0).out, "no lock file changed\n");
    desk.run("validate", 0);
    let rendered = APPLICATIONS.map(|(name, _)| {
        desk.run(&format!("render {name} -o json"), 0).json()["items"][0]["data"]["is"].clone()
    });
    assert_eq!(rendered, ["1.1.0 red L", "plain", "1.0.0 blue S"]);

    let lock = desk.0.path().join("fleet/.regraft/locks/chart.lock");
    desk.write(".regraft/chart.yaml", "a mistake");
    desk.run("lock", 2);
    assert!(lock.exists());
    desk.write(".regraft/chart.yaml", "# removed");
    desk.run("lock", 0);
    assert!(!lock.exists());
}

impl Desk {
    fn configure(&self, oci: &str, git: &str) {
        let head = "apiVersion: regraft.dev/v1alpha1\nkind:";
        self.write(
            ".regraft/east.yaml",
            &format!("{head} Cluster\nmetadata: {{name: east}}"),
        );
        for (name, spec) in APPLICATIONS {
            let spec = spec.replace("OCI", oci).replace("GIT", git);
            let text = format!(
                "{head} Application\nmetadata: {{name: {name}}}\nspec: {{clusters: [east], {spec}}}"
            );
            self.write(&format!(".regraft/{name}.yaml"), &text);
        }
        let needs = format!("dependencies: [{{name: web, version: 1.x, repository: '{oci}'}}]");
        self.write(
            "umbrella/Chart.yaml",
            &format!("apiVersion: v2\nname: umbrella\nversion: 1.0.0\n{needs}"),
        );
        self.write("size.yaml", "size: L");
        self.write("../password", "s3cret");
        self.write(
            "../regraft.yaml",
            &format!("sources: [{{url: '{oci}', credentials: {{passwordFile: password}}}}]"),
        );
    }

    fn write(&self, file: &str, text: &str) {
        let file = self.0.path().join("fleet").join(file);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
    }

    #[track_caller]
    fn run(&self, words: &str, code: i32) -> Answer {
        let output = command()
            .args(words.split(' '))
            .current_dir(self.0.path().join("fleet"))
            .env("XDG_CACHE_HOME", self.0.path())
            .env("REGRAFT_BUILDER", Binary::Builder.path().unwrap())
            .output();
        let answer = Answer::from(output.unwrap());
        assert_eq!(answer.code, code, "{}{}", answer.out, answer.err);
        answer
    }
}
