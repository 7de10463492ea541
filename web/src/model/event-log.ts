/** The lines of "What happened": the events and faults of the run that is shown. Pure. */

import type { Fault, Mark } from "./contract.ts";
import { describeFault, describeHeal } from "./faults.ts";
import { findParents } from "./nesting.ts";
import { findCurrentRun } from "./state.ts";
import type { State } from "./state.ts";

const MAX_LINES = 40;

/** Returns a predicate: whether an event of the system `of` at `atMs` belongs to the time before the current run. */
function makeEarlierRunFilter(state: State): (of: string | undefined, atMs: number) => boolean {
  const run = findCurrentRun(state);
  const beganMs = run?.beganMs ?? 0;
  const [ownSystems, parents] = [new Set(run?.systems), findParents(state.systems.values())];
  // A system that keeps running beside this run is unrelated to it, and keeps its events.
  const isUnrelated = (of: string, atMs: number): boolean =>
    !ownSystems.has(parents.get(of) ?? of) && state.systems.has(of) && atMs > (state.goneMs.get(of) ?? 0);
  return (of = "", atMs) => atMs < beganMs && !isUnrelated(of, atMs);
}

/** Returns when the current run began. Returns 0 if there is no run, or if an unrelated system from before it is still running. */
export function getFreshStartMs(state: State): number {
  const beganMs = findCurrentRun(state)?.beganMs ?? 0;
  const isEarlier = makeEarlierRunFilter(state);
  return [...state.systems.keys()].every((id) => isEarlier(id, beganMs - 1)) ? beganMs : 0;
}

function makeFaultMarks(fault: Fault, state: State): Mark[] {
  const { beganMs, endedMs, system: of } = fault;
  const description = describeFault(fault, state.systems.get(of ?? ""));
  const marks: Mark[] = [];
  if (beganMs !== undefined) marks.push({ type: "mark", atMs: beganMs, of, event: "FaultBegan", message: `Fault: ${description}` });
  for (const gap of fault.gaps ?? []) {
    if (gap.beganMs >= (endedMs ?? Infinity)) break;
    const why = gap.lapsed ? "was interrupted, because its lease was not renewed" : "was lifted";
    marks.push({ type: "mark", atMs: gap.beganMs, of, event: "FaultEnded", message: `The fault “${description}” ${why}` });
    if (gap.endedMs !== undefined && gap.endedMs < (endedMs ?? Infinity)) {
      marks.push({ type: "mark", atMs: gap.endedMs, of, event: "FaultBegan", message: `Fault again: ${description}` });
    }
  }
  if (endedMs !== undefined) marks.push({ type: "mark", atMs: endedMs, of, event: "FaultEnded", message: describeHeal(fault, state.systems.get(of ?? "")) });
  return marks;
}

/** Returns whether the mark is an election that needs no line of its own: a pre-vote, or one directly after another. */
function isRepeatedElection(mark: Mark, previous?: Mark): boolean {
  return mark.event === "ElectionStarted" && (previous?.event === "ElectionStarted" || mark.facts?.kind === "preVote");
}

/**
 * Returns the latest events and faults up to `atMs`, newest first.
 *
 * Faults have a limit of their own, so that a flood of events does not push them out.
 * The events of the systems in `nested` count as details.
 */
export function listRecentEvents(
  state: State, marks: readonly Mark[], faults: Iterable<Fault>, atMs: number, withDetails: boolean,
  nested: ReadonlySet<string> = new Set(),
): Mark[] {
  const isEarlier = makeEarlierRunFilter(state);
  const isVisible = (mark: Mark): boolean => mark.atMs <= atMs && !isEarlier(mark.of, mark.atMs);
  const events: Mark[] = [];
  for (let index = marks.length - 1; index >= 0 && events.length < MAX_LINES; index--) {
    const mark = marks[index] as Mark;
    const isDetail = mark.weight === "detail" || isRepeatedElection(mark, marks[index - 1]) || (nested.has(mark.of ?? "") && mark.weight !== "alarm");
    if ((withDetails || !isDetail) && isVisible(mark)) events.push(mark);
  }
  const faultMarks = [...faults].slice(-MAX_LINES).flatMap((fault) => makeFaultMarks(fault, state)).filter(isVisible).slice(-MAX_LINES);
  return [...events, ...faultMarks].sort((a, b) => b.atMs - a.atMs);
}
