/** Draws all locks on one time axis, for the live page and the report.
 *
 * Positions are percentages, and the style sheet picks the wording that fits, so the same elements suit a phone and paper.
 */

import { formatCount, formatTime } from "../../model/format.ts";
import { el } from "../../ui/dom.ts";
import { measureText } from "../../ui/text.ts";
import type { Range } from "../picture.ts";
import { isServer } from "./causes.ts";
import type { FaultBar, Interval, LockChart, Tenure, Write } from "./chart-model.ts";
import { buildNotes, explainsAll, formatSeconds, getLengthMs } from "./notes.ts";

/** The widths in em for which locks.css has a class `needs-N`. */
const LABEL_WIDTHS = [2, 3, 4, 5, 6, 7, 8, 10, 12, 14, 16, 18, 21, 25, 30];
const LABEL_PADDING_EM = 0.6;
const BOLD_KINDS = /^(held|fault|remark|fate)/;
const TICK_STEPS_MS = [500, 1000, 2000, 5000, 10_000, 30_000, 60_000, 300_000, 900_000, 3_600_000];
const MAX_TICKS = 8;
/** The smallest share of the axis between two tenures of a lane that are both drawn, and between two late writes. */
const MIN_TENURE_DISTANCE = 0.002;
const MIN_WRITE_DISTANCE = 0.03;

const toShare = ({ fromMs, toMs }: Range, ms: number): number => Math.min(1, Math.max(0, (ms - fromMs) / (toMs - fromMs)));

/** Draws a box over an interval, with the first of the wordings that fits into it. */
function drawBox(range: Range, kind: string, { fromMs, untilMs }: Interval, ...wordings: string[]): HTMLElement {
  const share = toShare(range, untilMs) - toShare(range, fromMs);
  const labels = (share < 0.02 ? [] : wordings).map((text) => {
    const widthEm = measureText(text, 100, BOLD_KINDS.test(kind) ? 600 : 400) / 100 + LABEL_PADDING_EM;
    const needed = LABEL_WIDTHS.find((width) => width >= widthEm);
    return !!needed && el("span", { class: `needs-${needed}` }, text);
  });
  const box = el("div", { class: `box ${kind}`, title: wordings[0] }, ...labels);
  box.style.setProperty("left", `${100 * toShare(range, fromMs)}%`);
  box.style.setProperty("width", `${100 * share}%`);
  return box;
}

/** Draws a box like `drawBox`, but with its label in the widest part that no late write's arrow crosses. */
function drawCrossedBox(range: Range, kind: string, interval: Interval, writes: readonly Write[], ...wordings: string[]): HTMLElement[] {
  const { fromMs, untilMs } = interval;
  const crossingsMs = writes.map(({ atMs }) => atMs).filter((atMs) => fromMs < atMs && atMs < untilMs);
  if (!crossingsMs.length) return [drawBox(range, kind, interval, ...wordings)];
  const parts = [fromMs, ...crossingsMs].map((startMs, index) => ({ fromMs: startMs, untilMs: crossingsMs[index] ?? untilMs }));
  const widest = parts.reduce((best, part) => (getLengthMs(part) > getLengthMs(best) ? part : best));
  return [drawBox(range, kind, interval), drawBox(range, `${kind} label-only`, widest, ...wordings)];
}

const drawLane = (title: string, boxes: readonly HTMLElement[]): HTMLElement[] =>
  [el("span", { class: "lane-title", "aria-hidden": "true" }, title), el("div", { class: "track", "aria-hidden": "true" }, ...boxes)];

/** Drops the items that begin too soon after the one before to be told from it, unless they must stay. */
function thinOut<Item>(items: readonly Item[], getShare: (item: Item) => number, distance: number, mustStay = (_: Item): boolean => false): Item[] {
  let lastShare = -Infinity;
  return items.filter((item) => {
    if (getShare(item) - lastShare < distance && !mustStay(item)) return false;
    lastShare = getShare(item);
    return true;
  });
}

function drawFaultLanes(range: Range, faults: readonly FaultBar[]): HTMLElement[] {
  const rows: FaultBar[][] = [[]];
  for (const fault of faults.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const row = rows.find((bars) => bars.every((bar) => bar.untilMs <= fault.fromMs));
    if (row) row.push(fault);
    else rows.push([fault]);
  }
  return rows.flatMap((row, index) => drawLane(index ? "" : "fault", row.flatMap((bar, position) => {
    const what = `${bar.subject} ${bar.effect}`.trim();
    const wordings = [...(bar.timing ? [`${what} ${bar.timing}`] : []), what, bar.effect, ...(bar.effect.startsWith("cut ") ? ["cut"] : [])];
    // A kill is too short for its label.
    if (toShare(range, bar.untilMs) - toShare(range, bar.fromMs) > 0.15) return [drawBox(range, "fault", bar, ...wordings)];
    return [drawBox(range, "fault", bar), drawBox(range, "remark", { fromMs: bar.untilMs, untilMs: row[position + 1]?.fromMs ?? range.toMs }, ...wordings)];
  })));
}

const formatToken = (token: number | undefined): string => (token === undefined ? "no token" : `token ${token}`);

/** Draws one pod's tenures, and what followed each lease that ran out. */
function drawTenures(range: Range, tenures: readonly Tenure[], writes: readonly Write[]): HTMLElement[] {
  const isWide = (tenure: Tenure): boolean => !!tenure.expired || getLengthMs(tenure) > MIN_TENURE_DISTANCE * (range.toMs - range.fromMs);
  const drawn = thinOut(tenures, (tenure) => toShare(range, tenure.fromMs), MIN_TENURE_DISTANCE, isWide);
  return drawn.flatMap((tenure, index) => {
    if (tenure.count) return [drawBox(range, "many", tenure)];
    const token = formatToken(tenure.token);
    const bar = drawCrossedBox(range, "held", tenure, writes, `has the lock, ${token}`, token, ...(tenure.token === undefined ? [] : [String(tenure.token)]));
    if (!tenure.expired) return bar;
    const write = writes.find(({ own }) => own === tenure);
    const after = { fromMs: tenure.untilMs, untilMs: write?.atMs ?? drawn[index + 1]?.fromMs ?? range.toMs };
    const wordings = write ? ["lease ran out, but its write is still to come", "lease ran out, write still to come"] : [];
    return [...bar, ...drawCrossedBox(range, write ? "expired unaware" : "expired", after, writes, ...wordings, "lease ran out", "expired")];
  });
}

/** Draws what the storage saw before each late write, the write itself, and its fate. */
function drawStorage(range: Range, writes: readonly Write[], holder?: string): HTMLElement[] {
  return writes.flatMap(({ atMs, writer, accepted, token, highestToken, next }, index) => {
    const tone = accepted ? "tone-bad" : "tone-good";
    const fate = accepted ? "accepted" : "refused";
    const comparison = highestToken ? `${token} < ${highestToken}` : "older token";
    const reason = accepted ? formatToken(token) : comparison;
    const following = writes[index + 1];
    const after = { fromMs: atMs, untilMs: following ? Math.max(atMs, following.next?.fromMs ?? following.atMs) : range.toMs };
    const boxes = [
      drawBox(range, `fate ${tone}`, after, `late write ${fate}: ${reason}`, `${fate}: ${reason}`, fate),
      drawBox(range, `write ${tone} ${writer.startsWith(`${holder}/`) ? "of-holder" : ""}`, { fromMs: atMs, untilMs: atMs }),
    ];
    if (!next) return boxes;
    const newer = next.token === highestToken ? `token ${highestToken}` : `tokens ${next.token} to ${highestToken}`;
    let wordings = token === undefined ? ["sees no tokens, so it cannot order the holders", "sees no tokens", "no tokens"] : ["sees no higher token"];
    if (!accepted) wordings = highestToken ? [`sees the newer ${newer}`, newer, `sees ${highestToken}`] : ["sees newer tokens"];
    return [drawBox(range, "seen", { fromMs: Math.max(next.fromMs, writes[index - 1]?.atMs ?? 0), untilMs: atMs }, ...wordings), ...boxes];
  });
}

function drawLock(range: Range, chart: LockChart): HTMLElement {
  const { lock, hasTokens, tenures, outages, overlaps } = chart;
  const writes = thinOut(chart.writes, (write) => toShare(range, write.atMs), MIN_WRITE_DISTANCE);
  const drawPod = (place: string): HTMLElement[] =>
    drawTenures(range, tenures.filter(({ member }) => lock.pods.some((pod) => pod.name === member && pod.place === place)), writes);
  const waits = outages.flatMap((outage) => {
    const wait = `wait ${formatSeconds(getLengthMs(outage))}`;
    const reasons = outage.causes.filter((cause) => explainsAll(cause, outage)).map(({ text }) => `${wait}: ${text}`);
    return drawCrossedBox(range, "outage", outage, writes, ...reasons, wait, "wait");
  });
  const clashes = thinOut(overlaps, (overlap) => toShare(range, overlap.fromMs), MIN_TENURE_DISTANCE).map((overlap) => drawBox(range, "clash", overlap));
  const tokens = hasTokens !== undefined && el("small", {}, hasTokens ? "fencing tokens" : "no fencing token");
  return el("section", { class: "lock", "data-lock": lock.name },
    el("div", { class: "about" }, el("b", {}, lock.name), el("small", {}, formatCount(lock.pods.filter(isServer).length, "server")), tokens),
    el("div", { class: "lanes" },
      ...drawFaultLanes(range, chart.faults),
      ...drawLane("holder", drawPod("holder")),
      ...drawLane("others", [...waits, ...drawPod("clients"), ...clashes]),
      ...drawLane("storage", drawStorage(range, writes, lock.pods.find((pod) => pod.place === "holder")?.name))),
    el("p", { class: "notes" }, ...buildNotes(chart).map(({ tone, headline, why }) => el("span", {}, el("b", { class: `tone-${tone}` }, `${headline}:`), ` ${why}. `))));
}

function drawAxis(range: Range): HTMLElement {
  const { fromMs, toMs, zeroMs } = range;
  const stepMs = TICK_STEPS_MS.find((step) => (toMs - fromMs) / step <= MAX_TICKS) ?? toMs - fromMs;
  const ticks: HTMLElement[] = [];
  for (let index = Math.ceil((fromMs - zeroMs) / stepMs); zeroMs + index * stepMs < toMs; index++) {
    const atMs = zeroMs + index * stepMs;
    // A phone shows only every other tick, so a label may take two steps.
    ticks.push(drawBox(range, index % 2 ? "tick odd" : "tick", { fromMs: atMs, untilMs: atMs + 2 * stepMs }, formatTime(atMs, zeroMs, stepMs < 1000 ? 1 : 0)));
  }
  return el("div", { class: "lock time" }, el("div", { class: "lanes" }, ...drawLane("", ticks)));
}

export function drawCharts(charts: readonly LockChart[], range: Range): HTMLElement {
  const drawKey = (kind: string, text: string): HTMLElement => el("span", {}, el("i", { class: kind }), text);
  return el("figure", { class: "lock-chart", "aria-label": "The locks over time" },
    ...charts.map((chart) => drawLock(range, chart)),
    drawAxis(range),
    el("figcaption", { class: "legend" },
      drawKey("held", "a client has the lock, on a valid lease"),
      charts.some(({ tenures }) => tenures.some((tenure) => tenure.count)) && drawKey("many", "many short turns"),
      charts.some(({ overlaps }) => overlaps.length) && drawKey("clash", "two holders at once"),
      el("span", {}, "A late write reaches the storage after another client has taken the lock. A fencing token is a number that grows with each holder.")));
}
