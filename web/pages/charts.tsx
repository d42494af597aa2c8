// The charts of the page Cluster. The browser computes them from the members' histograms while the page is open.
import { Chart, Legend, LinearScale, LineController, LineElement, PointElement, Tooltip } from "chart.js";
import { useEffect, useRef } from "react";
import { visible } from "../bytes";
import { number } from "../format";

Chart.register(LineController, LineElement, PointElement, LinearScale, Legend, Tooltip);
Chart.defaults.color = "#7d8694"; // readable on both themes
Chart.defaults.borderColor = "#7d869430";

type Kind = "request" | "disk" | "peer";
/** The counts of the buckets, by member. A member without an answer has null. */
export type Histograms = Record<string, Record<Kind, number[]> | null>;
export interface Sample {
  at: number;
  members: Histograms;
}

const FIRST_BOUND_MS = 0.125; // each further bucket doubles it
const COLOURS = ["#3b82f6", "#e8890c", "#12a594", "#d6409f", "#8e4ec6", "#99812a", "#7d8694"];

/** Interpolates within the bucket, as Prometheus does. Null without any count. */
function p99(counts: number[]): number | null {
  let rank = 0.99 * counts.reduce((sum, count) => sum + count, 0);
  for (const [bucket, count] of counts.entries()) {
    const high = FIRST_BOUND_MS * 2 ** bucket;
    const low = bucket === 0 ? 0 : high / 2;
    if (count > 0 && rank <= count) return low + ((high - low) * rank) / count;
    rank -= count;
  }
  return null;
}

type Measure = (counts: number[], seconds: number) => number | null;
const rate: Measure = (counts, seconds) => counts.reduce((sum, count) => sum + count, 0) / seconds;

function pointsOf(samples: Sample[], member: string, kind: Kind, measure: Measure): { x: number; y: number }[] {
  return samples.slice(1).flatMap((sample, index) => {
    const before = samples[index];
    const [old, now] = [before?.members[member]?.[kind], sample.members[member]?.[kind]];
    const counts = old && now?.map((count, bucket) => count - (old[bucket] ?? 0));
    // A gap in the line stands for a silent or restarted member.
    if (!before || !counts || counts.some((count) => count < 0)) return [{ x: sample.at, y: Number.NaN }];
    const y = measure(counts, (sample.at - before.at) / 1000);
    return y === null ? [] : [{ x: sample.at, y }];
  });
}

function makeChart(canvas: HTMLCanvasElement): Chart<"line"> {
  const clock = (ms: number | string): string => new Date(Number(ms)).toLocaleTimeString("sv-SE");
  return new Chart(canvas, {
    type: "line",
    data: { datasets: [] },
    options: {
      animation: false,
      maintainAspectRatio: false,
      interaction: { mode: "nearest", intersect: false },
      elements: { point: { radius: 1.5 }, line: { borderWidth: 2 } },
      scales: {
        x: { type: "linear", ticks: { callback: clock, maxTicksLimit: 4, maxRotation: 0, includeBounds: false } },
        y: { beginAtZero: true, ticks: { maxTicksLimit: 5 } },
      },
      plugins: {
        legend: { position: "bottom", labels: { boxWidth: 10, boxHeight: 10 } },
        tooltip: { callbacks: { title: ([item]) => clock(item?.parsed.x ?? 0) } },
      },
    },
  });
}

function LineChart(props: { title: string; samples: Sample[]; kind: Kind; measure: Measure }): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null);
  const chart = useRef<Chart<"line">>();
  const { samples } = props;
  const last = samples[samples.length - 1];
  const lines = Object.keys(last?.members ?? {}).map((member, index) => ({
    label: visible(member),
    data: pointsOf(samples, member, props.kind, props.measure),
    borderColor: COLOURS[index % COLOURS.length],
    backgroundColor: COLOURS[index % COLOURS.length],
  }));
  useEffect(() => {
    if (canvas.current) chart.current = makeChart(canvas.current);
    return () => chart.current?.destroy();
  }, []);
  useEffect(() => {
    const axis = chart.current?.options.scales?.x;
    if (!chart.current || !axis || !last) return;
    Object.assign(axis, { min: Math.min(samples[1]?.at ?? last.at, last.at - 20_000), max: last.at });
    chart.current.data.datasets = lines;
    chart.current.update();
  });
  const newest = lines.map(({ label, data }) => {
    const y = data[data.length - 1]?.y ?? Number.NaN;
    return `${label} ${Number.isNaN(y) ? "none" : number(y)}`;
  });
  return (
    <figure className="card">
      <figcaption>{props.title}</figcaption>
      <div className="chart">
        <canvas ref={canvas} role="img" aria-label={`${props.title}: ${newest.join(", ")}`} />
      </div>
    </figure>
  );
}

export const Charts = ({ samples }: { samples: Sample[] }): JSX.Element => (
  <div className="columns">
    <LineChart title="Requests per second" samples={samples} kind="request" measure={rate} />
    <LineChart title="Request latency, p99 in ms" samples={samples} kind="request" measure={p99} />
    <LineChart title="Disk sync, p99 in ms" samples={samples} kind="disk" measure={p99} />
    <LineChart title="Round trip to peers, p99 in ms" samples={samples} kind="peer" measure={p99} />
  </div>
);
