//! Picks the Cluster object that the context stands for.

use super::person::Person;
use super::usage;
use regraft_model::config::Fleet;
use regraft_model::id::ClusterName;
use regraft_process::failure::Failure;

pub(super) fn find(
    fleet: &Fleet,
    given: Option<&str>,
    context: &str,
    person: &Person,
) -> Result<ClusterName, Failure> {
    let names: Vec<&str> = fleet.clusters.keys().map(ClusterName::as_str).collect();
    let list = names.join(", ");
    let action = format!("give --cluster with one of: {list}");
    let name = match (given, names.as_slice()) {
        (Some(name), _) => name.to_owned(),
        (None, [only]) => (*only).to_owned(),
        (None, _) if names.contains(&context) => context.to_owned(),
        (None, _) => {
            let message =
                format!("no Cluster in `.regraft/` has the same name as the context `{context}`");
            let question = format!("Cluster to use for the context `{context}` ({list})");
            person.ask(&question, usage("NoCluster", message, &action))?
        }
    };
    if !names.contains(&name.as_str()) {
        let message = format!("`.regraft/` has no Cluster `{name}`");
        return Err(usage("UnknownCluster", message, action));
    }
    Ok(name.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::config::ClusterSpec;

    fn found(clusters: &[&str], given: Option<&str>, context: &str) -> String {
        let mut fleet = Fleet::default();
        for name in clusters {
            let name = ClusterName::from(*name);
            fleet.clusters.insert(name, ClusterSpec::default());
        }
        match find(&fleet, given, context, &Person::ABSENT) {
            Ok(name) => name.0,
            Err(failure) => failure.to_string(),
        }
    }

    #[test]
    fn the_flag_the_only_cluster_or_the_name_of_the_context_decides() {
        assert_eq!(found(&["eu", "us"], Some("us"), "eu"), "us");
        assert_eq!(found(&["eu"], None, "kind"), "eu");
        assert_eq!(found(&["eu", "us"], None, "us"), "us");
    }

    #[test]
    fn a_cluster_is_never_guessed() {
        let told = [
            found(&["eu", "us"], None, "eu-test"),
            found(&["eu"], Some("us"), "eu"),
        ];
        insta::assert_snapshot!(told.concat(), @r"
        error: NoCluster: no Cluster in `.regraft/` has the same name as the context `eu-test`
          next: give --cluster with one of: eu, us
        error: UnknownCluster: `.regraft/` has no Cluster `us`
          next: give --cluster with one of: eu
        ");
    }
}
