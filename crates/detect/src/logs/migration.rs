//! The lines that programs print when they apply a migration. At every other start, they print that there is nothing to do.

use regex::Regex;
use std::sync::LazyLock;

const APPLIED: [&str; 10] = [
    // Flyway
    "Migrating schema .+ to version |Successfully applied [1-9][0-9]* migration",
    // Liquibase
    "Running Changeset: |ChangeSet [^ ]+::[^ ]+ ran successfully",
    // Alembic
    "Running upgrade [^>]*->",
    // Django
    r"Applying [a-z0-9_]+\.[0-9]{4}_",
    // Rails
    r"== [0-9]+ [^ ]+: migrating |Migrating to [^ ]+ \([0-9]+\)",
    // goose
    r"OK +(up +)?[0-9]+_[^ ]+\.(sql|go)|goose: successfully migrated database",
    // golang-migrate
    r"(^| )[0-9]+/u [^ ]+ \(",
    // Prisma
    "Applying migration `",
    // Gitea
    r"Migration\[[0-9]+\]: ",
    // Grafana
    "\"Executing migration\"",
];

/// Whether a line says that its program applies a migration.
pub(super) fn applies_migration(line: &str) -> bool {
    static ANY: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(&APPLIED.join("|")).expect("the tests compile it"));
    ANY.is_match(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_migration_that_is_applied_counts() {
        for (applied, nothing_to_do) in [
            (
                r#"Migrating schema "public" to version "2 - add orders""#,
                "Successfully validated 2 migrations (execution time 00:00.012s)",
            ),
            (
                "Running Changeset: db/changelog.xml::2::ann",
                "Database is up to date, no changesets to execute",
            ),
            (
                "INFO  [alembic.runtime.migration] Running upgrade 1f3a -> 9c2e, add orders",
                "INFO  [alembic.runtime.migration] Will assume transactional DDL.",
            ),
            (
                "  Applying shop.0002_order_state... OK",
                "  No migrations to apply.",
            ),
            (
                "== 20260131120000 AddOrders: migrating ======",
                "Migrations are pending. To resolve this issue, run:",
            ),
            (
                "2026/01/31 12:00:00 OK   00002_add_orders.sql (4.1ms)",
                "2026/01/31 12:00:00 goose: no migrations to run. current version: 2",
            ),
            ("2/u add_orders (12.3ms)", "no change"),
            (
                "Applying migration `20260131120000_add_orders`",
                "No pending migrations to apply.",
            ),
            (
                "migrations.go:691:Migrate() [I] Migration[280]: Rename a column",
                "db.go:29:InitDBEngine() [I] ORM engine initialization attempt #1/10...",
            ),
            (
                r#"logger=migrator level=info msg="Executing migration" id="add a column""#,
                r#"logger=migrator level=info msg="migrations completed" performed=0 skipped=547"#,
            ),
        ] {
            assert!(applies_migration(applied), "{applied}");
            assert!(!applies_migration(nothing_to_do), "{nothing_to_do}");
        }
    }
}
