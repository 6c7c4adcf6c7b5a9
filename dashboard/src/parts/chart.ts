// Draws the course of one metric with uPlot.

import uPlot from "uplot";
import type { PointDocument } from "../api/documents";
import { clockOf, minuteOf } from "./time";
import type { Unit } from "./units";

const HEIGHT_PX = 168;
const FONT_PX = 11;
/** A shorter drag is a click. */
const DRAG_MIN_PX = 8;
/** Room above the highest value, as a factor. */
const HEADROOM = 1.2;
/** The distances between time labels. uPlot's own jump from one minute to five, which leaves a phone a single label. */
const TIME_TICKS_MS = [
  ...[1, 2, 5, 10, 15, 30].map((seconds) => seconds * 1000),
  ...[1, 2, 3, 5, 10, 15, 30].map((minutes) => minutes * 60_000),
  ...[1, 2, 3, 6, 12, 24, 48, 168].map((hours) => hours * 3_600_000),
];

export interface Mark {
  at: number;
  label: string;
  /** Its number above the plot and in the key. Older marks keep only their line. */
  number?: number;
}

export interface Course {
  points: PointDocument[];
  marks: Mark[];
  /** The ends of the time axis. Points beyond them only give the line its direction. */
  from: number;
  until: number;
  /** The forecast begins here. */
  now: number;
}

export interface Chart {
  show: (course: Course) => void;
  destroy: () => void;
}

/** A mark's distance from the left edge of the chart, in CSS pixels. */
export interface Pin {
  number: number;
  x: number;
}

export interface Listeners {
  /** The chart draws no text in its plot area. It reports where the numbers of its marks belong above it. */
  pin: (pins: Pin[]) => void;
  point: (index: number | null) => void;
  /** A person has dragged across this stretch of time. */
  zoom: (from: number, to: number) => void;
}

/** A chart keeps the colours of the current theme: make a new one for another theme. */
export function chart(parent: HTMLElement, { format, ticks, axisMin = 0 }: Unit, { pin, point, zoom }: Listeners): Chart {
  let course: Course = { points: [], marks: [], now: 0, from: 0, until: 0 };
  const colours = palette(parent);
  const family = getComputedStyle(parent).fontFamily;
  const axis = { stroke: colours.muted, font: `${FONT_PX}px ${family}`, ticks: { show: false }, gap: 4 };
  const edge = { width: 0, spanGaps: true, points: { show: false } };
  const options: uPlot.Options = {
    width: parent.clientWidth,
    height: HEIGHT_PX,
    ms: 1,
    padding: [6, 18, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: true, setScale: false, dist: DRAG_MIN_PX }, points: { show: false } },
    scales: {
      x: { range: (_, __, last) => [course.from, Math.min(course.until, Math.max(last, ...course.marks.map((it) => it.at)))] },
      y: {
        range: () => [
          0,
          Math.max(axisMin, ...course.points.flatMap(({ value, usual }) => [value ?? 0, usual?.[1] ?? 0])) * HEADROOM || 1,
        ],
      },
    },
    axes: [
      { ...axis, size: 24, space: 64, incrs: TIME_TICKS_MS, grid: { show: false }, values: (_, all) => clocks(all) },
      {
        ...axis,
        ...(ticks && { incrs: ticks }),
        size: 62,
        space: 30,
        grid: { stroke: colours.line, width: 1 },
        values: (_, all) => all.map(format),
      },
    ],
    series: [
      {},
      edge,
      edge,
      { stroke: colours.value, width: 1.75, points: { show: false, size: 4, filter: lonely } },
      { stroke: colours.value, width: 0.75, points: { show: false } },
    ],
    bands: [{ series: [2, 1], fill: colours.band }],
    hooks: {
      drawClear: [(plot) => shade(plot, course, colours)],
      draw: [(plot) => mark(plot, course, colours), (plot) => pin(pins(plot, course))],
      setCursor: [(plot) => point(plot.cursor.idx ?? null)],
      setSelect: [
        (plot) => {
          const { left, width } = plot.select;
          if (width > 0) {
            zoom(Math.round(plot.posToVal(left, "x")), Math.round(plot.posToVal(left + width, "x")));
            plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
          }
        },
      ],
    },
  };
  const plot = new uPlot(options, [[], [], [], [], []], parent);
  const observer = new ResizeObserver(() => plot.setSize({ width: parent.clientWidth, height: HEIGHT_PX }));
  observer.observe(parent);
  return {
    show(next) {
      course = next;
      const column = <T>(read: (point: PointDocument) => T) => next.points.map(read);
      const [lows, highs] = [column((it) => it.usual && Math.max(it.usual[0], 0)), column((it) => it.usual?.[1] ?? null)];
      plot.setData([column((it) => it.at), lows, highs, column((it) => it.value), column((it) => it.lowest ?? it.value)]);
    },
    destroy() {
      observer.disconnect();
      plot.destroy();
    },
  };
}

type Palette = ReturnType<typeof palette>;

/** A canvas cannot read CSS variables, so an element resolves them. */
function palette(element: HTMLElement) {
  const read = (name: string) => {
    element.style.color = `var(--${name})`;
    return getComputedStyle(element).color;
  };
  const [value, band, ahead, unusual] = [read("plot-value"), read("plot-band"), read("plot-ahead"), read("plot-unusual")];
  return { value, band, ahead, unusual, line: read("line"), muted: read("muted") };
}

/** A value between two gaps has no line, so it gets a dot. */
function lonely(plot: uPlot, series: number): number[] {
  const values = Array.from<number | null | undefined>(plot.data[series] ?? []);
  return values.flatMap((value, at) => (value != null && values[at - 1] == null && values[at + 1] == null ? [at] : []));
}

/** Tints the future and the unusual stretches. */
function shade(plot: uPlot, { points, now }: Course, colours: Palette): void {
  const { ctx, bbox } = plot;
  const x = (at: number) => Math.round(Math.min(Math.max(plot.valToPos(at, "x", true), bbox.left), bbox.left + bbox.width));
  const fill = (from: number, to: number, colour: string) => {
    ctx.fillStyle = colour;
    ctx.fillRect(x(from), bbox.top, x(to) - x(from), bbox.height);
  };
  ctx.save();
  fill(now, Math.max(now, points.at(-1)?.at ?? now), colours.ahead);
  points.forEach(({ at, unusual }, index) => {
    if (unusual) {
      fill((at + (points[index - 1]?.at ?? at)) / 2, (at + (points[index + 1]?.at ?? at)) / 2, colours.unusual);
    }
  });
  ctx.restore();
}

function mark(plot: uPlot, { marks }: Course, colours: Palette): void {
  const { ctx, bbox } = plot;
  const px = uPlot.pxRatio;
  ctx.save();
  ctx.strokeStyle = colours.muted;
  ctx.lineWidth = px;
  ctx.setLineDash([3 * px, 3 * px]);
  for (const { at } of marks) {
    const x = Math.round(plot.valToPos(at, "x", true));
    ctx.beginPath();
    ctx.moveTo(x, 0);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
  }
  ctx.restore();
}

function pins(plot: uPlot, { marks }: Course): Pin[] {
  return marks.flatMap(({ at, number }) => (number ? [{ number, x: plot.valToPos(at, "x", true) / uPlot.pxRatio }] : []));
}

/** A short period has several ticks in each minute. */
function clocks(ticks: number[]): string[] {
  return ticks.map(ticks.some((at) => at % 60_000 !== 0) ? clockOf : minuteOf);
}
