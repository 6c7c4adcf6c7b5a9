//! The page of configuration fields, from the tables of the parsers.

use regraft_config::reference::PARTS;
use regraft_render::reference::{Field, KINDS};
use std::fmt::Write as _;

const HEAD: &str = "\
# Configuration reference

Every field of `regraft.yaml` and of the objects in `.regraft/`. `cargo xtask codegen` makes this page from the tables that the
parsers use. A field without a default is required. Durations are written as `90s`, `2m` or `1h30m`.
";

pub(super) fn page() -> String {
    let mut page = HEAD.to_owned();
    page +=
        "\n## `regraft.yaml`\n\nThe configuration of one member. Paths are relative to the file.\n";
    for part in PARTS {
        if !part.place.is_empty() {
            let _ = write!(page, "\n### `{}`\n", part.place);
        }
        section(&mut page, part.does, part.fields);
    }
    page += "\n## `.regraft/`\n\nObjects with `apiVersion: regraft.dev/v1alpha1`, in YAML files at the root of the repository. The fields \
             are those of `spec`.\n";
    for kind in KINDS {
        let _ = write!(page, "\n### {}\n", kind.name);
        section(&mut page, kind.does, kind.fields);
    }
    page
}

fn section(page: &mut String, does: &str, fields: &[Field]) {
    let _ = write!(
        page,
        "\n{does}\n\n| Field | Takes | Default | Example | What it does |\n|---|---|---|---|---|\n"
    );
    for field in fields {
        let default = match field.default {
            "" => "required".to_owned(),
            default => format!("`{default}`"),
        };
        let _ = writeln!(
            page,
            "| `{}` | {} | {default} | `{}` | {} |",
            field.name, field.takes, field.example, field.does
        );
    }
}
