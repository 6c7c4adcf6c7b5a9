// Prints src/api/documents.ts: `node types.mjs PROGRAM`. The program prints a JSON Schema; each definition becomes a type.

import { execFileSync } from "node:child_process";
import { compile } from "json-schema-to-typescript";

// The generator would copy a type for each description that a field gives it. The Rust types have the docs.
const withoutDocs = (key, value) => (key === "description" && typeof value === "string" ? undefined : value);
const unwrapped = (value) => (value?.allOf?.length === 1 ? value.allOf[0] : value);
const { definitions } = JSON.parse(execFileSync(process.argv[2]), (key, value) => unwrapped(withoutDocs(key, value)));

const anyOf = Object.keys(definitions).map((name) => ({ $ref: `#/definitions/${name}` }));
const types = await compile({ anyOf, definitions }, "AnyDocument", {
  bannerComment: "// `cargo xtask codegen` generates this file from the Rust types in crates/web/examples/documents.rs.",
  additionalProperties: false,
  style: { printWidth: 130, bracketSpacing: true },
});
process.stdout.write(types);
