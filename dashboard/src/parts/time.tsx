// Moments, in the browser's time zone. Ages follow the member's clock.

import { signal } from "@preact/signals";
import type { Timestamp } from "../api/documents";
import { skewMs } from "../api/stream";

/** Milliseconds since the epoch; `null` or 0 means never. */
type Moment = Timestamp | null;

const TICK_MS = 1_000;
const CLOCK = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" } as const;
const MINUTES = new Intl.DateTimeFormat("en", CLOCK);
const SECONDS = new Intl.DateTimeFormat("en", { ...CLOCK, second: "2-digit" });
const DAY = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" });
const FULL = new Intl.DateTimeFormat("en", { dateStyle: "full", timeStyle: "long", hourCycle: "h23" });

const tick = signal(Date.now());
setInterval(() => {
  tick.value = Date.now();
}, TICK_MS);

/** The member's time. */
export function now(): number {
  return Date.now() + skewMs.peek();
}

export function minuteOf(at: number): string {
  return MINUTES.format(at);
}

/** It names the day unless that is today. */
export function clockOf(at: number): string {
  const isToday = new Date(at).toDateString() === new Date().toDateString();
  return isToday ? SECONDS.format(at) : `${DAY.format(at)}, ${SECONDS.format(at)}`;
}

/** `5s`, `3m`, `2h`, `4d`, as kubectl shows ages. */
export function span(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  const units: [string, number][] = [
    ["d", 86_400],
    ["h", 3_600],
    ["m", 60],
  ];
  const [unit, length] = units.find(([, length]) => seconds >= 2 * length) ?? ["s", 1];
  return `${Math.floor(seconds / length)}${unit}`;
}

export function Clock({ at }: { at: Moment }) {
  return isDate(at) ? <Time at={at} text={clockOf(at)} /> : "–";
}

export function Age({ at }: { at: Moment }) {
  return isDate(at) ? <Time at={at} text={`${span(tick.value + skewMs.value - at)} ago`} /> : "–";
}

function Time({ at, text }: { at: number; text: string }) {
  return (
    <time dateTime={new Date(at).toISOString()} title={FULL.format(at)}>
      {text}
    </time>
  );
}

/** The author of a commit can write any number. */
function isDate(at: Moment): at is number {
  return Boolean(at && new Date(at).getTime());
}
