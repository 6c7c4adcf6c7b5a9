import { useEffect, useRef, useState } from "preact/hooks";
import type { PointDocument } from "../api/documents";
import { isDark } from "../shell/preferences";
import { type Chart, type Course, chart, type Mark, type Pin } from "./chart";
import type { ShownMetric } from "./errors";
import { type Period, setPeriod } from "./period";
import { Clock, clockOf, minuteOf } from "./time";
import { AVERAGES_NOTE, isAverage, range, type Unit, unitOf } from "./units";

/** A point holds the highest and the lowest value of this much time, from its moment on. */
export const STEP_MS = 300_000;
/** A period up to this length shows single samples, where the member has them. */
const CLOSE_UP_MS = 3 * 3_600_000;

/** The newest marks get a number. One digit keeps a pin small. */
const NUMBERED_MAX = 9;
/** Pins that are closer than this share one label, such as `2–3`. */
const PIN_GAP_PX = 32;

interface PlotsProps {
  metrics: ShownMetric[];
  period: Period;
  marks: Mark[];
  now: number;
}

/** Plots that share their marks. A mark has a number above each plot and its words in a key, so no label covers a curve. */
export function Plots({ metrics, period, marks, now }: PlotsProps) {
  const plots = metrics.map((metric) => ({ metric, course: within(metric, period, marks, now) }));
  const shown = marks.filter((mark) => plots.some(({ course }) => course.marks.includes(mark)));
  const key = shown.toSorted((a, b) => a.at - b.at).slice(-NUMBERED_MAX);
  const numbered = (mark: Mark): Mark => ({ ...mark, number: key.indexOf(mark) + 1 });
  return (
    <>
      {key.length > 0 && (
        <ol class="marks" aria-label="Marks in the plots">
          {key.map(({ at, label }, index) => (
            <li key={index}>
              <span class="pin">{index + 1}</span> {label} <Clock at={at} />
            </li>
          ))}
        </ol>
      )}
      <div class="plots">
        {plots.map(({ metric, course }) => (
          <Plot key={metric.name} metric={metric} course={{ ...course, marks: course.marks.map(numbered) }} />
        ))}
      </div>
      {metrics.some(({ name }) => isAverage(name)) && <p class="note">{AVERAGES_NOTE}</p>}
    </>
  );
}

function Plot({ metric, course }: { metric: ShownMetric; course: Course }) {
  const parent = useRef<HTMLDivElement>(null);
  const [drawn, setDrawn] = useState<Chart>();
  const [pointed, setPointed] = useState<number | null>(null);
  const [pins, setPins] = useState<Pin[]>([]);
  const unit = unitOf(metric.name);
  const dark = isDark.value;
  // A chart reads the colours of the theme when it is made.
  useEffect(() => {
    const made = parent.current ? chart(parent.current, unit, { pin: setPins, point: setPointed, zoom: setPeriod }) : undefined;
    setDrawn(made);
    return made?.destroy;
  }, [unit.format, dark]);
  useEffect(() => drawn?.show(course), [drawn, course]);
  const point = pointed === null ? undefined : course.points[pointed];
  const { value, usual } = point ?? metric;
  const latest = isAverage(metric.name) ? "recent average" : "latest";
  return (
    <figure class="plot">
      <figcaption>
        <span>
          <strong>{unit.title}</strong> {unit.scope}
        </span>
        <span>
          {point ? minuteOf(point.at) : latest} <strong>{value === null ? "–" : unit.format(value)}</strong>
          {usual && ` · normal ${range(usual, unit.format)}`}
        </span>
      </figcaption>
      <p class="pins" aria-hidden="true">
        {joined(pins).map(({ x, first, last }) => (
          <span key={first} class="pin" style={{ left: `${x}px` }}>
            {first === last ? first : `${first}–${last}`}
          </span>
        ))}
      </p>
      <div ref={parent} role="img" aria-label={describe(unit, course)} />
    </figure>
  );
}

/** The moments of an incident are often seconds apart. */
function joined(pins: Pin[]): { x: number; first: number; last: number }[] {
  const groups: ReturnType<typeof joined> = [];
  for (const { x, number } of pins.toSorted((a, b) => a.number - b.number)) {
    const group = groups.at(-1);
    if (group && x - group.x < PIN_GAP_PX) {
      group.last = number;
    } else {
      groups.push({ x, first: number, last: number });
    }
  }
  return groups;
}

export function Legend({ hasForecast }: { hasForecast: boolean }) {
  return (
    <ul class="legend" aria-hidden="true">
      <li class="measured">Measured</li>
      <li class="usual">Normal range</li>
      <li class="unusual">Unusual</li>
      {hasForecast && <li class="ahead">Forecast</li>}
    </ul>
  );
}

/** The part of a metric's course within a period. It reaches one point further, so that a short period still has a line. */
function within(metric: ShownMetric, { since = 0, until = Infinity }: Period, marks: Mark[], now: number): Course {
  // A value stands at the end of its step, so a fault never shows before it began.
  const ended = withGaps(metric.course).map((point) => ({
    ...point,
    at: point.at > now ? point.at + STEP_MS : Math.min(point.at + STEP_MS, now),
  }));
  const samples = Math.min(until, now) - since <= CLOSE_UP_MS ? (metric.samples ?? []) : [];
  const sampled = new Set(samples.map(({ at }) => Math.floor(at / STEP_MS)));
  const coarse = ended.filter(({ at }) => !sampled.has(Math.ceil(at / STEP_MS) - 1));
  const all = [...coarse, ...samples].sort((a, b) => a.at - b.at);
  const points = all.filter(
    ({ at }, index) => (all[index + 1]?.at ?? at + STEP_MS) > since && (all[index - 1]?.at ?? at) < until,
  );
  const from = Math.max(since, points[0]?.at ?? now);
  return { points, marks: marks.filter(({ at }) => at >= from && at <= until), now, from, until };
}

/** The member leaves out the steps without a measurement. An empty point there keeps the line from bridging them. */
function withGaps(points: PointDocument[] = []): PointDocument[] {
  return points.flatMap((point, index) => {
    const isGap = (points[index + 1]?.at ?? 0) - point.at > STEP_MS;
    return isGap ? [point, { at: point.at + STEP_MS, value: null, usual: null }] : [point];
  });
}

/** The plot in words, for a screen reader. */
function describe({ title, format }: Unit, { points, marks, now }: Course): string {
  const measured = points.filter((it) => it.value !== null);
  const values = measured.flatMap((it) => [it.value ?? 0, it.lowest ?? it.value ?? 0]);
  const expected = points.flatMap((it) => (it.at > now && it.usual ? it.usual : []));
  const extent = (all: number[]) => range([Math.min(...all), Math.max(...all)], format);
  const period = (all: PointDocument[]) => `from ${minuteOf(all[0]?.at ?? now)} to ${minuteOf(all.at(-1)?.at ?? now)}`;
  const unusual = stretches(points).map(period);
  return [
    values.length > 0 ? `${title} ${period(measured)}: ${extent(values)}.` : `${title}: no values.`,
    unusual.length > 0 ? `Unusual ${unusual.join(", ")}.` : "Nothing unusual.",
    ...(expected.length > 0 ? [`Forecast: ${extent(expected)}.`] : []),
    ...marks.map((it) => `${it.label}: ${clockOf(it.at)}.`),
  ].join(" ");
}

function stretches(points: PointDocument[]): PointDocument[][] {
  const all: PointDocument[][] = [];
  points.forEach((point, index) => {
    if (point.unusual) {
      points[index - 1]?.unusual ? all.at(-1)?.push(point) : all.push([point]);
    }
  });
  return all;
}
