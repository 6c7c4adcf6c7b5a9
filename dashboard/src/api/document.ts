// A document of the member, kept current while a component shows it.

import { effect } from "@preact/signals";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { get } from "./client";
import type { ProblemDocument } from "./documents";
import { checkSession, session } from "./session";
import { beats, changes } from "./stream";

/** Documents of the last pages: the back button finds its page, and its scroll position, at once. */
const REMEMBERED_MAX = 24;

const remembered = new Map<string, unknown>();
effect(() => {
  if (!session.value) {
    remembered.clear();
  }
});

export interface Reading<T> {
  /** The newest answer. It stays while another query of the same path loads, and while the member is away. */
  document?: T;
  /** Why the newest request failed. */
  problem?: ProblemDocument;
}

/** `changes` suits the replicated state; `beats` suits metrics and objects, which change without an event. */
export function useDocument<T>(url: string, after: "changes" | "beats" = "changes"): Reading<T> {
  const [reading, setReading] = useState<Reading<T>>({ document: remembered.get(url) as T | undefined });
  const keepFocus = useKeptFocus(reading);
  // A layout effect starts the request a frame earlier.
  useLayoutEffect(() => {
    let isShown = true;
    let isCurrent = false;
    let silences = 0;
    const read = coalesced(async () => {
      const answer = await get<T>(url);
      if (!isShown) {
        return;
      }
      keepFocus();
      silences = answer.problem?.reason === "NoAnswer" ? silences + 1 : 0;
      if (!answer.problem) {
        isCurrent = true;
        remember(url, answer.document);
        setReading({ document: answer.document });
      } else if (answer.status === 401) {
        await checkSession();
      } else if (!isCurrent || silences !== 1) {
        // One silence is no news: the next beat repeats the request, or the banner appears.
        // The answer to another query must not pass for this one.
        const keeps = isCurrent && answer.status !== 404;
        setReading((old) => ({ document: keeps ? old.document : undefined, problem: answer.problem }));
      }
    });
    const stop = effect(() => {
      void beats.value;
      void (after === "changes" && changes.value);
      void read();
    });
    return () => {
      isShown = false;
      stop();
    };
  }, [url, after, keepFocus]);
  return reading;
}

/** Runs one call at a time. Calls in between cause one more. */
function coalesced(work: () => Promise<void>): () => Promise<void> {
  let isRunning = false;
  let isWanted = false;
  return async () => {
    isWanted = true;
    if (isRunning) {
      return;
    }
    isRunning = true;
    while (isWanted) {
      isWanted = false;
      await work();
    }
    isRunning = false;
  };
}

/** An element loses the focus when an update moves or removes it. Call the result before an update to keep it on the page. */
function useKeptFocus(shown: unknown): () => void {
  const focused = useRef<Element | null>(null);
  useLayoutEffect(() => {
    const before = focused.current;
    if (before instanceof HTMLElement && before !== document.body && document.activeElement === document.body) {
      (before.isConnected ? before : document.querySelector("h1"))?.focus({ preventScroll: true });
    }
  }, [shown]);
  return useRef(() => {
    focused.current = document.activeElement;
  }).current;
}

function remember(url: string, document: unknown): void {
  remembered.delete(url);
  remembered.set(url, document);
  for (const oldest of [...remembered.keys()].slice(0, -REMEMBERED_MAX)) {
    remembered.delete(oldest);
  }
}
