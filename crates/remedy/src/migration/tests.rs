//! Which releases show a migration.

use super::*;
use serde_json::json;
use std::collections::BTreeMap;

fn web(pod: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"template": {"spec": pod}}})
}

/// The container `main` gets these fields.
fn web_with(fields: &Value) -> Value {
    let mut container = json!({"name": "main", "image": "shop/web:TAG"});
    for (field, value) in fields.as_object().unwrap() {
        container[field.as_str()] = value.clone();
    }
    web(&json!({"containers": [container]}))
}

fn hook(name: &str, event: &str, image: &str) -> Value {
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "annotations": {"helm.sh/hook": event}},
        "spec": {"template": {"spec": {"containers": [{"name": "main", "image": image}]}}}})
}

/// The migrations between two revisions, in which `TAG` is 1 and then 2.
fn between(old: &[Value], new: &[Value]) -> Vec<Migration> {
    let tagged = |objects: &[Value], tag: &str| -> Vec<Object> {
        let texts = objects.iter().map(|object| object.to_string());
        texts
            .map(|text| Object(serde_json::from_str(&text.replace("TAG", tag)).unwrap()))
            .collect()
    };
    let (old, new) = (tagged(old, "1"), tagged(new, "2"));
    let mut changes: Changes = BTreeMap::new();
    for object in &new {
        let restored = old.iter().find(|old| old.key() == object.key());
        changes.insert(object.key(), (Some(object.clone()), restored.cloned()));
    }
    let (release, earlier): (Vec<_>, Vec<_>) = (new.iter().collect(), old.iter().collect());
    migrations(&Application::default(), &changes, &release, &earlier)
}

#[track_caller]
fn check(objects: &[Value], expected: bool) {
    let found = between(objects, objects);
    assert_eq!(!found.is_empty(), expected, "{objects:?}: {found:?}");
}

#[test]
fn commands_that_migrate_are_signs_and_other_uses_of_a_database_are_not() {
    for (command, expected) in [
        ("python manage.py migrate --no-input && gunicorn app", true),
        ("bundle exec rails db:prepare", true),
        ("airflow db upgrade", true),
        ("keystone-manage db_sync", true),
        ("npx prisma db push", true),
        ("alembic upgrade head", true),
        ("temporal-sql-tool update-schema -d /schema", true),
        ("sentry --config=sentry.py upgrade --noinput", true),
        ("goose -dir sql postgres $URL up", true),
        ("server --auto-migrate", true),
        ("server --auto-migrate=false", false),
        ("server --no-migrate", false),
        ("SKIP_MIGRATIONS=1 server", false),
        ("echo a job runs the migrations; server", false),
        ("# migrate\nserver", false),
        ("until pg_isready -h db; do sleep 1; done", false),
        ("apt-get update && apt-get upgrade", false),
        ("npx prisma generate", false),
        ("/immigration-forms", false),
    ] {
        let fields = json!({"command": ["sh", "-c"], "args": [command]});
        check(&[web_with(&fields)], expected);
    }
}

#[test]
fn a_switch_is_a_sign_only_while_it_is_on() {
    for (key, value, expected) in [
        ("RUN_MIGRATIONS", "1", true),
        ("RUN_MIGRATIONS", "false", false),
        ("DISABLE_MIGRATIONS", "false", true),
        ("DB_SKIP_MIGRATIONS", "true", false),
        ("SPRING_FLYWAY_ENABLED", "true", true),
        ("SPRING_JPA_HIBERNATE_DDL_AUTO", "update", true),
        ("SPRING_JPA_HIBERNATE_DDL_AUTO", "validate", false),
        ("JAVA_OPTS", "-Xmx1g -Dspring.liquibase.enabled=true", true),
        ("MIGRATION_BANNER", "We are moving", false),
        ("DATABASE_URL", "postgres://db/shop", false),
    ] {
        let variable = json!({"env": [{"name": key, "value": value}]});
        check(&[web_with(&variable)], expected);
    }
}

#[test]
fn settings_and_scripts_count_for_the_container_that_uses_them() {
    let settings = |data: Value| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web"}, "data": data});
    let reader = web_with(&json!({"envFrom": [{"configMapRef": {"name": "web"}}]}));
    let switch = settings(json!({"AUTO_MIGRATE": "true"}));
    check(&[reader, switch.clone()], true);
    check(&[web_with(&json!({})), switch], false);

    let scripts = settings(json!({"init.sh": "superset db upgrade", "run.sh": "gunicorn"}));
    for (script, expected) in [("/bin/init.sh", true), ("/bin/run.sh", false)] {
        let pod = json!({"volumes": [{"name": "bin", "configMap": {"name": "web"}}], "containers": [
            {"name": "main", "image": "web:TAG", "command": [script], "volumeMounts": [{"name": "bin"}]}]});
        check(&[web(&pod), scripts.clone()], expected);
    }
}

#[test]
fn a_hook_is_a_sign_if_an_upgrade_runs_it_with_something_new() {
    for (name, event, image, expected) in [
        ("db-migrate", "pre-upgrade", "shop/web:TAG", true),
        ("setup", "post-upgrade", "flyway/flyway:TAG", true),
        ("db-migrate", "pre-upgrade", "tools:latest", true),
        ("db-migrate", "pre-upgrade", "tools:7", false),
        ("db-migrate", "pre-install", "shop/web:TAG", false),
        ("announce", "pre-upgrade", "shop/web:TAG", false),
    ] {
        check(&[web_with(&json!({})), hook(name, event, image)], expected);
    }
}

#[test]
fn a_revert_that_leaves_the_version_of_the_program_crosses_no_migration() {
    let pod = |image: &str, proxy: &str, mode: &str| {
        [web(&json!({
            "initContainers": [{"name": "migration", "image": image}],
            "containers": [
                {"name": "main", "image": image, "args": [mode]},
                {"name": "proxy", "image": proxy},
            ],
        }))]
    };
    let old = pod("shop/web:1", "envoy:1", "a");
    for (new, expected) in [
        (pod("shop/web:2", "envoy:1", "a"), 1),
        (pod("shop/web:1", "envoy:1", "b"), 0),
        (pod("shop/web:1", "envoy:2", "a"), 0),
        (pod("mirror.example/shop/web:1", "envoy:1", "a"), 0),
    ] {
        assert_eq!(between(&old, &new).len(), expected, "{new:?}");
    }
}
