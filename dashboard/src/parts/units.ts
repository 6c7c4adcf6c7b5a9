// The names and units of metrics.

export interface Unit {
  title: string;
  /** What the figure covers. */
  scope: string;
  format: (value: number) => string;
  /** The distances between the ticks of an axis, if they are not decimal. */
  ticks?: number[];
  /** The axis reaches at least this value, so that noise does not look like a peak. */
  axisMin?: number;
}

const DIGITS = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const COMPACT = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, notation: "compact" });

export const plain = (value: number) => COMPACT.format(value);
const rate = (value: number) => `${plain(value)}/s`;
const seconds = (value: number) => (value < 1 ? `${DIGITS.format(value * 1000)}ms` : `${DIGITS.format(value)}s`);
const cores = (value: number) => (value > 0 && value < 1 ? `${DIGITS.format(value * 1000)}m` : DIGITS.format(value));

/** `35%`, `2.5%` or `<0.1%`, as `regraft_model::figures::percent` writes it. A share below 1 never reads as 100%. */
export function percent(share: number): string {
  if (share > 0 && share < 0.001) {
    return "<0.1%";
  }
  const rounded = share < 0.1 ? Math.round(share * 1000) / 10 : Math.round(share * 100);
  return `${share < 1 ? Math.min(rounded, 99) : rounded}%`;
}

function bytes(value: number): string {
  const units = ["B", "Ki", "Mi", "Gi", "Ti"];
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), units.length - 1);
  return `${DIGITS.format(value / 1024 ** power)}${units[power]}`;
}

const throughput = (value: number) => `${bytes(value)}/s`;
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, power) => 2 ** power);

/** Its ticks are values that `percent` does not round. */
const SHARE = { format: percent, ticks: [0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.25, 0.5, 1], axisMin: 0.01 };

const UNITS = new Map<string, Unit>([
  ["requests", { title: "Requests", scope: "all pods", format: rate }],
  ["errorRate", { title: "Errors", scope: "share of all requests", ...SHARE }],
  ["errors", { title: "Failed requests", scope: "all pods", format: rate }],
  ["latency", { title: "Latency", scope: "95th percentile", format: seconds }],
  ["cpu", { title: "CPU", scope: "cores, all pods", format: cores }],
  ["memory", { title: "Memory", scope: "largest pod", format: bytes, ticks: POWERS_OF_TWO }],
  ["throttling", { title: "Throttling", scope: "time at the CPU limit", ...SHARE }],
  ["pods", { title: "Pods", scope: "measured", format: plain }],
  ["memoryShare", { title: "Memory limit used", scope: "fullest container", ...SHARE }],
  ["diskIo", { title: "Disk I/O", scope: "all pods", format: throughput, ticks: POWERS_OF_TWO }],
  ["diskPressure", { title: "Disk pressure", scope: "time waited, worst container", ...SHARE }],
  ["lostPackets", { title: "Lost packets", scope: "errors and drops, all pods", format: rate }],
  ["nodeDiskIo", { title: "Node disk I/O", scope: "busiest node", format: throughput, ticks: POWERS_OF_TWO }],
  ["nodeDiskPressure", { title: "Node disk pressure", scope: "time waited, worst node", ...SHARE }],
  ["nodeLostPackets", { title: "Node lost packets", scope: "errors and drops, worst node", format: rate }],
]);

/** The metrics that are read at one moment. Every other known metric is a rate over a few samples. */
const GAUGES = ["memory", "memoryShare", "pods"];

export const AVERAGES_NOTE =
  "Rates and latency are averages over the last three sampling intervals, so they lag a sudden change.";

export function isAverage(metric: string): boolean {
  return UNITS.has(metric) && !GAUGES.includes(metric);
}

export function unitOf(metric: string): Unit {
  return UNITS.get(metric) ?? { title: metric, scope: "", format: plain };
}

export function range([low, high]: [number, number], format: Unit["format"]): string {
  const [from, to] = [format(Math.max(low, 0)), format(high)];
  return from === to ? from : `${from} to ${to}`;
}
