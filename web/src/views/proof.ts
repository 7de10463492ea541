/** Draws why a check failed: a bar for each offending operation, and above them the values that the key could have had. */

import type { OffendingOperation, Proof } from "../model/contract.ts";
import { drawCycle } from "../ui/cycle.ts";
import { el, svg } from "../ui/dom.ts";
import { measureText } from "../ui/text.ts";
import { formatTime, formatDuration } from "../model/format.ts";

/** In units of 1/16 rem, as in all pictures. */
const STEP_WIDTH = 84;
const CHARACTER_WIDTH = 7.6;
const LINE_HEIGHT = 17;
const ROW_HEIGHT = 42;
const TOP = 22;
/** How many possible values of one period are written out. */
const MAX_VALUES = 3;

/** Returns the sorted times at which operations began or ended. Only their order matters, so the drawing spaces them evenly. */
export function listEventTimes(operations: readonly OffendingOperation[]): number[] {
  return [...new Set(operations.flatMap((operation) => [operation.fromMs, ...(operation.toMs === undefined ? [] : [operation.toMs])]))].sort((a, b) => a - b);
}

/** Shortens a value to `width` by cutting off its beginning, which says less than its end. */
const truncateStart = (text: string, width: number): string => {
  const maxLength = Math.max(2, Math.floor(width / CHARACTER_WIDTH));
  return text.length <= maxLength ? text : `…${text.slice(1 - maxLength)}`;
};

function describeOperation(operation: OffendingOperation, withTimes: boolean, zeroMs: number): string {
  const who = operation.member ? ` at ${operation.member}` : "";
  const when = withTimes ? ` (${formatTime(operation.fromMs, zeroMs, 1)} to ${formatTime(operation.toMs ?? operation.fromMs, zeroMs, 1)})` : "";
  return `client ${operation.client}${who} ${operation.did}${when}${operation.toMs === undefined ? " (no answer)" : ""}`;
}

function drawOperations(proof: Proof, zeroMs: number): SVGSVGElement {
  const operations = [...(proof.operations ?? [])].sort((a, b) => a.fromMs - b.fromMs);
  const times = listEventTimes(operations);
  const held = proof.held ?? [];
  const lines = Math.max(0, ...held.map((period) => Math.min(MAX_VALUES + 1, period.values.length)));
  const top = held.length ? TOP + lines * LINE_HEIGHT + 14 : 4;
  const labels = operations.map((operation) => describeOperation(operation, !!proof.holds, zeroMs));
  const labelWidths = labels.map((label) => measureText(label, 13, 650));
  const width = Math.ceil(Math.max(proof.holds ? 680 : 320, (times.length + 1) * STEP_WIDTH, ...labelWidths));
  const height = top + operations.length * ROW_HEIGHT + 6;
  const step = width / (times.length + 1);
  const x = (ms: number): number => (times.findLastIndex((time) => time <= ms) + 0.5) * step;
  const drawing = svg("svg", { viewBox: `0 0 ${width} ${height}`, role: "img", "aria-label": proof.why });
  drawing.style.width = `${width / 16}rem`;

  if (proof.holds) {
    const [left, right] = [x(Math.max(...operations.map((operation) => operation.fromMs))), x(Math.min(...operations.map((operation) => operation.toMs ?? Infinity)))];
    drawing.append(svg("rect", { class: "both", x: left, y: 0, width: right - left, height }));
  }
  const misfitEndMs = operations.find((operation) => operation.id === proof.misfit)?.toMs;
  if (misfitEndMs !== undefined) {
    const endX = x(misfitEndMs);
    // The cross ends the values that the key could hold or, without those, the operation that does not fit.
    const crossY = held.length ? TOP + 12 : top + operations.findIndex((operation) => operation.id === proof.misfit) * ROW_HEIGHT + 26;
    drawing.append(svg("g", { class: "end" }, svg("line", { x1: endX, x2: endX, y1: held.length ? TOP : 0, y2: height }),
      svg("path", { d: "M-6,-6 L6,6 M6,-6 L-6,6", transform: `translate(${endX + 14},${crossY})` })));
  }
  if (held.length) {
    drawing.append(svg("text", { class: "name", y: 14 }, `What ${proof.key ?? "the key"} could hold`));
    for (const [index, { fromMs, toMs, values }] of held.entries()) {
      const [left, periodWidth] = [x(fromMs), x(toMs) - x(fromMs)];
      const listed = values.length > MAX_VALUES + 1 ? [...values.slice(0, MAX_VALUES), `+${values.length - MAX_VALUES}`] : values;
      drawing.append(
        svg("g", { class: `held${index % 2 ? " odd" : ""}` }, svg("title", {}, values.join(" or ")),
          svg("rect", { x: left, y: TOP, width: Math.max(0, periodWidth - 1), height: lines * LINE_HEIGHT + 6 }),
          ...listed.map((value, line) =>
            svg("text", { x: left + 5, y: TOP + 15 + line * LINE_HEIGHT }, `${line ? "or " : ""}${truncateStart(value, periodWidth - (line ? 30 : 8))}`))),
      );
    }
  }
  operations.forEach((operation, row) => {
    const y = top + row * ROW_HEIGHT;
    const [left, right] = [x(operation.fromMs), operation.toMs === undefined ? width : x(operation.toMs)];
    const isMisfit = operation.id === proof.misfit;
    drawing.append(
      svg("g", { class: `guilty${operation.changes ? " changes" : ""}${isMisfit ? " misfit" : ""}${operation.toMs === undefined ? " open" : ""}` },
        svg("text", { x: Math.max(0, Math.min(left, width - (labelWidths[row] ?? 0))), y: y + 14 }, labels[row]),
        svg("rect", { x: left, y: y + 20, width: Math.max(4, right - left), height: 12, rx: 3 })),
    );
  });
  return drawing;
}

/** Draws boxes joined by arrows, the last of which leads back to the first. It is an HTML list, so that long text wraps. */
function drawDependencyCycle({ cycle: steps = [], premises = [] }: Proof): HTMLElement {
  return el("div", {},
    drawCycle(steps.map(({ operation, why }) => ({ name: operation, why }))),
    premises.length > 0 && el("details", {}, el("summary", {}, "Given that"), el("ul", {}, ...premises.map((text) => el("li", {}, text)))));
}

/** Returns the time at which the violation shows, if the proof has any operations or events. */
function findViolationMs({ operations = [], misfit, holds, events }: Proof): number | undefined {
  const misfitEndMs = operations.find((operation) => operation.id === misfit)?.toMs;
  if (misfitEndMs !== undefined) return misfitEndMs;
  if (holds) return Math.min(...operations.map((operation) => operation.toMs ?? Infinity));
  return operations[0]?.fromMs ?? events?.[0]?.atMs;
}

/** Draws a proof. `zeroMs` is the origin of displayed times, or 0 for the time of day. `seek` moves the replay to a time. */
export function drawProof(proof: Proof, zeroMs = 0, seek?: (ms: number) => void): HTMLElement {
  const operations = proof.operations ?? [];
  const violationMs = findViolationMs(proof);
  const firstMs = Math.min(...operations.map((operation) => operation.fromMs));
  const list = el("table", {},
    el("thead", {}, el("tr", {}, ...["began", "took", "client", proof.holds ? "pod" : "answered by", "what"].map((text) => el("th", { scope: "col" }, text)))),
    el("tbody", {}, ...operations.map((operation) =>
      el("tr", {}, el("td", {}, `+${formatDuration(operation.fromMs - firstMs)}`),
        el("td", {}, operation.toMs === undefined ? "no answer" : formatDuration(operation.toMs - operation.fromMs)),
        el("td", {}, operation.client), el("td", {}, operation.member ?? "", operation.term === undefined ? "" : `, term ${operation.term}`), el("td", {}, operation.did)))));
  return el(
    "article", { class: "proof" },
    el("p", { class: "why" }, proof.why),
    proof.cycle ? drawDependencyCycle(proof) : operations.length > 0
      && el("div", { class: "wide", tabindex: 0, role: "group", "aria-label": "Guilty operations" }, drawOperations(proof, zeroMs)),
    proof.holds && el("p", { class: "legend" }, "Each bar is one hold; both clients held the lock in the red area. The drawing shows order, not duration."),
    !proof.holds && !proof.cycle && operations.length > 0 && el("p", { class: "legend" },
      el("span", { class: "key changes" }, "changes something"), el("span", { class: "key reads" }, "only reads"),
      proof.misfit !== undefined && el("span", { class: "key misfit" }, "impossible"),
      el("span", {}, "A bar lasts from a client's request to its answer; an operation that succeeded took effect at some moment in between. The drawing shows order, not duration.")),
    !!proof.others && el("p", {}, `${proof.others.toLocaleString("en")} more are like this.`),
    !!proof.events?.length && el("ul", {}, ...proof.events.map((mark) => el("li", {}, el("time", {}, formatTime(mark.atMs, zeroMs, 1)), ` ${mark.message}`))),
    operations.length > 0 && el("details", {}, el("summary", {}, "As a list"),
      el("div", { class: "wide", tabindex: 0, role: "group", "aria-label": "The same as a list" }, list)),
    seek && violationMs !== undefined && el("button", { type: "button", click: () => seek(violationMs) }, "Show this moment"),
  );
}
