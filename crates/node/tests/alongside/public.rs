//! Other people's charts: each gets one more replica, a bad tag and a bad setting.
//!
//! The folder `REGRAFT_CHARTS` holds their archives, and `cases.json` with a list of these fields:
//!
//! | Field | Meaning |
//! |---|---|
//! | `name`, `version`, `archive` | the chart, and its file |
//! | `workload`, `replicas` | `KIND/NAME`, and its replicas if they are not 1 |
//! | `values`, `badTag`, `badSetting` | its values, and the additions with which simulated pods crash |

use std::path::PathBuf;
use std::sync::LazyLock;

use regraft_testbed::fleet::{list, newest_incident};
use serde_json::Value;

use crate::answers::is_proved;
use crate::published::release_of;
use crate::team::Team;
use crate::world::Play;

static CASES: LazyLock<Option<(PathBuf, Vec<Value>)>> = LazyLock::new(|| {
    let dir = PathBuf::from(std::env::var_os("REGRAFT_CHARTS")?);
    let cases = std::fs::read(dir.join("cases.json")).unwrap();
    Some((dir, serde_json::from_slice(&cases).unwrap()))
});

pub(crate) fn plays() -> Option<Vec<Play>> {
    let names = CASES
        .as_ref()?
        .1
        .iter()
        .filter_map(|case| case["name"].as_str());
    Some(names.map(|name| -> Play { (name, play) }).collect())
}

/// The workload of a play, and the replicas that it is to get.
pub(crate) fn scaled(name: &str) -> Option<(String, u64)> {
    let case = case(name)?;
    let (_, workload) = case["workload"].as_str()?.split_once('/')?;
    Some((
        workload.to_owned(),
        case["replicas"].as_u64().unwrap_or(1) + 1,
    ))
}

/// Whether a write deletes the first pod of a case's StatefulSet, as `deletePod` allows.
pub(crate) fn unblocks(write: &str) -> bool {
    let pod = write
        .strip_prefix("delete pods ")
        .and_then(|pod| pod.strip_suffix("-0")?.split_once('/'));
    pod.is_some_and(|(name, set)| {
        case(name).is_some_and(|case| case["workload"] == format!("StatefulSet/{set}"))
    })
}

fn case(name: &str) -> Option<&'static Value> {
    CASES.as_ref()?.1.iter().find(|case| case["name"] == name)
}

fn play(team: &Team<'_>) {
    let (case, charts) = (case(team.name).unwrap(), &team.world.charts);
    let [version, archive] = ["version", "archive"].map(|field| case[field].as_str().unwrap());
    charts.publish_archive(
        team.name,
        version,
        std::fs::read(CASES.as_ref().unwrap().0.join(archive)).unwrap(),
    );
    let mut child = release_of(team, &charts.http_url(), version, &case["values"]);
    if !team.is_flux() {
        // Large CRDs need it.
        child["spec"]["syncPolicy"]["syncOptions"] = ["ServerSideApply=true"].into();
    }
    let (file, mut previous, mut missed) = (team.install_child(child), Value::Null, Vec::new());
    let set = case["workload"]
        .as_str()
        .and_then(|workload| workload.strip_prefix("StatefulSet/"));
    for fault in ["replicas", "badTag", "badSetting"] {
        team.expect_head_verified();
        if case[fault].is_object() {
            change_values(team, file, &case[fault]);
        } else if set.is_some() {
            eprintln!(
                "chart {} {fault}: missed, because regraft scales no StatefulSet",
                team.name
            );
            continue;
        }
        let mut delivery = "pushed";
        previous = team.wait("the end of a new incident", || {
            if set.is_some() {
                replace_outdated_pods(team);
            }
            let all = team.world.list("incidents")?;
            let new = newest_incident(&all, team.name)
                .filter(|new| new["id"] != previous["id"])
                .ok_or("there is none")?;
            if new["phase"] == "Proposed"
                && std::mem::replace(&mut delivery, "proposed") == "pushed"
            {
                let [id, hash] =
                    [&new["id"], &new["plan"]["diffHash"]].map(|text| text.as_str().unwrap());
                team.world
                    .regraft
                    .as_ref()
                    .unwrap()
                    .regraft(&["approve", id, "--diff", hash])
                    .unwrap();
            }
            (new["phase"] == "Ended")
                .then(|| new.clone())
                .ok_or(new["waitsFor"].to_string())
        });
        let is_right = is_proved(&previous) && previous["outcome"]["kind"] == "Verified";
        eprintln!(
            "chart {} {fault}: {}",
            team.name,
            if is_right { delivery } else { "missed" }
        );
        missed.extend((!is_right).then_some(fault));
    }
    assert_eq!(missed, [""; 0]);
}

fn change_values(team: &Team<'_>, file: &str, additions: &Value) {
    team.repository.person.pull().unwrap();
    let mut child: Value = serde_saphyr::from_str(&team.read(file)).unwrap();
    let values = if team.is_flux() {
        "/spec/values"
    } else {
        "/spec/source/helm/valuesObject"
    };
    merge(child.pointer_mut(values).unwrap(), additions);
    team.write_yaml(file, &child);
    team.repository.publish("Change the values").unwrap();
}

/// A person deletes the pods that a StatefulSet does not replace: broken ones, and all with `OnDelete`.
fn replace_outdated_pods(team: &Team<'_>) {
    let (api, path) = (
        team.world.site.plane.api(),
        format!("/api/v1/namespaces/{}/pods", team.name),
    );
    let pods = api.get(&path).unwrap();
    let sets = api
        .get(&format!(
            "/apis/apps/v1/namespaces/{}/statefulsets",
            team.name
        ))
        .unwrap();
    for pod in list(&pods["items"]) {
        let metadata = &pod["metadata"];
        let is_left = list(&sets["items"]).any(|set| {
            set["metadata"]["uid"] == metadata["ownerReferences"][0]["uid"]
                && set["status"]["updateRevision"] != metadata["labels"]["controller-revision-hash"]
                && (set["spec"]["updateStrategy"]["type"] == "OnDelete"
                    || pod["status"].to_string().contains("CrashLoop"))
        });
        if is_left {
            // Its controller may have been quicker.
            let _ = api.delete(&format!("{path}/{}", metadata["name"].as_str().unwrap()));
        }
    }
}

fn merge(values: &mut Value, later: &Value) {
    match later.as_object().filter(|_| values.is_object()) {
        Some(fields) => fields
            .iter()
            .for_each(|(name, value)| merge(&mut values[name], value)),
        None => values.clone_from(later),
    }
}
