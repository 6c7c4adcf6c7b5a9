// The member's stream of events. Browsers allow six connections to a host, so all tabs share one stream.
//
// Visible tabs compete for a Web Lock. The holder reads the stream, and passes each event on to the others. A hidden tab
// gives the lock up, because the browser may freeze it. Without Web Locks (plain HTTP), each visible tab has its own stream.

import { batch, signal } from "@preact/signals";
import type { Beat, IncidentRow } from "./documents";
import { parse } from "./printable";
import { checkSession } from "./session";

/** The member beats every five seconds. */
const SILENCE_MS_MAX = 12_000;
/** The pauses before the next attempts; the last one repeats. */
const RECONNECT_MS = [250, 1_000, 1_000, 2_000, 2_000, 5_000];
const NAME = "regraft-stream";

type Message =
  | { kind: "beat"; beat: Beat; skewMs: number }
  | { kind: "changed"; opened: IncidentRow[] }
  | { kind: "lost" }
  | { kind: "ended" }
  | { kind: "hello" };

export const connection = signal<"connecting" | "live" | "lost">("connecting");
export const lastBeat = signal<Beat | null>(null);
/** The member's clock minus the browser's. */
export const skewMs = signal(0);
/** Counters: pages read their documents again when one rises. */
export const beats = signal(0);
export const changes = signal(0);
export const opened = signal<IncidentRow[]>([]);

/** Follows the stream while the tab is visible. Gives the function that stops it. */
export function follow(): () => void {
  let visit: AbortController | undefined;
  const update = () => {
    visit?.abort();
    if (!document.hidden) {
      visit = new AbortController();
      join(visit.signal);
    }
  };
  const resume = () => {
    update();
    beats.value += document.hidden ? 0 : 1;
  };
  update();
  document.addEventListener("visibilitychange", resume);
  return () => {
    document.removeEventListener("visibilitychange", resume);
    visit?.abort();
    connection.value = "connecting";
  };
}

function join(left: AbortSignal): void {
  if (!("locks" in navigator && "BroadcastChannel" in window)) {
    read(left, receive);
    return;
  }
  const tabs = new BroadcastChannel(NAME);
  let standing: Message | undefined;
  tabs.onmessage = ({ data }: MessageEvent<Message>) => {
    if (data.kind !== "hello") {
      receive(data);
    } else if (standing) {
      tabs.postMessage(standing);
    }
  };
  tabs.postMessage({ kind: "hello" });
  left.addEventListener("abort", () => tabs.close());
  const share = (message: Message) => {
    standing = message.kind === "beat" || message.kind === "lost" ? message : standing;
    tabs.postMessage(message);
    receive(message);
  };
  const hold = () =>
    new Promise((release) => {
      left.addEventListener("abort", release);
      left.aborted ? release(null) : read(left, share);
    });
  // A browser that blocks storage refuses the lock.
  navigator.locks.request(NAME, { signal: left }, hold).catch(() => left.aborted || read(left, receive));
}

/** Keeps one connection open. EventSource gives up after a refusal and never notices silence, so this reconnects itself. */
function read(left: AbortSignal, tell: (message: Message) => void): void {
  let source: EventSource;
  let timer: number;
  let failures = 0;
  const after = (ms: number | undefined, step: () => void) => {
    clearTimeout(timer);
    timer = setTimeout(step, ms);
  };
  const fail = () => {
    source.close();
    // Proxies cut idle streams: one failure deserves no banner.
    if (failures > 0) {
      tell({ kind: "lost" });
    }
    tell({ kind: "ended" });
    after(RECONNECT_MS[Math.min(failures++, RECONNECT_MS.length - 1)], connect);
  };
  const giveUp = () => {
    failures += 1;
    fail();
  };
  const connect = () => {
    source = new EventSource("/api/stream");
    source.onerror = fail;
    source.addEventListener("end", fail);
    source.addEventListener("changed", (event) => tell({ kind: "changed", opened: parse(event.data).opened ?? [] }));
    source.addEventListener("beat", (event) => {
      const beat: Beat = parse(event.data);
      failures = 0;
      after(SILENCE_MS_MAX, giveUp);
      tell({ kind: "beat", beat, skewMs: beat.now - Date.now() });
    });
    after(SILENCE_MS_MAX, giveUp);
  };
  connect();
  left.addEventListener("abort", () => {
    clearTimeout(timer);
    source.close();
  });
}

function receive(message: Message): void {
  batch(() => {
    switch (message.kind) {
      case "beat":
        connection.value = "live";
        lastBeat.value = message.beat;
        skewMs.value = message.skewMs;
        beats.value += 1;
        break;
      case "changed":
        changes.value += 1;
        if (message.opened.length > 0) {
          opened.value = message.opened;
        }
        break;
      case "lost":
        connection.value = "lost";
        break;
      case "ended":
        // EventSource hides the status: the session may be over.
        void checkSession();
        break;
    }
  });
}
