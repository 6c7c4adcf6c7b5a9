// The names and units of metrics.

export interface Unit {
  title: string;
  /** What the figure covers. */
  scope: string;
  format: (value: number) => string;
  /** The distances between the ticks of an axis, if they are not decimal. */
  ticks?: number[];
}

const DIGITS = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const COMPACT = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, notation: "compact" });

export const plain = (value: number) => COMPACT.format(value);
export const percent = (value: number | null) => (value === null ? null : `${Math.round(value * 100)} %`);
const rate = (value: number) => `${plain(value)}/s`;
const share = (value: number) => `${DIGITS.format(value * 100)} %`;
const seconds = (value: number) => (value < 1 ? `${DIGITS.format(value * 1000)} ms` : `${DIGITS.format(value)} s`);
const cores = (value: number) => (value > 0 && value < 1 ? `${DIGITS.format(value * 1000)}m` : DIGITS.format(value));

function bytes(value: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), units.length - 1);
  return `${DIGITS.format(value / 1024 ** power)} ${units[power]}`;
}

const throughput = (value: number) => `${bytes(value)}/s`;
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, power) => 2 ** power);

const UNITS = new Map<string, Unit>([
  ["requests", { title: "Requests", scope: "all pods", format: rate }],
  ["errors", { title: "Errors", scope: "all pods", format: rate }],
  ["latency", { title: "Latency", scope: "95th percentile", format: seconds }],
  ["cpu", { title: "CPU", scope: "cores, all pods", format: cores }],
  ["memory", { title: "Memory", scope: "largest pod", format: bytes, ticks: POWERS_OF_TWO }],
  ["throttling", { title: "Throttling", scope: "time at the CPU limit", format: share }],
  ["pods", { title: "Pods", scope: "measured", format: plain }],
  ["memoryShare", { title: "Memory of the limit", scope: "fullest container", format: share }],
  ["diskIo", { title: "Disk I/O", scope: "all pods", format: throughput, ticks: POWERS_OF_TWO }],
  ["diskPressure", { title: "Disk pressure", scope: "time waited, worst container", format: share }],
  ["lostPackets", { title: "Lost packets", scope: "errors and drops, all pods", format: rate }],
  ["nodeDiskIo", { title: "Node disk I/O", scope: "busiest node", format: throughput, ticks: POWERS_OF_TWO }],
  ["nodeDiskPressure", { title: "Node disk pressure", scope: "time waited, worst node", format: share }],
  ["nodeLostPackets", { title: "Node lost packets", scope: "errors and drops, worst node", format: rate }],
]);

export function unitOf(metric: string): Unit {
  return UNITS.get(metric) ?? { title: metric, scope: "", format: plain };
}

export function range([low, high]: [number, number], format: Unit["format"]): string {
  const [from, to] = [format(Math.max(low, 0)), format(high)];
  return from === to ? from : `${from} to ${to}`;
}
