//! A table of what people get wrong, with what they are told.

use super::*;
use std::fmt::Write as _;

const GOOD: &str = "\
member: {id: 1}
cluster: demo
dataDir: data
";

const KUBECONFIG: &str = "\
current-context: reader
contexts: [{name: reader, context: {cluster: a, user: me}}, {name: admin, context: {cluster: a, user: me}}, {name: bare, context: {cluster: b, user: me}}]
clusters: [{name: a, cluster: {server: 'https://a.example:6443'}}, {name: b, cluster: {server: '127.0.0.1:6443'}}]
users: [{name: me, user: {token: hunter2}}]
";

/// A name that is too long for the path of a socket, and short enough for a folder.
const LONG_NAME_BYTES: usize = 120;

/// Reads `text` as a file in a fresh folder; problems are shown without the folder's name.
fn read_text(text: &str) -> Result<MemberConfig, String> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("member.yaml");
    std::fs::write(folder.path().join("kubeconfig"), KUBECONFIG).unwrap();
    std::fs::write(folder.path().join("a-file"), "word\n").unwrap();
    std::fs::write(&path, text).unwrap();
    read(&path, Purpose::Run).map_err(|problems| {
        let mut shown = String::new();
        for problem in problems {
            let line = problem
                .to_string()
                .replace(&format!("{}/", folder.path().display()), "");
            writeln!(shown, "{line}").unwrap();
        }
        shown
    })
}

fn check(text: &str) -> String {
    read_text(text).unwrap_err()
}

#[test]
fn a_member_runs_in_the_cluster_of_its_service_account_and_needs_no_file_of_its_folder() {
    let folder = tempfile::tempdir().unwrap();
    let token = "tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token";
    std::fs::write(
        folder.path().join("home.kubeconfig"),
        KUBECONFIG.replace("token: hunter2", token),
    )
    .unwrap();
    let clusters = "[{name: eu, kubeconfig: kubeconfig}, {name: gone, mirror: true}, {name: home, mirror: true}]";
    let text = format!(
        "{GOOD}kubeconfigDir: {}\nclusters: {clusters}\n",
        folder.path().display()
    );
    let config = read_text(&text).unwrap();
    assert_eq!(config.runs_in, Some("home".into()));
    assert_eq!(
        config.clusters[1].kubeconfig().unwrap().path,
        folder.path().join("gone")
    );
    assert_eq!(config.clusters.len(), 3);
    let named = read_text(&text.replace("{id: 1}", "{id: 1, runsIn: eu}")).unwrap();
    assert_eq!(named.runs_in, Some("eu".into()));
}

#[test]
fn the_smallest_configuration_is_a_single_member_on_loopback() {
    let config = read_text(GOOD).unwrap();
    assert_eq!(config.member, MemberId(1));
    assert_eq!(config.name, "member-1");
    assert_eq!(config.raft.to_string(), "127.0.0.1:7101");
    assert!(matches!(&config.admin, AdminAddress::Unix(path) if path.ends_with("data/admin.sock")));
    assert_eq!(config.members.len(), 1);
    assert!(config.tls.is_none());
}

#[test]
fn a_branch_template_is_read_or_refused_with_its_place() {
    let with_template = |template: &str| {
        format!(
            "{GOOD}repositories:\n  - {{name: r, url: 'https://h/r.git', branch: main,\n     proposalBranch: '{template}'}}\n"
        )
    };
    let config = read_text(&with_template("fix/OPS-1-regraft-{plan}")).unwrap();
    let branch = config.repositories[0].branch_template.name("web-7.1");
    assert_eq!(branch.as_str(), "fix/OPS-1-regraft-web-7.1");
    for (template, words) in [
        ("fix/{plan}", "could match users' branches"),
        (
            "fix//regraft-{plan}",
            "does not produce a valid branch name",
        ),
    ] {
        let shown = check(&with_template(template));
        assert!(shown.starts_with("member.yaml:6:"), "{shown}");
        assert!(
            shown.contains(words) && shown.contains("write it as"),
            "{shown}"
        );
    }
}

#[test]
fn a_whole_configuration_is_read() {
    let config = read_text(
        "\
member: {id: 2, name: eu-2}
cluster: demo
dataDir: data
listen: {raft: '127.0.0.1:7111', admin: '127.0.0.1:7211', http: 'localhost:7311'}
peers:
  - {id: 1, raft: '127.0.0.1:7101', admin: '127.0.0.1:7201'}
  - {id: 2, raft: 'eu-2.example.org:7111', admin: 'eu-2.example.org:7211'}
  - {id: 3, raft: '127.0.0.1:7121'}
tls: {ca: a-file, cert: a-file, key: a-file}
repositories:
  - name: shop
    url: http://127.0.0.1:3000/shop.git
    branch: main
    pollInterval: 1s
    credentials: {username: bot, passwordFile: a-file}
    author: {name: regraft, mail: regraft@example.org}
clusters:
  - {name: eu-west, kubeconfig: kubeconfig}
  - {name: us-east, kubeconfig: kubeconfig, context: admin}
receive:
  listen: 0.0.0.0:4318
  tls: {cert: a-file, key: a-file}
  senders: [{cluster: eu-west, tokenFile: a-file}]
log: {format: json, level: debug}
",
    )
    .unwrap();
    assert_eq!(config.receive.unwrap().senders.len(), 1);
    assert_eq!(config.repositories[0].poll, Seconds(1));
    assert!(
        matches!(&config.repositories[0].credentials, CredentialsSource::Basic { user, .. } if user == "bot")
    );
    let own = config
        .members
        .iter()
        .find(|peer| peer.id == MemberId(2))
        .unwrap();
    assert_eq!(
        own.raft, "eu-2.example.org:7111",
        "the own entry says how the others reach it"
    );
    assert_eq!(config.clusters.len(), 2);
    assert_eq!(config.log_format, LogFormat::Json);
}

#[test]
fn the_words_of_the_parser_are_not_told() {
    let told = |text: &str| {
        let problems = check(text);
        let mut lines = problems
            .lines()
            .filter(|line| !line.contains("MissingField"));
        lines.next().unwrap_or_default().to_owned()
    };
    let shown = [
        told("member: [1, 2]\n"),
        told("member: {id: 1}\ncluster: {a: b}\n"),
        told("member: {id: 1}\nrepositories: 5\n"),
        told("member: *other\n"),
    ];
    insta::assert_snapshot!(shown.join("\n"), @"
    member.yaml:1:9: WrongType: expected a group of fields (`name: value`) here (correct the value)
    member.yaml:2:10: WrongType: expected a single value here (correct the value)
    member.yaml:2:15: WrongType: expected a list here (correct the value)
    member.yaml:1:9: Invalid: a value that starts with `*` is a YAML alias, and no anchor has this name (put the value in quotes, or define the anchor above)
    ");
}

#[test]
fn every_mistake_is_told_with_its_place_and_a_next_action() {
    let cases = [
        ("unknown field", format!("{GOOD}repositorys: []\n")),
        (
            "field in the wrong case",
            "member: {id: 1}\ncluster: demo\ndata_dir: data\n".to_owned(),
        ),
        (
            "missing field",
            "member: {id: 1}\ncluster: demo\n".to_owned(),
        ),
        (
            "wrong type",
            "member: {id: one}\ncluster: demo\ndataDir: data\n".to_owned(),
        ),
        (
            "empty value",
            "member: {id: 1}\ncluster:\ndataDir: data\n".to_owned(),
        ),
        ("empty file", String::new()),
        ("two documents", format!("{GOOD}---\n{GOOD}")),
        ("no YAML", "member: {id: 1\n".to_owned()),
        (
            "id 0",
            "member: {id: 0}\ncluster: demo\ndataDir: data\n".to_owned(),
        ),
        (
            "bad cluster id",
            "member: {id: 1}\ncluster: My_Cluster\ndataDir: data\n".to_owned(),
        ),
        (
            "data folder is a file",
            "member: {id: 1}\ncluster: demo\ndataDir: a-file\n".to_owned(),
        ),
        (
            "data folder that only a shell finds",
            "member: {id: 1}\ncluster: demo\ndataDir: ~/data\n".to_owned(),
        ),
        (
            "data folder in a variable",
            "member: {id: 1}\ncluster: demo\ndataDir: $HOME/data\n".to_owned(),
        ),
        (
            "kubeconfig that only a shell finds",
            format!("{GOOD}clusters: [{{name: eu, kubeconfig: ~/.kube/config}}]\n"),
        ),
        (
            "two kubeconfigs",
            format!("{GOOD}clusters: [{{name: eu, kubeconfig: '/a/one:/a/two'}}]\n"),
        ),
        (
            "server without a scheme",
            format!("{GOOD}clusters: [{{name: eu, kubeconfig: kubeconfig, context: bare}}]\n"),
        ),
        ("a kubeconfig", format!("kind: Config\n{KUBECONFIG}")),
        (
            "no space",
            "member: {id: 1}\ncluster:home\ndataDir: data\n".to_owned(),
        ),
        (
            "no space before a group",
            "member:{id: 1}\ncluster: home\ndataDir: data\n".to_owned(),
        ),
        (
            "a tab",
            "member:\n\tid: 1\ncluster: home\ndataDir: data\n".to_owned(),
        ),
        ("a field twice", format!("{GOOD}cluster: home\n")),
        ("no address", format!("{GOOD}listen: {{http: localhost}}\n")),
        (
            "port clash",
            format!("{GOOD}listen: {{raft: '127.0.0.1:7101', http: '127.0.0.1:7101'}}\n"),
        ),
        (
            "trio without certificates",
            format!("{GOOD}peers: [{{id: 2, raft: '127.0.0.1:7102'}}]\n"),
        ),
        (
            "beyond loopback without certificates",
            format!("{GOOD}listen: {{raft: '0.0.0.0:7101'}}\n"),
        ),
        (
            "admin over TCP without certificates",
            format!("{GOOD}listen: {{admin: '127.0.0.1:7201'}}\n"),
        ),
        (
            "certificate missing",
            format!("{GOOD}tls: {{ca: nowhere.pem, cert: a-file, key: a-file}}\n"),
        ),
        (
            "peer twice",
            format!(
                "{GOOD}tls: {{ca: a-file, cert: a-file, key: a-file}}\npeers:\n  - {{id: 2, raft: 'a:1'}}\n  - {{id: 2, raft: 'b:1'}}\n"
            ),
        ),
        (
            "two peers, one address",
            format!(
                "{GOOD}tls: {{ca: a-file, cert: a-file, key: a-file}}\npeers:\n  - {{id: 2, raft: 'a:1'}}\n  - {{id: 3, raft: 'a:1'}}\n"
            ),
        ),
        (
            "password in the file",
            format!(
                "{GOOD}repositories:\n  - {{name: r, url: 'https://h/r.git', branch: main, credentials: {{password: hunter2}}}}\n"
            ),
        ),
        (
            "password in the URL",
            format!(
                "{GOOD}repositories:\n  - {{name: r, url: 'https://bot:hunter2@h/r.git', branch: main}}\n"
            ),
        ),
        (
            "no URL",
            format!("{GOOD}repositories:\n  - {{name: r, url: shop, branch: main}}\n"),
        ),
        (
            "user in the URL",
            format!(
                "{GOOD}repositories:\n  - {{name: r, url: 'https://hunter2@h/r.git', branch: main}}\n"
            ),
        ),
        (
            "bad branch",
            format!("{GOOD}repositories:\n  - {{name: r, url: 'https://h/r.git', branch: a..b}}\n"),
        ),
        (
            "variable not set",
            format!(
                "{GOOD}repositories:\n  - {{name: r, url: 'https://h/r.git', branch: main, credentials: {{tokenEnv: REGRAFT_NOT_SET}}}}\n"
            ),
        ),
        (
            "key without known hosts",
            format!(
                "{GOOD}repositories:\n  - {{name: r, url: 'ssh://git@h/r.git', branch: main, credentials: {{sshKeyFile: a-file}}}}\n"
            ),
        ),
        (
            "duration without unit",
            format!(
                "{GOOD}repositories:\n  - {{name: r, url: 'https://h/r.git', branch: main, pollInterval: '5'}}\n"
            ),
        ),
        (
            "too eager",
            format!(
                "{GOOD}repositories:\n  - {{name: r, url: 'https://h/r.git', branch: main, pollInterval: 0s}}\n"
            ),
        ),
        (
            "repository twice",
            format!(
                "{GOOD}repositories:\n  - {{name: r, url: 'https://h/r.git', branch: main}}\n  - {{name: r, url: 'https://h/r.git', branch: main}}\n"
            ),
        ),
        (
            "kubeconfig missing",
            format!("{GOOD}clusters: [{{name: eu, kubeconfig: nowhere}}]\n"),
        ),
        (
            "kubeconfig that is none",
            format!("{GOOD}clusters: [{{name: eu, kubeconfig: a-file}}]\n"),
        ),
        (
            "context that the kubeconfig lacks",
            format!("{GOOD}clusters: [{{name: eu, kubeconfig: kubeconfig, context: prod}}]\n"),
        ),
        (
            "receiver beyond loopback without a certificate",
            format!(
                "{GOOD}receive: {{listen: '0.0.0.0:4318', senders: [{{cluster: east, tokenFile: a-file}}]}}\n"
            ),
        ),
        (
            "receiver for nobody",
            format!(
                "{GOOD}receive: {{listen: '127.0.0.1:7301'}}\nlisten: {{http: '127.0.0.1:7301'}}\n"
            ),
        ),
        (
            "senders without a token, with one in the file, and with another's",
            format!(
                "{GOOD}receive:\n  listen: 127.0.0.1:4318\n  senders:\n    - {{cluster: east}}\n    - {{cluster: west, token: hunter2}}\n    - {{cluster: north, tokenFile: a-file}}\n    - {{cluster: south, tokenFile: a-file}}\n"
            ),
        ),
        ("level", format!("{GOOD}log: {{level: verbose}}\n")),
        ("format", format!("{GOOD}log: {{format: xml}}\n")),
    ];
    let mut shown = String::new();
    for (name, text) in cases {
        let problems = check(&text);
        assert!(
            !problems.contains("hunter2"),
            "a secret is told: {problems}"
        );
        writeln!(shown, "{name}:\n{}", problems.trim_end()).unwrap();
    }
    insta::assert_snapshot!(shown);
}

#[test]
fn a_socket_that_is_too_long_for_its_address_is_told_where_its_path_comes_from() {
    let long = "d".repeat(LONG_NAME_BYTES);
    let told = |text: String| {
        let problems = check(&text);
        let place = problems.find(": TooLong: ").map(|end| &problems[..end]);
        let action = problems.find('(').map(|start| problems[start..].trim_end());
        format!(
            "{} {}",
            place.unwrap_or(&problems),
            action.unwrap_or_default()
        )
    };
    let shown = [
        told(format!(
            "member: {{id: 1}}\ncluster: demo\ndataDir: {long}\n"
        )),
        told(format!("{GOOD}listen: {{admin: 'unix:{long}'}}\n")),
    ];
    insta::assert_snapshot!(shown.join("\n"), @r"
    member.yaml:3:10 (shorten `dataDir`, or set `listen.admin`)
    member.yaml:4:17 (choose a shorter path)
    ");
    let elsewhere = format!(
        "member: {{id: 1}}\ncluster: demo\ndataDir: {long}\nlisten: {{admin: 'unix:/run/regraft.sock'}}\n"
    );
    assert!(
        read_text(&elsewhere).is_ok(),
        "only the socket that is used counts"
    );
}

#[test]
fn a_question_needs_the_file_alone_and_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("member.yaml");
    let text = format!(
        "{GOOD}tls: {{ca: nowhere, cert: nowhere, key: nowhere}}\n\
         repositories: [{{name: r, url: 'https://h/r.git', branch: main, credentials: {{tokenEnv: REGRAFT_NOT_SET}}}}]\n\
         clusters: [{{name: eu, kubeconfig: nowhere}}]\n"
    );
    std::fs::write(&path, &text).unwrap();
    let config = read(&path, Purpose::Ask).unwrap();
    assert!(matches!(&config.admin, AdminAddress::Unix(path) if path.ends_with("data/admin.sock")));
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);

    // What the file itself says wrong is wrong for everybody.
    std::fs::write(&path, format!("{text}listen: {{admin: nowhere}}\n")).unwrap();
    let problems = read(&path, Purpose::Ask).unwrap_err();
    assert_eq!(problems.len(), 1, "{problems:?}");
}

#[test]
fn a_configuration_is_read_as_its_byte_order_mark_says() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("member.yaml");
    let marked = format!("\u{feff}{GOOD}").replace('\n', "\r\n");
    let utf_16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [marked.as_bytes(), &utf_16] {
        std::fs::write(&path, bytes).unwrap();
        assert_eq!(read(&path, Purpose::Ask).unwrap().cluster, "demo");
    }
    std::fs::write(&path, b"cluster: caf\xe9\n").unwrap();
    let problems = read(&path, Purpose::Ask).unwrap_err();
    assert!(
        problems[0]
            .to_string()
            .ends_with("is not UTF-8 (save it as UTF-8)"),
        "{problems:?}"
    );
}

#[test]
fn several_mistakes_are_told_at_once_in_the_order_of_the_file() {
    let problems = check("member: {id: 0}\ncluster: X\ndataDir: data\nlog: {level: loud}\n");
    assert_eq!(problems.lines().count(), 3, "{problems}");
}

#[test]
fn mistakes_that_stop_the_parser_hide_no_others() {
    let problems = check(
        "\
member:
  id: one
cluster: X
dataDir: data
repositorys: []
repositories:
  - name: fleet
    url: shop
    branch: main
  - name: other
    branch: main
    pollInterval: 5
clusters:
  - {name: eu, kubeconfg: kubeconfig}
log:
  format: xml
  level: loud
",
    );
    insta::assert_snapshot!(problems);
    let missing = check("cluster: X\nlog: {level: loud}\n");
    insta::assert_snapshot!(missing);
}

#[test]
fn a_file_that_is_not_there_is_named() {
    let problems = read(Path::new("/nowhere/member.yaml"), Purpose::Run).unwrap_err();
    insta::assert_snapshot!(problems[0].to_string(), @r#"/nowhere/member.yaml: Unreadable: the member's configuration cannot be read: No such file or directory (os error 2) (pass its path with --config, or let `regraft up` write a configuration file; the shortest configuration has three lines: `member: {id: 1}`, `cluster: home` and `dataDir: data`)"#);
}

#[test]
fn aliases_that_repeat_megabytes_are_refused_at_their_line_and_ordinary_ones_work() {
    let teams = |aliases: &str| {
        let name = "x".repeat(10_000);
        format!("{GOOD}teams:\n  - {{name: a, role: viewer, groups: [&a {name}, {aliases}]}}\n")
    };
    assert_eq!(read_text(&teams("*a")).unwrap().teams[0].groups.len(), 2);
    let refusal = check(&teams(&"*a, ".repeat(2_000)));
    assert!(refusal.starts_with("member.yaml:5:"), "{refusal}");
    assert!(refusal.contains("aliases"), "{refusal}");
}

#[test]
fn members_and_commands_read_the_setting_that_restricts_all_redirects() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("regraft.yaml");
    let restriction = regraft_source::Access::restricting_all_redirects();
    for (setting, expected) in [("", vec![]), ("redirects: listed\n", vec![restriction.url])] {
        std::fs::write(&path, format!("{GOOD}{setting}")).unwrap();
        for access in [
            read(&path, Purpose::Run).unwrap().sources,
            read_access(&path).unwrap(),
        ] {
            let urls: Vec<String> = access.into_iter().map(|entry| entry.url).collect();
            assert_eq!(urls, expected);
        }
    }
}
