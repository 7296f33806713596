/** A time series whose legend shows the values under the pointer, or else the latest. */
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import type { Sample } from "../model/api.js";
import { formatTime } from "../model/quantities.js";
import { isDark } from "../state/browser.js";

export interface Series {
  readonly label: string;
  readonly color: string;
  readonly isDashed?: boolean;
  /** `null` leaves a gap. */
  readonly read: (sample: Sample) => number | null;
}

interface ChartProps {
  series: readonly Series[];
  samples: readonly Sample[];
  format: (value: number) => string;
}

const HEIGHT = 160;
const MIN_SPAN_MS = 30_000;

export function Chart(props: ChartProps): VNode {
  const { series, samples, format } = props;
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const [pointed, setPointed] = useState(-1);
  const dark = isDark.value;
  useLayoutEffect(() => {
    const element = host.current as HTMLDivElement;
    const hooks = { setCursor: [({ cursor }: uPlot) => setPointed(cursor.idx ?? -1)] };
    const size = () => ({ width: element.clientWidth, height: HEIGHT });
    const options = { ...toOptions(props, dark), ...size(), hooks } as uPlot.Options;
    const chart = new uPlot(options, undefined, element);
    const observer = new ResizeObserver(() => chart.setSize(size()));
    observer.observe(element);
    plot.current = chart;
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [dark]);
  useLayoutEffect(() => {
    plot.current?.setData([
      samples.map(({ atMs }) => atMs),
      ...series.map(({ read }) => samples.map(read)),
    ]);
  }, [dark, samples]);
  const sample = samples.at(pointed);
  return (
    <div class="chart">
      <dl>
        {series.map(({ label, color, isDashed, read }) => {
          const value = sample ? read(sample) : null;
          return (
            <div>
              <dt>
                <i style={{ borderTop: `2px ${isDashed ? "dotted" : "solid"} ${color}` }} />
                {label}
              </dt>
              <dd>{value === null ? "–" : format(value)}</dd>
            </div>
          );
        })}
      </dl>
      <div ref={host} class="plot" aria-hidden="true" />
      {samples.length < 2 && <p class="muted">Collecting samples…</p>}
    </div>
  );
}

function toOptions({ series, format }: ChartProps, dark: boolean): Partial<uPlot.Options> {
  const axis = {
    stroke: dark ? "#9aa3b5" : "#5b6477",
    font: "11px Inter, sans-serif",
    ticks: { show: false },
  };
  return {
    ms: 1,
    legend: { show: false },
    padding: [8, 24, 0, 0],
    cursor: { y: false, drag: { x: false }, sync: { key: "load" } },
    scales: {
      x: { range: (_, min, max) => (max ? [Math.min(min, max - MIN_SPAN_MS), max] : [null, null]) },
      y: { range: (_, _min, max) => [0, max > 0 ? max * 1.15 : 1] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        grid: { show: false },
        values: (_, ticks) => ticks.map(formatTime),
      },
      {
        ...axis,
        size: 56,
        grid: { width: 1, stroke: dark ? "#272d3a" : "#e9ebf0" },
        values: (_, ticks) => ticks.map(format),
      },
    ],
    series: [
      {},
      ...series.map(({ color, isDashed }) => ({
        stroke: color,
        width: 1.5,
        points: { show: false },
        ...(isDashed ? { dash: [3, 3] } : { fill: `${color}14` }),
      })),
    ],
  };
}
