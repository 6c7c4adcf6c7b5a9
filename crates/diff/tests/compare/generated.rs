//! Generated values that a cluster keeps.

use crate::bench::{Bench, config_map};
use regraft_diff::keep_generated;
use regraft_model::confidential::{CONFIDENTIAL_ANNOTATION, GENERATED_ANNOTATION};
use serde_json::json;

/// `password` holds a generated value, and `checksum` derives from it. The cluster keeps other values than the seed's.
fn with_kept_values() -> Bench {
    let (mut password, mut checksum) = (config_map("password"), config_map("checksum"));
    password["metadata"]["annotations"] =
        json!({(CONFIDENTIAL_ANNOTATION): "salt", (GENERATED_ANNOTATION): "{}"});
    password["data"]["host"] = json!("db");
    checksum["metadata"]["annotations"] = json!({(CONFIDENTIAL_ANNOTATION): "salt"});
    let mut bench = Bench::new(vec![password, checksum, config_map("plain")]);
    let mut request = bench.compare().request.expect("nothing is live yet");
    for staged in &mut request.stages[0].objects {
        let (seeded, mut kept) = (staged.object.clone(), staged.object.clone());
        if kept.is_confidential() {
            kept.0["data"]["key"] = json!("kept");
        }
        keep_generated(staged, &seeded, &kept);
    }
    bench.apply(request);
    bench
}

fn staged_names(bench: &Bench) -> Vec<String> {
    let stages = bench
        .compare()
        .request
        .into_iter()
        .flat_map(|request| request.stages);
    let staged = stages.flat_map(|stage| stage.objects);
    staged
        .map(|staged| staged.object.name().to_owned())
        .collect()
}

#[test]
fn a_kept_value_is_no_drift_but_the_fields_beside_it_are() {
    let mut bench = with_kept_values();
    assert_eq!(bench.live_mut("password")["data"]["key"], "kept");
    assert_eq!(bench.compare().request, None);
    bench.live_mut("password")["data"]["host"] = json!("edited");
    assert_eq!(bench.compare().out_of_sync[0].1, [".data.host"]);
}

#[test]
fn a_lost_password_is_written_together_with_what_derives_from_it() {
    let mut bench = with_kept_values();
    bench.live_mut("password")["data"]["key"] = json!("");
    assert_eq!(staged_names(&bench), ["checksum", "password"]);
}

#[test]
fn a_write_of_a_derived_object_takes_the_generated_one_with_it() {
    let mut bench = with_kept_values();
    bench.objects[1]["data"]["more"] = json!("new");
    assert_eq!(staged_names(&bench), ["checksum", "password"]);
}
