/** The lines of "What happened": the events and faults of the run that is shown. Pure. */

import type { Fault, Mark } from "./contract.ts";
import { describeFault, describeHeal } from "./faults.ts";
import { namespaceOf } from "./namespaces.ts";
import { currentRun } from "./state.ts";
import type { State } from "./state.ts";

const LINES = 40;

/** Whether something about the system `of` at `atMs` belongs to the time before the current run. */
function beforeTheRun(state: State): (of: string | undefined, atMs: number) => boolean {
  const run = currentRun(state);
  const beganMs = run?.beganMs ?? 0;
  // A system that lives on in another namespace has nothing to do with this run, and keeps its events.
  const livesOn = (of: string, atMs: number): boolean =>
    namespaceOf(of) !== run?.namespace && state.systems.has(of) && atMs > (state.goneMs.get(of) ?? 0);
  return (of = "", atMs) => atMs < beganMs && !livesOn(of, atMs);
}

/** When the current run began; 0 if there is none, or if a system that has nothing to do with it lives on from before. */
export function freshStartMs(state: State): number {
  const beganMs = currentRun(state)?.beganMs ?? 0;
  const earlier = beforeTheRun(state);
  return [...state.systems.keys()].every((id) => earlier(id, beganMs - 1)) ? beganMs : 0;
}

function marksOfFault(fault: Fault, state: State): Mark[] {
  const { beganMs, endedMs, system: of } = fault;
  const does = describeFault(fault, state.systems.get(of ?? ""));
  const marks: Mark[] = [];
  if (beganMs !== undefined) marks.push({ type: "mark", atMs: beganMs, of, event: "FaultBegan", message: `Fault: ${does}` });
  if (endedMs !== undefined) marks.push({ type: "mark", atMs: endedMs, of, event: "FaultEnded", message: describeHeal(fault, state.systems.get(of ?? "")) });
  return marks;
}

/** One candidate's fifth attempt in a row is no news. */
function repeats(mark: Mark, before?: Mark): boolean {
  return mark.event === "ElectionStarted" && (before?.event === "ElectionStarted" || mark.facts?.kind === "preVote");
}

/** The newest first, up to `atMs`. Faults are counted apart, so that a flood of events does not push them out.
 * The events of the systems in `nested` count as details. */
export function happened(state: State, marks: readonly Mark[], faults: Iterable<Fault>, atMs: number, details: boolean, nested: ReadonlySet<string> = new Set()): Mark[] {
  const earlier = beforeTheRun(state);
  const shown = (mark: Mark): boolean => mark.atMs <= atMs && !earlier(mark.of, mark.atMs);
  const events: Mark[] = [];
  for (let index = marks.length - 1; index >= 0 && events.length < LINES; index--) {
    const mark = marks[index] as Mark;
    const isDetail = mark.weight === "detail" || repeats(mark, marks[index - 1]) || (nested.has(mark.of ?? "") && mark.weight !== "alarm");
    if ((details || !isDetail) && shown(mark)) events.push(mark);
  }
  const ofFaults = [...faults].slice(-LINES).flatMap((fault) => marksOfFault(fault, state)).filter(shown).slice(-LINES);
  return [...events, ...ofFaults].sort((a, b) => b.atMs - a.atMs);
}
