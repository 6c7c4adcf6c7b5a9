// Coloured diffs. The signs stay in the text, so nobody needs the colours.

import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { named } from "../api/printable";

/** Characters that hide or reorder text: a reviewer must see them. */
const INVISIBLE = /(?![\t\n])[\p{Cc}\p{Cf}\u2028\u2029]/gu;
const FILE = /^diff --git a\/(.+) b\/\1$/;
const HUNK = /^@@ -\d+(?:,(\d+))? \+\d+(?:,(\d+))? @@/;

type Kind = "file" | "hunk" | "added" | "removed" | "same";

/** A unified diff. */
export function Diff({ text, label }: { text: string; label: string }) {
  const lines = useMemo(() => draw(classify(text.replace(/\r?\n$/, "").split(/\r?\n/))), [text]);
  return <Lines label={label}>{lines}</Lines>;
}

/** The difference of built objects: an object, its fields, and their values before and after. */
export function Rendered({ lines }: { lines: string[] }) {
  const kindOf = (line: string): Kind => (/^\S/.test(line) ? "file" : signOf(line.trimStart()));
  return <Lines label="Rendered difference">{draw(lines.map((line) => [kindOf(line), line]))}</Lines>;
}

function Lines({ label, children }: { label: string; children: ComponentChildren }) {
  return (
    <figure class="diff" aria-label={label}>
      <pre>{children}</pre>
    </figure>
  );
}

/** Counts the lines of each hunk, because a removed `-- x` looks like the head of a file. Git's head shrinks to the path. */
function classify(lines: string[]): [Kind, string][] {
  let [before, after] = [0, 0];
  let isNamed = false;
  return lines.flatMap((line): [Kind, string][] => {
    const hunk = HUNK.exec(line);
    if (hunk) {
      [before, after] = [Number(hunk[1] ?? 1), Number(hunk[2] ?? 1)];
      isNamed = false;
      return [["hunk", line]];
    }
    if (before <= 0 && after <= 0) {
      const path = FILE.exec(line)?.[1];
      isNamed ||= Boolean(path);
      if (isNamed && /^(index|---|\+\+\+) /.test(line)) {
        return [];
      }
      if (/^(diff|---|\+\+\+) /.test(line)) {
        return [["file", path ?? line]];
      }
    }
    const kind = signOf(line);
    if (!line.startsWith("\\")) {
      before -= kind === "added" ? 0 : 1;
      after -= kind === "removed" ? 0 : 1;
    }
    return [[kind, line]];
  });
}

function signOf(line: string): Kind {
  if (line.startsWith("+")) {
    return "added";
  }
  return line.startsWith("-") ? "removed" : "same";
}

function draw(lines: [Kind, string][]) {
  return lines.map(([kind, line]) => <span class={kind}>{`${line.replace(INVISIBLE, named)}\n`}</span>);
}
