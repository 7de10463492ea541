/** The lower half of the timeline: uPlot charts of throughput and latency. */

import uPlot from "uplot";
import "./charts.css";
import { getColours } from "../ui/colours.ts";
import { measureText } from "../ui/text.ts";
import type { Rates } from "../model/history.ts";
import { formatNumber } from "../model/format.ts";

/** A stretch of time to shade. */
export type Band = readonly [fromMs: number, toMs: number];

export interface Frame {
  width: number;
  height: number;
  gutter: number;
  /** The font size in pixels. */
  size: number;
}

export class Chart {
  readonly root = document.createElement("div");
  #plot: uPlot | undefined;
  #frame = "";
  #bands: readonly Band[] = [];
  #zeroMs = 0;
  /** The y axis reaches at least this value. */
  minAxisTop = 1;

  constructor(
    /** Each series' colour and line thickness. A negative thickness means a dashed line. */
    private readonly series: readonly [keyof Colours, number][],
    private readonly showsTimeAxis: boolean,
    private readonly formatTime: (ms: number) => string,
    /** Whether the y axis is logarithmic, so that both usual values and a thousand times larger ones are visible. */
    private readonly isLogarithmic = false,
  ) {}

  draw(data: readonly (readonly (number | null)[])[], from: number, to: number, bands: readonly Band[], frame: Frame): void {
    const key = JSON.stringify(frame);
    if (key !== this.#frame || !this.#plot) {
      this.#frame = key;
      this.#plot?.destroy();
      this.#plot = new uPlot(this.#buildOptions(frame), data as uPlot.AlignedData, this.root);
    }
    this.#bands = bands;
    this.#plot.batch(() => {
      this.#plot?.setData(data as uPlot.AlignedData, false);
      this.#plot?.setScale("x", { min: from, max: to });
    });
  }

  /** Makes the next `draw` rebuild the chart, as is needed after a change of colours or fonts. */
  invalidate(): void {
    this.#frame = "";
  }

  setOrigin(zeroMs: number): void {
    this.#zeroMs = zeroMs;
  }

  #buildOptions({ width, height, gutter, size }: Frame): uPlot.Options {
    const colours = getColours();
    const font = `${size}px ${colours.font}`;
    const line = { stroke: colours.line, width: 1 };
    const steps = [250, 500, 1000, 2000, 5000, 10_000, 15_000, 30_000, 60_000, 120_000, 300_000, 600_000, 1_800_000];
    return {
      width,
      height,
      ms: 1,
      padding: [size * 0.6, 0, this.showsTimeAxis ? 0 : size * 0.4, 0],
      cursor: { show: false },
      legend: { show: false },
      scales: { x: { time: false }, y: this.isLogarithmic ? { distr: 3, range: getDecadeRange } : { range: (_, __, max) => [0, Math.max(this.minAxisTop, max) * 1.08] } },
      axes: [
        {
          show: this.showsTimeAxis, font, stroke: colours.soft, size: size * 2, gap: size * 0.3, space: size * 7, grid: line,
          ticks: { ...line, size: 4 }, incrs: steps,
          // The ticks are round numbers when counted from the time origin.
          splits: (_, __, from, to, step) => {
            const first = Math.ceil((from - this.#zeroMs) / step);
            // No tick is so near the right edge that its label would be cut off.
            const marginMs = ((to - from) * measureText(this.formatTime(to), size)) / 2 / (width - gutter);
            const tickCount = Math.floor((to - marginMs - this.#zeroMs) / step) - first + 1;
            return Array.from({ length: Math.max(0, tickCount) }, (___, index) => this.#zeroMs + (first + index) * step);
          },
          values: (_, ticks) => ticks.map(this.formatTime),
        },
        {
          ...(this.isLogarithmic && { splits: getDecadeTicks }),
          size: gutter, gap: size * 0.5, font, stroke: colours.soft, space: size * 2.2, grid: line, ticks: { show: false },
          // uPlot passes null for a tick that it has no room for.
          values: (_, ticks: (number | null)[]) => ticks.map((tick) => (tick === null ? "" : formatNumber(tick))),
        },
      ],
      series: [
        {},
        ...this.series.map(([name, thickness]) => ({
          stroke: colours[name], width: Math.abs(thickness), points: { show: false }, dash: thickness < 0 ? [5, 4] : [],
        })),
      ],
      hooks: {
        drawClear: [
          (plot) => {
            plot.ctx.fillStyle = colours.band;
            for (const [from, to] of this.#bands) {
              const { left, top, width: plotWidth, height: plotHeight } = plot.bbox;
              const [a, b] = [from, to].map((ms) => Math.max(left, Math.min(left + plotWidth, plot.valToPos(ms, "x", true))));
              if ((b as number) > (a as number)) plot.ctx.fillRect(a as number, top, (b as number) - (a as number), plotHeight);
            }
          },
        ],
      },
    };
  }
}

const getDecadeRange = (_: uPlot, min: number, max: number): uPlot.Range.MinMax => [
  10 ** Math.min(0, Math.max(-2, Math.floor(Math.log10(min || 1)))),
  10 ** Math.max(2, Math.ceil(Math.log10(max || 1))),
];
const getDecadeTicks = (_: uPlot, __: number, min: number, max: number): number[] => {
  const [first, last] = [Math.round(Math.log10(min)), Math.round(Math.log10(max))];
  return Array.from({ length: last - first + 1 }, (___, index) => 10 ** (first + index));
};

type Colours = ReturnType<typeof getColours>;

export const getThroughputData = (rates: Rates): (readonly (number | null)[])[] => [rates.at, rates.ok, rates.fail, rates.info];
export const getLatencyData = (rates: Rates): (readonly (number | null)[])[] => [rates.at, rates.p50, rates.p99];
