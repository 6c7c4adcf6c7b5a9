//! Repairs inside a chart that Flux deploys.

use super::scenario::{Scenario, WEB, blob, put};
use crate::chart_version::raised;
use regraft_model::deployer::{Deployer, Folder, Recipe, Side, Tool};
use regraft_model::plan::Plan;
use std::sync::Arc;

const CHART: &str = "apps/storefront/Chart.yaml";

#[test]
fn a_repair_raises_the_version_only_if_flux_needs_that_and_every_member_can_store_it() {
    for (needs_new_version, has_format, is_raised) in [
        (true, true, true),
        (false, true, false),
        (true, false, false),
    ] {
        let mut scenario = Scenario::bad_release();
        let plan = scenario.plan();
        put(&mut scenario.history.tip, CHART, Some("version: 0.2.0\n"));
        let source = Folder {
            paths: vec!["apps/storefront".to_owned()],
            needs_new_version,
            ..Folder::default()
        };
        scenario.application.deployer = Some(Box::new(Deployer {
            tool: Tool::Flux,
            cluster: "eu".into(),
            object: super::scenario::web(),
            side: Side::Source,
            remotes: Default::default(),
            is_preview: false,
            recipe: Some(Arc::new(Recipe {
                source,
                ..Recipe::default()
            })),
        }));
        scenario.incident.details = has_format.then(Default::default);
        let chart_version = scenario.with(|case| raised(case, &plan.edits));
        let stored = serde_json::json!(Plan {
            chart_version,
            ..plan
        });
        let edits = serde_json::from_value::<Plan>(stored)
            .unwrap()
            .commit_edits();
        let paths = Vec::from_iter(edits.iter().map(|edit| edit.path.as_str()));
        if is_raised {
            assert_eq!(paths, [CHART, WEB]);
            assert_eq!(edits[0].after, Some(blob("version: 0.2.1\n")));
        } else {
            assert_eq!(paths, [WEB]);
        }
    }
}
