/** The upper half of the timeline: the phases of a run, faults as bands, and a lane for each member. */

import { formatHolder } from "../model/clashes.ts";
import type { Overlap } from "../model/clashes.ts";
import { getColours } from "../ui/colours.ts";
import type { Fault, Mark, PhaseSpan } from "../model/contract.ts";
import { isCandidate } from "../model/history.ts";
import type { Span } from "../model/history.ts";
import { humanize } from "../model/format.ts";
import { groupByWorkload, formatPods } from "../model/workloads.ts";

export interface Lane {
  /** The label at the left. */
  name: string;
  system: string;
  member: string;
  spans: readonly Span[];
  overlaps?: readonly Overlap[];
  /** The label of a leader's span, if it is not "leads". */
  leads?: string;
}

export interface Rows {
  fromMs: number;
  toMs: number;
  /** The end of the history, where open spans stop. */
  endMs: number;
  phases: readonly PhaseSpan[];
  faults: readonly Fault[];
  lanes: readonly Lane[];
  marks: readonly Mark[];
  /** The wordings of a fault's label, from the longest to the shortest. */
  labels: (fault: Fault) => string[];
}

export interface Dimensions {
  width: number;
  gutter: number;
  /** The height of one lane. The font size is 0.55 times that. */
  row: number;
}

/** Overlapping faults get separate rows, up to this number. */
const MAX_FAULT_ROWS = 3;
/** Pixels between a label and a band that is not its own. */
const LABEL_GAP = 12;

/** The most pods of a system that get a lane each, counting replaced pods. */
const MAX_LANES = 16;

/** Returns a lane for each pod, ordered by workload. With many pods, returns a lane for each workload and each pod that has led. */
export function chooseLanes(podLanes: readonly (Lane & { workload: string })[], isLarge: boolean, getWorkloadLane: (name: string) => Lane): Lane[] {
  const groups = [...groupByWorkload(podLanes, Infinity)];
  if (!isLarge && podLanes.length <= MAX_LANES) return groups.flatMap(([, lanes]) => lanes);
  const lanes = groups.map(([name]) => getWorkloadLane(name));
  // If even the workloads are too many, those that lost a pod are kept.
  const hasLostPod = ({ spans }: Lane): number => Number(spans.some((span, index) => (span.pods?.up ?? 0) < (spans[index - 1]?.pods?.up ?? 0)));
  const kept = new Set([...lanes].sort((a, b) => hasLostPod(b) - hasLostPod(a)).slice(0, 2 * MAX_LANES));
  const leaders = podLanes.filter((lane) => lane.spans.some((span) => span.leads)).slice(0, MAX_LANES);
  return [...lanes.filter((lane) => kept.has(lane)), ...leaders];
}

/** Returns where a fault's band ends: at its actual end, or else at its planned end but not after `endMs`. */
export const getFaultEndMs = (fault: Fault, endMs: number): number => fault.endedMs ?? Math.min(endMs, fault.endsMs ?? endMs);

/** Distributes faults over rows so that none overlap within a row. Faults that fit into no row are left out. */
export function stackFaults(faults: readonly Fault[], endMs: number): Fault[][] {
  const rows: Fault[][] = [];
  for (const fault of [...faults].sort((a, b) => (a.beganMs ?? 0) - (b.beganMs ?? 0))) {
    const freeRow = rows.find((row) => getFaultEndMs(row.at(-1) as Fault, endMs) <= (fault.beganMs ?? 0));
    if (freeRow) freeRow.push(fault);
    else if (rows.length < MAX_FAULT_ROWS) rows.push([fault]);
  }
  return rows;
}

/**
 * Returns where each band's label goes: inside the band, else directly after or before it, else wherever most of it fits.
 *
 * `bands` has each band's left edge and width, in order. A label between two bands stays clear of the band that is not its own.
 */
export function placeLabels(
  bands: readonly [number, number][], labelWidths: readonly number[], from: number, until: number,
): { left: number; width: number; inside: boolean }[] {
  let freeFrom = from;
  return bands.map(([left, bandWidth], index) => {
    const labelWidth = labelWidths[index] ?? 0;
    const next = bands[index + 1]?.[0];
    const after = Math.min(labelWidth, (next === undefined ? until : next - LABEL_GAP) - left - bandWidth);
    const before = Math.min(labelWidth, left - freeFrom);
    const inside = { left, width: bandWidth, inside: true };
    const candidates = [inside, { left: left + bandWidth, width: after, inside: false }, { left: left - before, width: before, inside: false }];
    const best = candidates.find((candidate) => candidate.width >= labelWidth) ?? candidates.reduce((widest, other) => (other.width > widest.width ? other : widest));
    freeFrom = Math.max(left + bandWidth, best.left + best.width) + LABEL_GAP;
    return best;
  });
}

export const computeHeight = (rows: Rows, { row }: Dimensions): number =>
  row * ((rows.phases.length ? 1 : 0) + Math.max(1, stackFaults(rows.faults, rows.endMs).length) + rows.lanes.length) + 4;

export function drawLanes(context: CanvasRenderingContext2D, rows: Rows, dimensions: Dimensions): void {
  const { width, gutter, row } = dimensions;
  const colours = getColours();
  const x = (ms: number): number => gutter + ((ms - rows.fromMs) * (width - gutter)) / (rows.toMs - rows.fromMs);
  const fontSize = Math.round(row * 0.55);
  let y = 0;
  context.textBaseline = "middle";

  const drawRowName = (text: string): void => {
    context.font = `${fontSize}px ${colours.font}`;
    context.fillStyle = colours.soft;
    context.textAlign = "right";
    context.fillText(text, gutter - fontSize * 0.7, y + row / 2, gutter - fontSize);
    context.textAlign = "left";
  };
  const drawBar = (from: number, until: number, colour: string, inset: number): [number, number] => {
    const left = Math.max(gutter, x(from));
    const barWidth = Math.max(1.5, Math.min(width, x(until)) - left);
    context.fillStyle = colour;
    context.fillRect(left, y + inset, barWidth, row - 2 * inset);
    return [left, barWidth];
  };
  /** Draws the first of `long` and `shorter` that fits into the bar. If none fits, there is only the tooltip. */
  const drawLabel = (long: string, left: number, barWidth: number, colour: string, weight = 500, ...shorter: string[]): void => {
    context.font = `${weight} ${fontSize}px ${colours.font}`;
    const fitted = barWidth > fontSize && [long, ...shorter].find((text) => context.measureText(text).width <= barWidth - fontSize);
    if (!fitted) return;
    context.fillStyle = colour;
    context.fillText(fitted, left + fontSize / 2, y + row / 2 + 0.5);
  };
  const isVisible = (from: number, until: number): boolean => until > rows.fromMs && from < rows.toMs;

  if (rows.phases.length) {
    drawRowName("phase");
    rows.phases.forEach(({ name: phase, beganMs, endedMs = rows.endMs }, index) => {
      if (!isVisible(beganMs, endedMs)) return;
      const [left, barWidth] = drawBar(beganMs, endedMs, index % 2 ? colours.page : colours.line, 2);
      drawLabel(humanize(phase), left, barWidth, colours.ink);
    });
    y += row;
  }

  const stacked = stackFaults(rows.faults, rows.endMs);
  const top = y;
  drawRowName("faults");
  for (const faults of stacked) {
    const visible = faults.filter((fault) => isVisible(fault.beganMs ?? 0, getFaultEndMs(fault, rows.endMs)));
    const bands = visible.map((fault) => drawBar(fault.beganMs ?? 0, getFaultEndMs(fault, rows.endMs), colours.cut, 2));
    context.font = `600 ${fontSize}px ${colours.font}`;
    const measureLabel = (label = ""): number => context.measureText(label).width + fontSize + 1;
    const wordings = visible.map(rows.labels);
    // First choose the longest wording that fits, then position that wording.
    const labels = placeLabels(bands, wordings.map(([long]) => measureLabel(long)), gutter, width)
      .map(({ width: room }, index) => wordings[index]?.find((label) => measureLabel(label) <= room));
    placeLabels(bands, labels.map(measureLabel), gutter, width).forEach(({ left, width: room, inside }, index) =>
      drawLabel(labels[index] ?? "", left, room, inside ? colours.page : colours.cut, 600));
    y += row;
  }
  if (!stacked.length) y += row;
  const height = row * rows.lanes.length;
  context.fillStyle = colours.band;
  for (const fault of rows.faults) {
    const left = Math.max(gutter, x(fault.beganMs ?? 0));
    const right = Math.min(width, x(getFaultEndMs(fault, rows.endMs)));
    if (right > left) context.fillRect(left, y, right - left, height);
  }

  for (const { name: title, system, member, spans, overlaps = [], leads = "leads" } of rows.lanes) {
    drawRowName(title);
    for (const span of spans) {
      const until = span.toMs ?? rows.endMs;
      if (!isVisible(span.fromMs, until)) continue;
      if (!span.reachable) {
        const left = Math.max(gutter, x(span.fromMs));
        const room = Math.min(width, x(until)) - left;
        context.font = `500 ${fontSize}px ${colours.font}`;
        const labelWidth = context.measureText("no answer").width + fontSize;
        const lineFrom = labelWidth <= room ? labelWidth : 0;
        context.fillStyle = colours.line;
        context.fillRect(left + lineFrom, y + row / 2 - 0.5, room - lineFrom, 1);
        drawLabel("no answer", left, room, colours.soft);
      } else if (span.pods) {
        const { up, all } = span.pods;
        const [left, barWidth] = drawBar(span.fromMs, until, up < all ? colours.candidate : colours.line, 3);
        if (up < all) drawLabel(`${up} of ${formatPods(all)} up`, left, barWidth, colours.page, 600, `${up} of ${all}`, String(up));
        else drawLabel(`${formatPods(all)} up`, left, barWidth, colours.ink, 500, String(all));
      } else if (span.holder !== undefined) {
        const [left, barWidth] = drawBar(span.fromMs, until, colours.leader, 3);
        drawLabel(span.holder, left, barWidth, colours["on-leader"], 600);
      } else if (span.leads) {
        const [left, barWidth] = drawBar(span.fromMs, until, colours.leader, 2);
        const term = span.term === undefined ? [] : [`${leads}, term ${span.term}`, `term ${span.term}`, String(span.term)];
        drawLabel(term[0] ?? leads, left, barWidth, colours["on-leader"], 600, ...term);
      } else if (isCandidate(span.role)) drawBar(span.fromMs, until, colours.candidate, row * 0.28);
      else drawBar(span.fromMs, until, colours.follower, row * 0.4);
    }
    const visible = overlaps.filter((overlap) => isVisible(overlap.fromMs, overlap.toMs ?? rows.endMs));
    for (const overlap of visible) drawBar(overlap.fromMs, overlap.toMs ?? rows.endMs, colours.cut, 1);
    // The bars are mostly too narrow for text, so the first one's holders are named before it.
    if (visible[0]) {
      const text = `${visible[0].holders.map((hold) => formatHolder(system, hold)).join(" and ")} `;
      context.font = `600 ${fontSize}px ${colours.font}`;
      context.fillStyle = colours.cut;
      const left = x(visible[0].fromMs) - context.measureText(text).width;
      if (left > gutter) context.fillText(text, left, y + row / 2 + 0.5);
    }
    for (const mark of rows.marks) {
      if (mark.member !== member || mark.of !== system || mark.event !== "ElectionStarted" || !isVisible(mark.atMs, mark.atMs + 1)) continue;
      context.fillStyle = colours.candidate;
      context.fillRect(x(mark.atMs) - 0.75, y + 3, 1.5, row - 6);
    }
    y += row;
  }

  // Thousands of alarms may come in a row. Skipping those that would overlap keeps the lanes visible.
  let freeFrom = 0;
  for (const mark of rows.marks) {
    if (mark.weight !== "alarm" || !isVisible(mark.atMs, mark.atMs + 1) || x(mark.atMs) < freeFrom) continue;
    const at = x(mark.atMs);
    freeFrom = at + row;
    context.fillStyle = colours.cut;
    context.fillRect(at - 1, top, 2, y - top);
    context.beginPath();
    context.moveTo(at, top + 1);
    context.lineTo(at + row / 2, top + row / 2);
    context.lineTo(at, top + row - 1);
    context.lineTo(at - row / 2, top + row / 2);
    context.fill();
    context.fillStyle = colours.page;
    context.fillRect(at - 1, top + row * 0.25, 2, row * 0.3);
    context.fillRect(at - 1, top + row * 0.63, 2, 2);
  }
}
