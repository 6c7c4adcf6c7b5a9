use super::line::{Line, Severity};
use super::*;
use crate::Census;
use serde_json::json;

const NOON: Timestamp = Timestamp(1_769_860_800_000);

fn tail(lines: &[(i64, &str)]) -> Tail {
    let stamped = |(second, line): &(i64, &str)| {
        format!(
            "{} {line}\n",
            Timestamp(NOON.0 + second * 1000).to_rfc3339()
        )
    };
    Tail::parse(&String::from_iter(lines.iter().map(stamped))).unwrap()
}

/// The templates of the errors in a text.
fn templates(text: &str) -> Vec<String> {
    let errors = tail(&Vec::from_iter(text.lines().map(|line| (0, line)))).errors;
    errors
        .iter()
        .map(|line| template(&line.message, |_| None))
        .collect()
}

#[test]
fn a_level_or_else_the_words_tell_how_bad_a_line_is() {
    use Severity::{Error, Info, Warning};
    for (line, severity) in [
        ("2026/01/31 12:00:00 error handling GET /pay: EOF", Error),
        ("redis: NOAUTH Authentication required", Error),
        ("payment answered 503", Error),
        ("payment answered 400", Warning),
        ("E0131 12:00:00.000000       1 sync.go:12] no lease", Error),
        (
            "I0131 12:00:00.000000       1 sync.go:12] failed, as expected",
            Warning,
        ),
        (
            "2026-01-31 12:00:00.123  WARN 1 --- [main] c.e.Pool : cannot connect",
            Warning,
        ),
        ("2026/01/31 12:00:00 [error] 7#7: *1 upstream closed", Error),
        ("ERROR:root:out of stock", Error),
        ("ts=1 level=error msg=\"out of stock\"", Error),
        ("ts=1 level=info msg=served user=failed", Info),
        (r#"{"level":50,"msg":"out of stock"}"#, Error),
        (
            r#"{"severity":"INFO","message":"served","error":null}"#,
            Info,
        ),
        ("10.0.0.1 - - \"GET /error HTTP/1.1\" 200 500", Info),
        ("10.0.0.1 - - \"GET /cart HTTP/1.1\" 502 12", Error),
        (
            "batch done: 500 rows, 0 failed, error=nil, on_error=skip",
            Info,
        ),
    ] {
        assert_eq!(Line::parse(line).severity, severity, "{line}");
    }
}

#[test]
fn a_template_has_no_numbers_paths_secrets_or_formats() {
    let text = r#"2026/01/31 12:00:00 job 4f2a failed after 1.5s: Get "http://pay:80/users/ada?x=1": status 503
ts=2026-01-31T12:00:00Z level=error msg="job \"a\" failed" err="dial tcp 10.0.0.1:80: i/o timeout" user=ada
{"level":"error","msg":"job 7 failed","err":{"message":"no route","stack":"at x"},"host":"pay","user":"ada"}
login failed: password=swordfish
cannot reach redis://app:sword?fish@store:6379/0?sig=swordfish
cannot reach redis://app:fish/sword@store
cannot reach redis://app:sword?fish@store"#;
    let all = templates(text);
    assert_eq!(
        all[..3],
        [
            r#"job # failed after #: Get "http://pay:#/…": status 503"#,
            r#"job "a" failed: dial tcp #:#: i/o timeout"#,
            "job # failed: no route host=pay",
        ]
    );
    assert_eq!(all.len(), 7);
    assert!(!all.concat().contains("fish"), "{all:?}");
}

#[test]
fn a_stack_trace_leaves_its_headlines() {
    let go = "panic: no map\n\ngoroutine 1 [running]:\npanic({0x1, 0x2})\n\t/src/error.go:12 +0x2c\nmain.main()";
    assert_eq!(templates(go), ["panic: no map"]);
    let python = "Traceback (most recent call last):\n  File \"a.py\", line 1\n    raise error\nKeyError: 'sku'";
    assert_eq!(templates(python), ["KeyError: 'sku'"]);
    let java = "java.lang.IllegalStateException: x\n\tat a.Error.b(E.java:1)\nCaused by: java.io.IOException: y\n\t... 3 more";
    assert_eq!(
        templates(java),
        [
            "java.lang.IllegalStateException: x",
            "Caused by: java.io.IOException: y"
        ]
    );
    let dotnet = "fail: Cart.Store[13]\n      redis is away\n      at Cart.Store.Get()";
    assert_eq!(templates(dotnet), ["fail: Cart.Store[#] redis is away"]);
}

#[test]
fn last_words_are_the_last_lines_and_the_headlines_of_the_last_moments() {
    let lines = [
        (0, "error: long ago"),
        (50, "panic: now"),
        (50, "a"),
        (50, "goroutine 1 [running]:"),
        (50, "b"),
        (50, "c"),
        (50, "d"),
    ];
    let words = tail(&lines).last_words;
    assert_eq!(Vec::from_iter(words.lines()), ["d", "c", "b", "panic: now"]);
    assert!(words.has_panicked);
}

#[test]
fn an_error_of_the_kubelet_is_no_log() {
    assert!(Tail::parse("unable to retrieve container logs for containerd://1f").is_none());
    assert!(Tail::parse("").is_some());
}

#[test]
fn only_known_services_in_new_errors_are_failing_calls() {
    let service = |namespace: &str, name: &str, address: &str| {
        Object(
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": namespace},
            "spec": {"selector": {"app": name}, "clusterIP": address}}),
        )
    };
    let web = Object(
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"}}),
    );
    let view = WorkloadView {
        workload: &web,
        replica_sets: vec![],
        pods: vec![],
        events: vec![],
    };
    let (since, now) = (NOON.plus(Seconds(15)), NOON.plus(Seconds(30)));
    let old = "dial tcp 10.96.0.1:80: connection refused";
    for (line, expected) in [
        ("Payment answered 400", vec!["shop/payment"]),
        ("redis: NOAUTH Authentication required", vec!["data/redis"]),
        (
            "Get \"http://ledger.bank.svc:80/payment\": status 500",
            vec!["bank/ledger"],
        ),
        (
            "dial tcp 10.96.0.3:80: connection refused",
            vec!["bank/ledger"],
        ),
        ("dial tcp stranger:80: connection refused", vec![]),
        ("payment is well", vec![]),
        (old, vec![]),
    ] {
        let mut census = Census::default();
        for (namespace, name, address) in [
            ("shop", "traces", "10.96.0.1"),
            ("shop", "payment", "10.96.0.2"),
            ("bank", "ledger", "10.96.0.3"),
        ] {
            census.replace(None, Some(&service(namespace, name, address)));
        }
        let read = LogRead {
            pod: "a".to_owned(),
            uid: "a".to_owned(),
            container: "main".to_owned(),
            part: LogPart::Newest,
            began_at: None,
            ended_by: None,
        };
        let lines = [
            (0, old),
            (20, old),
            (20, line),
            (21, line),
            (22, "traces failed once"),
        ];
        census.logs.set_comparison(&web.key(), None);
        // The second tail repeats the first.
        for _ in 0..2 {
            census.record_log(&web.key(), None, (&read, tail(&lines)), now);
        }
        let calls = ["data/redis".to_owned()].into();
        let failing =
            |now| Vec::from_iter(failing_callees(&view, &census, &calls, Some(since), now));
        assert_eq!(failing(now), expected, "{line}");
        assert_eq!(failing(now.plus(FRESH_FOR)), [""; 0]);
        census.logs.sweep(now.plus(KEEP_FOR).plus(Seconds(1)));
        assert_eq!(census.logs.workloads(), 0);
    }
}

#[test]
fn an_unreachable_host_outside_the_cluster_is_named_only_if_the_manifests_name_it() {
    let web = Object(
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"settings": "[pay]\npay.example.com:443\n192.0.2.9 web.py"}}),
    );
    let view = WorkloadView {
        workload: &web,
        replica_sets: vec![],
        pods: vec![],
        events: vec![],
    };
    let read = LogRead {
        pod: "a".to_owned(),
        uid: "a".to_owned(),
        container: "main".to_owned(),
        part: LogPart::Newest,
        began_at: None,
        ended_by: None,
    };
    let hidden = crate::clues::checksum_name("t0ken.example.com");
    for (line, expected) in [
        (
            "dial tcp pay.example.com:443: connection refused",
            Some("pay.example.com"),
        ),
        (
            "Get \"https://pay.example.com/v1\": dial tcp 203.0.113.7:443: i/o timeout",
            Some("pay.example.com"),
        ),
        (
            "dial tcp: lookup PAY.example.com on 10.96.0.10:53: no such host",
            Some("pay.example.com"),
        ),
        (
            "HTTPSConnectionPool(host='pay.example.com', port=443): Read timed out.",
            Some("pay.example.com"),
        ),
        ("connect ETIMEDOUT 192.0.2.9:5432", Some("192.0.2.9")),
        (
            "the call to t0ken.example.com:443 timed out",
            Some(hidden.as_str()),
        ),
        ("dial tcp 10.244.0.7:8080: connection refused", None),
        ("dial tcp ledger.bank.svc:80: connection refused", None),
        ("lookup pay.example.com on 10.96.0.10:53: i/o timeout", None),
        ("web.py:12 timed out", None),
        ("error: https://pay.example.com has no such card", None),
    ] {
        let mut census = Census::default();
        census.logs.set_comparison(&web.key(), None);
        let now = NOON.plus(Seconds(30));
        census.record_log(
            &web.key(),
            None,
            (&read, tail(&[(20, line), (21, line)])),
            now,
        );
        let hosts = failing_hosts(&view, &census, &[&web], NOON, now);
        let expected = expected.map(|name| (name.to_owned(), NOON.plus(Seconds(20))));
        assert_eq!(
            hosts,
            expected.into_iter().collect::<BTreeMap<_, _>>(),
            "{line}"
        );
    }
}

proptest::proptest! {
    #[test]
    fn any_text_is_a_log(text in "(2026-01-31T12:00:00Z )?\\PC{0,60}") {
        for line in Tail::parse(&text).into_iter().flat_map(|tail| tail.errors) {
            template(&line.message, |_| None);
        }
    }
}

#[test]
fn a_shipper_that_lags_is_no_stalled_worker() {
    let jobs = tail(&Vec::from_iter(
        (0..103).map(|second| (second, "[INFO] Task 7 succeeded")),
    ));
    let has_stopped = |later: Tail| {
        let mut usual = usual::UsualLines::default();
        usual.record(&jobs, NOON.plus(Seconds(103)));
        usual.record(&later, NOON.plus(Seconds(200)));
        usual.activity(NOON, || false) != Some(usual::Activity::Usual)
    };
    assert!(has_stopped(jobs.clone()));
    assert!(!has_stopped(jobs.clone().lagging()));
}

#[test]
fn usual_lines_have_stopped_unless_they_are_reworded_or_hidden() {
    let has_stopped = |start: &str, each_job: &[&str]| {
        let is_quiet = || start.contains("log level");
        let mut usual = usual::UsualLines::default();
        let before = Vec::from_iter((0..103).map(|second| (second, "[INFO] Task 7 succeeded")));
        usual.record(&tail(&before), NOON.plus(Seconds(103)));
        let jobs = (110..200).flat_map(|second| each_job.iter().map(move |line| (second, *line)));
        usual.record(
            &tail(&Vec::from_iter([(105, start)].into_iter().chain(jobs))),
            NOON.plus(Seconds(200)),
        );
        usual.activity(NOON.plus(Seconds(100)), is_quiet).unwrap() != Activity::Usual
    };
    assert!(has_stopped("[INFO] ready", &[]));
    assert!(has_stopped("worker started", &[]));
    assert!(has_stopped(
        "[INFO] ready",
        &["[ERROR] cannot decode", "body: b'x'"]
    ));
    assert!(!has_stopped("[INFO] ready", &["[INFO] Task 8 succeeded"]));
    assert!(!has_stopped("[INFO] ready", &["[INFO] Finished job 8"]));
    assert!(!has_stopped("[WARN] the log level is warning", &[]));
}
