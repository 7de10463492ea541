/** One order on its way through the steps, and back through their compensations.
 *
 * A real order takes some milliseconds, so the picture follows one at a time, in slow motion. It prefers one that
 * is stuck, and then one that was compensated.
 */

import type { Key, Mark, Member, Tone } from "../../model/contract.ts";
import { el } from "../../ui/dom.ts";
import type { Appearance, Panel, Scene } from "../picture.ts";
import { getOrder, getRole, getTotals, shortenOrder, getWork } from "./work.ts";

const STEPS = [
  { service: "inventory", action: "reserve", done: "reserved", refused: "outOfStock", refusal: "sold out", undo: "release", undone: "released" },
  { service: "payments", action: "charge", done: "charged", refused: "declined", refusal: "declined", undo: "refund", undone: "refunded" },
  { service: "shipping", action: "ship", done: "shipped", refused: "undeliverable", refusal: "refused", undo: "recall", undone: "recalled" },
];
/** The orders service is at both ends. */
const COLUMNS = ["orders", ...STEPS.map((step) => step.service), "orders"];
const FORWARD_ACTIONS = ["place", ...STEPS.map((step) => step.action), "confirm"];
const BACKWARD_ACTIONS = ["close", ...STEPS.map((step) => step.undo), "cancel"];
const LAST_COLUMN = COLUMNS.length - 1;

export const LEGEND: Key[] = [
  { text: "→ the order's step", sign: "dot", tone: "good" },
  { text: "← its compensation", sign: "dot", tone: "warn" },
];

const STEP_MS = 450;
const LINGER_MS = 1200;
/** Summaries come once a second from each member, so a shorter silence means nothing. */
const STUCK_MS = 2500;
const MAX_FOLLOW_MS = 15_000;
const MAX_ORDERS = 300;

interface OrderTrace {
  order: string;
  item: string;
  /** How often each result, or `EVENT action`, was reported. */
  results: Map<string, number>;
  lastReportMs: number;
  wasShown: boolean;
}

export interface Sagas {
  /** The latest orders, oldest first. */
  traces: Map<string, OrderTrace>;
  followed?: { trace: OrderTrace; sinceMs: number };
}

type ShopScene = Scene<{ sagas: Sagas }>;

export interface Stop {
  column: number;
  addBackward: boolean;
  text: string;
  tone: Tone;
}

function isOpen({ results }: OrderTrace): boolean {
  if (results.has("cancelled")) return false;
  return results.has("cancelling") || (results.has("pending") && !results.has("confirmed") && !results.has("rejected"));
}

const isStuck = (trace: OrderTrace, atMs: number): boolean => isOpen(trace) && atMs - trace.lastReportMs > STUCK_MS;

/** Returns the stops that an order has made, and the stop that it waits for. Later stops fill the gap that a lost summary leaves. */
export function listStops(trace: OrderTrace): Stop[] {
  const { results } = trace;
  const formatResult = (result: string): string => ((results.get(result) ?? 0) > 1 ? `${result} ×${results.get(result)}` : result);
  const getTone = (result: string, defaultTone: Tone): Tone => ((results.get(result) ?? 0) > 1 ? "bad" : defaultTone);
  const confirmed = ["confirmed", "cancelling", "cancelled"].some((state) => results.has(state));
  const reached = STEPS.map((step) => confirmed || results.has(step.done) || results.has(step.refused) || results.has(`StepTimedOut ${step.action}`)).lastIndexOf(true);
  const stops: Stop[] = [{ column: 0, addBackward: false, text: "placed", tone: "good" }];
  const addForward = (column: number, text: string, tone: Tone): number => stops.push({ column, addBackward: false, text, tone });
  const addBackward = (column: number, text: string, tone: Tone): number => stops.push({ column, addBackward: true, text, tone });

  /** The first column on the way back, once the order has turned round. */
  let firstBackColumn: number | undefined;
  for (const [index, step] of STEPS.slice(0, reached + 1).entries()) {
    const timedOut = results.has(`StepTimedOut ${step.action}`);
    if (results.has(step.refused)) addForward(index + 1, step.refusal, "bad");
    else if (timedOut && !results.has(step.done)) addForward(index + 1, "timed out", "bad");
    else addForward(index + 1, formatResult(step.done), getTone(step.done, "good"));
    if (timedOut || results.has(step.refused)) firstBackColumn = timedOut ? index + 1 : index;
  }
  if (confirmed) addForward(LAST_COLUMN, "confirmed", "good");
  if (results.has("cancelling") || results.has("cancelled")) {
    addBackward(LAST_COLUMN, "cancel", "warn");
    firstBackColumn = STEPS.length;
  }
  if (firstBackColumn === undefined) {
    if (isOpen(trace)) addForward(reached + 2, "waits", "plain");
    return stops;
  }
  for (let column = firstBackColumn; column > 0; column--) {
    const step = STEPS[column - 1] as (typeof STEPS)[number];
    if (isOpen(trace) && !STEPS.slice(0, column).some((later) => results.has(later.undone))) {
      addBackward(column, "waits", "plain");
      return stops;
    }
    addBackward(column, results.has(`CompensatedEarly ${step.undo}`) ? "left a note" : formatResult(step.undone), getTone(step.undone, "warn"));
  }
  if (isOpen(trace)) addBackward(0, "waits", "plain");
  else addBackward(0, confirmed ? "cancelled" : "rejected", "warn");
  for (const [index, step] of STEPS.entries()) {
    if (results.has(`LateStepIgnored ${step.action}`)) addForward(index + 1, "late, ignored", "info");
  }
  return stops;
}

function recordResult(sagas: Sagas, order: string, item: string, result: string, atMs: number): OrderTrace {
  const trace = sagas.traces.get(order) ?? { order, item, results: new Map(), lastReportMs: atMs, wasShown: false };
  trace.results.set(result, (trace.results.get(result) ?? 0) + 1);
  trace.lastReportMs = atMs;
  trace.item ||= item;
  sagas.traces.set(order, trace);
  if (sagas.traces.size > MAX_ORDERS) sagas.traces.delete(sagas.traces.keys().next().value as string);
  return trace;
}

function follow(sagas: Sagas, trace: OrderTrace | undefined, atMs: number): void {
  if (!trace) return;
  trace.wasShown = true;
  sagas.followed = { trace, sinceMs: atMs };
}

/** Follows another order once the current one was shown to its end, or at once if it is finished and another is stuck. */
function followNextOrder(sagas: Sagas, atMs: number): void {
  const { followed } = sagas;
  const unshown = [...sagas.traces.values()].filter((trace) => !trace.wasShown);
  const stuck = unshown.find((trace) => isStuck(trace, atMs));
  if (followed && (isOpen(followed.trace) || !stuck)) {
    const { trace, sinceMs } = followed;
    const endMs = Math.max(sinceMs + listStops(trace).length * STEP_MS, trace.lastReportMs) + LINGER_MS;
    if (atMs < (isOpen(trace) ? sinceMs + MAX_FOLLOW_MS : endMs)) return;
  }
  const ended = unshown.filter(({ results }) => ["confirmed", "rejected", "cancelled"].some((state) => results.has(state))).reverse();
  const compensated = ended.find((trace) => atMs - trace.lastReportMs < 2 * STUCK_MS && listStops(trace).some((stop) => stop.addBackward));
  const isWaiting = followed && isOpen(followed.trace);
  const finished = isWaiting ? undefined : (compensated ?? ended[0]);
  follow(sagas, stuck ?? finished, atMs);
}

export function recordSteps(sagas: Sagas, mark: Mark): void {
  const [work, order] = [getWork(mark), getOrder(mark)];
  for (const [name, item, result] of work?.steps ?? []) recordResult(sagas, name, item, result, mark.atMs);
  if (order && ["StepTimedOut", "CompensatedEarly", "LateStepIgnored"].includes(mark.event)) {
    const trace = recordResult(sagas, order, "", `${mark.event} ${String(mark.facts?.action)}`, mark.atMs);
    if (mark.event === "LateStepIgnored" && sagas.followed?.trace !== trace) follow(sagas, trace, mark.atMs);
  }
  // After a restart or skipped summaries, an order's end may never be reported, and the order would seem stuck for ever.
  if (getRole(mark.member ?? "") === "orders" && (mark.event === "Started" || work?.skipped)) {
    for (const trace of sagas.traces.values()) if (isOpen(trace)) sagas.traces.delete(trace.order);
    if (sagas.followed && isOpen(sagas.followed.trace)) delete sagas.followed;
  }
  if (work) followNextOrder(sagas, mark.atMs);
}

/** Returns the stops of the followed order that the slow motion has reached. */
export function listReachedStops({ followed }: Sagas, atMs: number): Stop[] {
  if (!followed) return [];
  return listStops(followed.trace).slice(0, 1 + Math.max(0, Math.floor((atMs - followed.sinceMs) / STEP_MS)));
}

export function getAppearance({ memory, atMs }: ShopScene, member: Member): Partial<Appearance> {
  const stop = listReachedStops(memory.sagas, atMs).at(-1);
  if (!stop || COLUMNS[stop.column] !== member.place || !member.reachable) return {};
  return stop.tone === "plain" ? { outline: "warn" } : { fill: stop.tone, inside: stop.addBackward ? "←" : "→" };
}

function drawRow(stops: readonly Stop[], back: boolean): HTMLElement {
  const cells = (back ? BACKWARD_ACTIONS : FORWARD_ACTIONS).map((action, column) => {
    const stop = stops.filter((stop) => stop.addBackward === back && stop.column === column).at(-1);
    const classes = stop && `passed tone-${stop.tone}${stop === stops.at(-1) ? " here" : ""}`;
    return el("td", { class: classes }, stop?.text ?? action);
  });
  return el("tr", { class: back ? "back" : "forth" }, ...cells);
}

export function getPanel(scene: ShopScene): Panel | undefined {
  const { memory: { sagas }, atMs } = scene;
  const stuck = getTotals(scene).openOrders.reduce((sum, [lastReportMs, count]) => sum + (atMs - lastReportMs > STUCK_MS ? count : 0), 0);
  const trace = sagas.followed?.trace;
  if (!trace && !stuck) return undefined;
  const stops = listReachedStops(sagas, atMs);
  const note = stuck ? `${stuck} ${stuck === 1 ? "order is" : "orders are"} standing still.` : "Steps go to the right, compensations back to the left.";
  return {
    key: JSON.stringify([trace?.order, stops, stuck]),
    draw: () => [el(
      "section", { class: "saga" },
      el("h3", {}, trace ? `Order ${shortenOrder(trace.order)}${trace.item && ` (${trace.item})`}, in slow motion` : "Orders"),
      trace && el("table", {}, el("tr", {}, ...COLUMNS.map((service) => el("th", { scope: "col" }, service))), drawRow(stops, false), drawRow(stops, true)),
      el("p", { class: stuck > 0 && "stuck" }, note),
    )],
  };
}
