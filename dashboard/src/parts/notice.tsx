// Notices, and the states of a document: loading, failed and empty.

import type { ComponentChildren } from "preact";
import type { Reading } from "../api/document";
import type { ProblemDocument } from "../api/documents";
import type { Tone } from "./badge";
import { Icon } from "./icon";
import { OwnWords, sentence, Words } from "./text";

export function Notice({ tone, children, action }: { tone: Tone; children: ComponentChildren; action?: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`}>
      <Icon name={tone} />
      <div>{children}</div>
      {action}
    </div>
  );
}

export function Failure({ problem }: { problem: ProblemDocument }) {
  return (
    <div role="alert">
      <Notice tone="bad">
        <strong>
          <Words>{sentence(problem.message)}</Words>
        </strong>{" "}
        <OwnWords>{sentence(problem.action ?? "")}</OwnWords>
      </Notice>
    </div>
  );
}

export function Loading() {
  return (
    <p class="empty loading" aria-busy="true">
      Loading…
    </p>
  );
}

export function Empty({ children }: { children: string }) {
  return (
    <p class="empty">
      <OwnWords>{children}</OwnWords>
    </p>
  );
}

export function Loaded<T>({ reading, children }: { reading: Reading<T>; children: (document: T) => ComponentChildren }) {
  const { document, problem } = reading;
  if (!document) {
    return problem ? <Failure problem={problem} /> : <Loading />;
  }
  return (
    <>
      {problem && <Failure problem={problem} />}
      {children(document)}
    </>
  );
}
