/** The lower half of the time axis: operations a second, and latency, by uPlot. */

import uPlot from "uplot";
import "./charts.css";
import { colours } from "../ui/colours.ts";
import type { Rates } from "../model/history.ts";
import { count } from "../model/words.ts";

/** A stretch of time to shade. */
export type Band = readonly [fromMs: number, toMs: number];

export interface Frame {
  width: number;
  height: number;
  gutter: number;
  /** Letters, in pixels. */
  size: number;
}

export class Chart {
  readonly root = document.createElement("div");
  #plot: uPlot | undefined;
  #frame = "";
  #bands: readonly Band[] = [];
  #zero = 0;
  /** The axis reaches as far at least. */
  atLeast = 1;

  constructor(
    private readonly series: readonly [keyof Colours, number][],
    private readonly axis: boolean,
    private readonly moment: (ms: number) => string,
    /** Tenfold steps: what is usual and a thousand times that are both to be seen. */
    private readonly tenfold = false,
  ) {}

  draw(data: readonly (readonly (number | null)[])[], from: number, to: number, bands: readonly Band[], frame: Frame): void {
    const key = JSON.stringify(frame);
    if (key !== this.#frame || !this.#plot) {
      this.#frame = key;
      this.#plot?.destroy();
      this.#plot = new uPlot(this.#options(frame), data as uPlot.AlignedData, this.root);
    }
    this.#bands = bands;
    this.#plot.batch(() => {
      this.#plot?.setData(data as uPlot.AlignedData, false);
      this.#plot?.setScale("x", { min: from, max: to });
    });
  }

  /** Colours or letters have changed. */
  forget(): void {
    this.#frame = "";
  }

  startAt(zeroMs: number): void {
    this.#zero = zeroMs;
  }

  #options({ width, height, gutter, size }: Frame): uPlot.Options {
    const ink = colours();
    const font = `${size}px ${ink.font}`;
    const line = { stroke: ink.line, width: 1 };
    const steps = [250, 500, 1000, 2000, 5000, 10_000, 15_000, 30_000, 60_000, 120_000, 300_000, 600_000, 1_800_000];
    return {
      width,
      height,
      ms: 1,
      padding: [size * 0.6, 0, this.axis ? 0 : size * 0.4, 0],
      cursor: { show: false },
      legend: { show: false },
      scales: { x: { time: false }, y: this.tenfold ? { distr: 3, range: decades } : { range: (_, __, most) => [0, Math.max(this.atLeast, most) * 1.08] } },
      axes: [
        {
          show: this.axis, font, stroke: ink.soft, size: size * 2, gap: size * 0.3, space: size * 7, grid: line,
          ticks: { ...line, size: 4 }, incrs: steps,
          // Round numbers as people count them: from the beginning of a replay.
          splits: (_, __, from, to, step) => {
            const first = Math.ceil((from - this.#zero) / step);
            // Not so near the edge that the letters are cut.
            const many = Math.floor((to - (to - from) * 0.025 - this.#zero) / step) - first + 1;
            return Array.from({ length: Math.max(0, many) }, (___, index) => this.#zero + (first + index) * step);
          },
          values: (_, at) => at.map(this.moment),
        },
        {
          ...(this.tenfold && { splits: tens }),
          size: gutter, gap: size * 0.5, font, stroke: ink.soft, space: size * 2.2, grid: line, ticks: { show: false },
          // uPlot leaves null what it finds no room for.
          values: (_, at: (number | null)[]) => at.map((one) => (one === null ? "" : count(one))),
        },
      ],
      series: [
        {},
        ...this.series.map(([name, thick]) => ({
          stroke: ink[name], width: Math.abs(thick), points: { show: false }, dash: thick < 0 ? [5, 4] : [],
        })),
      ],
      hooks: {
        drawClear: [
          (plot) => {
            plot.ctx.fillStyle = ink.band;
            for (const [from, to] of this.#bands) {
              const { left, top, width: wide, height: high } = plot.bbox;
              const [a, b] = [from, to].map((ms) => Math.max(left, Math.min(left + wide, plot.valToPos(ms, "x", true))));
              if ((b as number) > (a as number)) plot.ctx.fillRect(a as number, top, (b as number) - (a as number), high);
            }
          },
        ],
      },
    };
  }
}

const decades = (_: uPlot, least: number, most: number): uPlot.Range.MinMax => [
  10 ** Math.min(0, Math.max(-2, Math.floor(Math.log10(least || 1)))),
  10 ** Math.max(2, Math.ceil(Math.log10(most || 1))),
];
const tens = (_: uPlot, __: number, least: number, most: number): number[] => {
  const [first, last] = [Math.round(Math.log10(least)), Math.round(Math.log10(most))];
  return Array.from({ length: last - first + 1 }, (___, index) => 10 ** (first + index));
};

type Colours = ReturnType<typeof colours>;

export const throughput = (rates: Rates): (readonly (number | null)[])[] => [rates.at, rates.ok, rates.fail, rates.info];
export const latency = (rates: Rates): (readonly (number | null)[])[] => [rates.at, rates.p50, rates.p99];
