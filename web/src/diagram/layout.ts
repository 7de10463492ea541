/** Where a time and a lane are on the canvas, in pixels, and which part of the run is in view. Pure. */

import type { Message, Run } from "./run.ts";

/** The heights of the axis, a row of faults, a lane, a lane's bar and a client's row. */
export const AXIS_HEIGHT = 22;
export const FAULT_HEIGHT = 15;
export const LANE_HEIGHT = 64;
export const BAR_HEIGHT = 9;
export const OPERATION_HEIGHT = 9;
const RIGHT_MARGIN = 10;
const MIN_SPAN_NS = 1e5;

export type Line = [x0: number, y0: number, x1: number, y1: number];

export class Layout {
  /** Where the names end and the time begins. */
  readonly left: number;
  /** Where the first lane begins and the last one ends. */
  readonly top: number;
  readonly bottom: number;
  readonly height: number;
  /** The clients' numbers, one for each row below the lanes. */
  readonly clients: number[];
  private readonly end: number;
  width = 0;
  from = 0;
  to = 1;

  constructor(run: Run) {
    const faultRows = Math.max(0, ...run.faults.map(([, , , row]) => row + 1));
    this.end = run.end;
    this.clients = [...new Set(run.operations.map(([client]) => client))].sort((a, b) => a - b);
    this.left = Math.max(64, ...run.lanes.map((name) => 20 + 8 * name.length));
    this.top = AXIS_HEIGHT + faultRows * FAULT_HEIGHT + 14;
    this.bottom = this.top + run.lanes.length * LANE_HEIGHT;
    this.height = this.bottom + this.clients.length * OPERATION_HEIGHT + 18;
  }

  /** The width that the time in view is spread over. */
  get room(): number {
    return this.width - this.left - RIGHT_MARGIN;
  }

  x(at: number): number {
    return this.left + ((at - this.from) / (this.to - this.from)) * this.room;
  }

  /** Returns the y of the middle of a lane. */
  y(lane: number): number {
    return this.top + lane * LANE_HEIGHT + LANE_HEIGHT / 2;
  }

  isInView(from: number, to = from): boolean {
    return from <= this.to && to >= this.from;
  }

  /** Returns a message's line. A message that did not arrive stops short of its receiver's lane. */
  getArrow({ sender, receiver, sent, arrived, fate }: Message): Line {
    const edge = receiver > sender ? BAR_HEIGHT / 2 : -BAR_HEIGHT / 2;
    const share = { arrived: 1, dropped: 0.82, underWay: 0.5 }[fate];
    const [x0, y0] = [this.x(sent), this.y(sender) + edge];
    const [x1, y1] = [this.x(arrived), this.y(receiver) - edge];
    return [x0, y0, fate === "underWay" ? x1 : x0 + (x1 - x0) * share, y0 + (y1 - y0) * share];
  }

  /** Brings this time into view, but does not move far beyond either end of the run. */
  show(from: number, to: number): void {
    const span = Math.max(to - from, MIN_SPAN_NS);
    this.from = Math.max(-span * 0.05, Math.min(from, this.end * 1.02 - span));
    this.to = this.from + span;
  }

  showAll(): void {
    this.show(-this.end * 0.01, this.end * 1.01);
  }

  /** Shows the 300 ms that lead up to `at`. */
  showUpTo(at: number): void {
    const span = Math.min(this.end, 3e8);
    this.show(at - span * 0.93, at + span * 0.07);
  }

  /** Moves by a share of the time in view. */
  move(share: number): void {
    const offset = share * (this.to - this.from);
    this.show(this.from + offset, this.to + offset);
  }

  /** Multiplies the time in view by `factor`. The time at `x` stays where it is. */
  zoom(factor: number, x = (this.left + this.width) / 2): void {
    const share = (x - this.left) / this.room;
    const fixed = this.from + share * (this.to - this.from);
    const span = Math.min((this.to - this.from) * factor, this.end * 1.1 || 1);
    this.show(fixed - share * span, fixed + (1 - share) * span);
  }
}
