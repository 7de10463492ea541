/** The faults that a panel is about, each with its phase now. One that ends or is deleted stays listed, and says so. */

import type { Fault } from "../model/contract.ts";
import { describeFault } from "../model/faults.ts";
import { humanize } from "../model/format.ts";
import type { State } from "../model/state.ts";
import { drawSentence, el, renderIfChanged } from "../ui/dom.ts";

type Phase = NonNullable<Fault["phase"]> | "deleted";

const PHASE_LABELS: Record<Phase, string> = { waiting: "Waiting", standing: "Active", healing: "Healing", over: "Over", refused: "Refused", deleted: "Deleted" };
/** Of the faults that have ended, only so many of the latest stay listed. */
const MAX_ENDED = 3;

interface Entry {
  phase: Phase;
  name: string;
  note: string;
}

const isOpen = (phase: Phase): boolean => phase === "waiting" || phase === "standing";

export class FollowedFaults {
  readonly root = el("ul", { class: "followed", "aria-label": "Faults", "aria-live": "polite" });
  readonly #entries = new Map<string, Entry>();
  /** The faults that the panel has created, until the lab reports them. */
  readonly #expected = new Set<string>();

  /** `concerns` selects the faults to follow, whoever created them. */
  constructor(private readonly concerns: (fault: Fault) => boolean) {}

  /** Follows a fault that was just created. */
  expect(id: string): void {
    if (!this.#entries.has(id)) this.#expected.add(id);
  }

  /** Returns the ids of the faults that are active or may still begin. */
  listOpen(): string[] {
    return [...this.#expected, ...[...this.#entries].filter(([, { phase }]) => isOpen(phase)).map(([id]) => id)];
  }

  update({ faults, systems }: State): void {
    for (const fault of faults.values()) {
      const { id, phase = "waiting", message = "" } = fault;
      if (!this.#expected.delete(id) && !this.#entries.has(id) && !(isOpen(phase) && this.concerns(fault))) continue;
      const effect = phase === "standing" && describeFault(fault, systems.get(fault.system ?? ""));
      this.#entries.set(id, { phase, name: `${humanize(fault.kind)} ${id.slice(id.indexOf("/") + 1)}`, note: [effect, message].filter(Boolean).join(". ") });
    }
    for (const [id, entry] of this.#entries) {
      if (!faults.has(id) && entry.phase !== "over" && entry.phase !== "refused") this.#entries.set(id, { ...entry, phase: "deleted", note: "" });
    }
    const ended = [...this.#entries].filter(([, { phase }]) => !isOpen(phase));
    for (const [id] of ended.slice(0, -MAX_ENDED)) this.#entries.delete(id);
    const entries = [...this.#entries.values()];
    renderIfChanged(this.root, JSON.stringify(entries), () =>
      entries.map(({ phase, name, note }) => el("li", { class: phase }, el("b", {}, `${PHASE_LABELS[phase]}: `), name, el("small", {}, ...drawSentence(note)))));
  }
}
