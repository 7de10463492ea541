/** Draws the part of a run that is in view: faults at the top, a lane for each member, clients at the bottom. */

import { AXIS_HEIGHT, BAR_HEIGHT, FAULT_HEIGHT, LANE_HEIGHT, type Layout, type Line, OPERATION_HEIGHT } from "./layout.ts";
import type { Order } from "./order.ts";
import { type Filter, isShown, formatMs, type Run } from "./run.ts";

const FONT = "12px system-ui, sans-serif";
const SMALL_FONT = "9px system-ui, sans-serif";
const NAME_FONT = "600 13px system-ui, sans-serif";
const MARK_COLOURS: Record<string, string> = { disk: "fault", mark: "soft" };
const LABEL_WIDTH = 240;
/** How far from its sender's lane a message's label may be, in pixels. */
const LABEL_DISTANCES = [12, 26, 40, 76, 90, 104];

/** An area that has a tooltip. */
interface TooltipArea {
  box: [left: number, top: number, right: number, bottom: number];
  text: string;
}

export class Painter {
  private readonly pen: CanvasRenderingContext2D;
  private readonly run: Run;
  private readonly layout: Layout;
  private readonly style = getComputedStyle(document.documentElement);
  private tooltips: TooltipArea[] = [];

  constructor(canvas: HTMLCanvasElement, run: Run, layout: Layout) {
    const pen = canvas.getContext("2d");
    if (!pen) throw new Error("this browser cannot draw on a canvas");
    this.pen = pen;
    this.run = run;
    this.layout = layout;
  }

  draw(filter: Filter, order: Order | undefined): void {
    const { pen } = this;
    const { left, width, height } = this.layout;
    const scale = window.devicePixelRatio || 1;
    pen.canvas.width = width * scale; // This also clears the canvas.
    pen.canvas.height = height * scale;
    pen.canvas.style.height = `${height}px`;
    pen.setTransform(scale, 0, 0, scale, 0, 0);
    pen.font = FONT;
    this.tooltips = [];
    this.drawAxis();

    pen.save();
    pen.beginPath();
    pen.rect(left, 0, width - left, height);
    pen.clip();
    if (order) this.drawCone(order);
    this.drawFaults();
    this.drawSpans();
    this.drawCrashes();
    this.drawMessages(filter);
    if (this.run.focus) this.drawLabels(filter);
    this.drawCommits();
    this.drawMarks();
    this.drawPhases();
    this.drawOperations();
    if (order) this.drawChosenRing(order);
    pen.restore();
    this.drawNames();
  }

  /** Returns the tooltip of what was drawn last at a point. */
  findTooltip(x: number, y: number): string | undefined {
    return this.tooltips.findLast(({ box: [left, top, right, bottom] }) => x >= left && x <= right && y >= top && y <= bottom)?.text;
  }

  private drawAxis(): void {
    const { layout } = this;
    // About ten ticks, at a round distance.
    const tenth = (layout.to - layout.from) / 10;
    const power = 10 ** Math.floor(Math.log10(tenth));
    const step = [power, 2 * power, 5 * power].find((round) => round >= tenth) ?? 10 * power;
    const digits = Math.max(0, -Math.floor(Math.log10(step / 1e6)));
    const last = Math.min(layout.to, this.run.end);
    for (let at = Math.ceil(Math.max(layout.from, 0) / step) * step; at <= last; at += step) {
      const x = layout.x(at);
      this.drawLine([x, AXIS_HEIGHT - 5, x, layout.height], "line", 0.7);
      this.drawText(`${formatMs(at, digits)} ms`, x, 13, "soft", FONT, "center");
    }
  }

  private drawNames(): void {
    const { layout } = this;
    this.run.lanes.forEach((name, lane) => this.drawText(name, 10, layout.y(lane) + 4, "ink", NAME_FONT));
    if (layout.clients.length) this.drawText("clients", 10, layout.bottom + 9, "soft");
  }

  private drawFaults(): void {
    const { layout } = this;
    for (const [from, to, text, row, next] of this.run.faults) {
      const left = layout.x(from);
      // The label of a fault that has ended may still reach into view.
      if (from > layout.to || (to < layout.from && left + 200 < layout.left)) continue;
      const right = Math.max(layout.x(to), left + 3);
      const top = AXIS_HEIGHT + row * FAULT_HEIGHT;
      this.fillBox(left, top, right - left, FAULT_HEIGHT - 2, "fault", 0.25);
      this.fillBox(left, top, 3, FAULT_HEIGHT - 2, "fault");
      const start = Math.max(left, layout.left) + 6;
      const limit = next === null ? layout.width : Math.min(layout.x(next), layout.width);
      this.drawText(this.truncate(text.replace("FAULT ", ""), limit - start - 4), start, top + 10, "ink");
      this.tooltips.push({ box: [left, top, Math.max(right, Math.min(left + 120, limit)), top + FAULT_HEIGHT], text });
    }
  }

  private drawSpans(): void {
    const { layout, run } = this;
    for (const [lane, from, to, state, term] of run.spans) {
      if (!layout.isInView(from, to)) continue;
      const [left, right] = this.clip(from, to);
      const y = layout.y(lane);
      if (state === "down") {
        this.drawLine([left, y, right, y], "down", 1);
      } else {
        const colour = state === "paused" ? "paused" : (run.states[state] ?? "follower");
        const termLabel = term ? `t${term}` : "";
        const label = state === "paused" ? "paused" : termLabel;
        this.fillBox(left, y - BAR_HEIGHT / 2, Math.max(right - left, 1), BAR_HEIGHT, colour);
        if (right - left > 26) this.drawText(label, left + 4, y + 3, colour === "follower" ? "soft" : "on-bar", SMALL_FONT);
      }
      const text = `${run.lanes[lane]}: ${state}${term ? `, term ${term}` : ""}\n${formatMs(from)} to ${formatMs(to)} ms`;
      this.tooltips.push({ box: [left, y - BAR_HEIGHT, right, y + BAR_HEIGHT], text });
    }
  }

  private drawCrashes(): void {
    for (const [lane, at, text] of this.run.crashes) {
      if (!this.layout.isInView(at)) continue;
      const [x, y] = [this.layout.x(at), this.layout.y(lane)];
      this.drawCross(x, y, 5, "down", 2.5);
      this.tooltips.push({ box: [x - 7, y - 8, x + 7, y + 8], text });
    }
  }

  private drawMessages(filter: Filter): void {
    const { pen, layout } = this;
    for (const message of this.run.messages) {
      if (!layout.isInView(message.sent, message.arrived) || !isShown(message, filter)) continue;
      const { fate, routine } = message;
      const arrow = layout.getArrow(message);
      const [x0, y0, x, y] = arrow;
      let colour = routine ? "beat" : "message";
      if (fate === "dropped") colour = "lost";
      pen.globalAlpha = routine ? 0.6 : 0.85;
      pen.setLineDash(fate === "underWay" ? [4, 3] : []);
      this.drawLine(arrow, colour, routine ? 0.6 : 1);
      pen.setLineDash([]);
      if (fate === "dropped") this.drawCross(x, y, 3, colour, 1.2);
      if (fate === "arrived") {
        const angle = Math.atan2(y - y0, x - x0);
        const getBarb = (offset: number): [number, number] => [x - 6 * Math.cos(angle + offset), y - 6 * Math.sin(angle + offset)];
        this.fillPolygon([[x, y], getBarb(-0.35), getBarb(0.35)], colour);
      }
      pen.globalAlpha = 1;
    }
  }

  /** Writes each message's text beside its arrow, where there is room. Lost messages get their labels first. */
  private drawLabels(filter: Filter): void {
    const { layout } = this;
    const visible = this.run.messages.filter((message) => layout.isInView(message.sent) && isShown(message, filter));
    const taken: TooltipArea["box"][] = [];
    for (const message of visible.toSorted((a, b) => Number(b.fate === "dropped") - Number(a.fate === "dropped"))) {
      const [x0, y0, x1, y1] = layout.getArrow(message);
      for (const distance of LABEL_DISTANCES) {
        if (distance > Math.abs(y1 - y0) - 4) break;
        const share = distance / Math.abs(y1 - y0);
        const [x, y] = [x0 + (x1 - x0) * share + 5, y0 + (y1 - y0) * share];
        const text = this.truncate(message.text, Math.min(LABEL_WIDTH, layout.width - x));
        const right = x + this.pen.measureText(text).width;
        if (taken.some((box) => x < box[2] && right > box[0] && y - 6 < box[3] && y + 6 > box[1])) continue;
        taken.push([x, y - 6, right, y + 6]);
        this.drawText(text, x, y + 4, message.fate === "dropped" ? "lost" : "ink");
        break;
      }
    }
  }

  private drawCommits(): void {
    const { layout, run } = this;
    let labelled = { lane: -1, x: -Infinity };
    for (const [lane, at, index] of run.commits) {
      if (!layout.isInView(at)) continue;
      const [x, y] = [layout.x(at), layout.y(lane) + BAR_HEIGHT / 2];
      this.drawLine([x, y, x, y + 5], "ink", 1);
      if (x - labelled.x > 22 || lane !== labelled.lane) {
        this.drawText(String(index), x, y + 14, "soft", SMALL_FONT, "center");
        labelled = { lane, x };
      }
      this.tooltips.push({ box: [x - 3, y, x + 3, y + 8], text: `${run.lanes[lane]} knows entries up to ${index} as committed` });
    }
  }

  private drawMarks(): void {
    const { layout } = this;
    for (const [lane, at, kind, text] of this.run.marks) {
      if (!layout.isInView(at)) continue;
      const x = layout.x(at);
      if (kind === "violation") {
        this.drawLine([x, AXIS_HEIGHT, x, layout.height], "violation", 2);
        this.tooltips.push({ box: [x - 4, AXIS_HEIGHT, x + 4, layout.height], text });
      } else {
        const y = lane < 0 ? layout.top - 6 : layout.y(lane) - BAR_HEIGHT / 2 - 6;
        this.fillPolygon([[x, y - 4], [x + 4, y], [x, y + 4], [x - 4, y]], MARK_COLOURS[kind] ?? "candidate");
        this.tooltips.push({ box: [x - 5, y - 5, x + 5, y + 5], text });
      }
    }
  }

  private drawPhases(): void {
    const { layout } = this;
    for (const [at, text] of this.run.phases) {
      if (!layout.isInView(at)) continue;
      const x = layout.x(at);
      this.drawLine([x, AXIS_HEIGHT, x, layout.bottom], "soft", 1);
      this.drawText(text, x + 4, layout.top - 2, "soft");
    }
  }

  private drawOperations(): void {
    const { layout } = this;
    for (const [client, from, to, request, reply] of this.run.operations) {
      if (!layout.isInView(from, to)) continue;
      const left = layout.x(from);
      const right = Math.max(layout.x(to), left + 2);
      const y = layout.bottom + layout.clients.indexOf(client) * OPERATION_HEIGHT;
      this.fillBox(left, y, right - left, OPERATION_HEIGHT - 3, "read", reply === "no answer" ? 0.35 : 0.9);
      this.tooltips.push({ box: [left, y - 1, right, y + OPERATION_HEIGHT - 2], text: `client ${client} asks ${request}\nhears ${reply}` });
    }
  }

  /** Shades each lane by what is before the chosen step, concurrent with it and after it. */
  private drawCone({ cone }: Order): void {
    cone.forEach(({ past, future }, lane) => {
      const top = this.layout.y(lane) - LANE_HEIGHT / 2 + 2;
      const sections = [["before", 0, past], ["concurrent", past, future], ["after", future, this.run.end]] as const;
      for (const [side, from, to] of sections) {
        const [left, right] = this.clip(from, to);
        if (right <= left) continue;
        this.fillBox(left, top, right - left, LANE_HEIGHT - 4, side, side === "concurrent" ? 0.28 : 0.13);
        if (right - left > this.pen.measureText(side).width + 8) this.drawText(side, left + 4, top + 12, side);
      }
    });
  }

  private drawChosenRing({ chosen }: Order): void {
    const { pen, layout } = this;
    pen.strokeStyle = this.getColour("ink");
    pen.lineWidth = 2.5;
    pen.beginPath();
    pen.arc(layout.x(chosen.at), layout.y(chosen.lane), 9, 0, 2 * Math.PI);
    pen.stroke();
  }

  // Shapes. A colour is the name of a variable in diagram.css.

  private getColour(name: string): string {
    return this.style.getPropertyValue(`--${name}`).trim();
  }

  private clip(from: number, to: number): [left: number, right: number] {
    const { layout } = this;
    return [Math.max(layout.x(from), layout.left), Math.min(layout.x(to), layout.width)];
  }

  private drawLine([x0, y0, x1, y1]: Line, colour: string, thickness: number): void {
    const { pen } = this;
    pen.strokeStyle = this.getColour(colour);
    pen.lineWidth = thickness;
    pen.beginPath();
    pen.moveTo(x0, y0);
    pen.lineTo(x1, y1);
    pen.stroke();
  }

  private drawCross(x: number, y: number, size: number, colour: string, thickness: number): void {
    this.drawLine([x - size, y - size, x + size, y + size], colour, thickness);
    this.drawLine([x - size, y + size, x + size, y - size], colour, thickness);
  }

  private fillBox(left: number, top: number, width: number, height: number, colour: string, opacity = 1): void {
    const { pen } = this;
    pen.fillStyle = this.getColour(colour);
    pen.globalAlpha = opacity;
    pen.fillRect(left, top, width, height);
    pen.globalAlpha = 1;
  }

  private fillPolygon(corners: [x: number, y: number][], colour: string): void {
    const { pen } = this;
    pen.fillStyle = this.getColour(colour);
    pen.beginPath();
    for (const [x, y] of corners) pen.lineTo(x, y);
    pen.fill();
  }

  private drawText(text: string, x: number, y: number, colour: string, font = FONT, align: CanvasTextAlign = "left"): void {
    const { pen } = this;
    pen.fillStyle = this.getColour(colour);
    pen.textAlign = align;
    pen.font = font;
    pen.fillText(text, x, y);
    pen.font = FONT; // Texts are measured in this one.
  }

  private truncate(text: string, room: number): string {
    if (this.pen.measureText(text).width <= room) return text;
    for (let length = text.length; length > 1; length--) {
      const short = `${text.slice(0, length)}…`;
      if (this.pen.measureText(short).width <= room) return short;
    }
    return "";
  }
}
