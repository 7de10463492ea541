/** The card that says why checks of the run failed, once it is over. */

import type { Proof, Run } from "../model/contract.ts";
import { el } from "../ui/dom.ts";
import { drawProof } from "./proof.ts";
import { findCurrentRun } from "../model/state.ts";
import type { View } from "./view.ts";

/** Returns whether a run may have proofs. A scenario that expects an anomaly has them even if it passes. */
const mayHaveProofs = (run: Run): boolean => !!run.checks?.some((check) => check.result === "fail" || check.name.startsWith("anomaly"));

export class ProofsCard {
  readonly root = el("section", { class: "card proofs", hidden: true, "aria-label": "Proof" });
  #run: string | undefined;

  constructor(private readonly fetchProofs: (run: string) => Promise<Proof[]>, private readonly view: View) {}

  /** Shows the proofs of the latest run, regardless of the playback position. */
  update(): void {
    const run = findCurrentRun(this.view.history.latest);
    const failed = run?.verdict && mayHaveProofs(run) ? run : undefined;
    if (failed?.id === this.#run) return;
    this.#run = failed?.id;
    this.root.hidden = true;
    if (failed) void this.fetchProofs(failed.id).then((proofs) => this.#run === failed.id && this.#show(failed, proofs));
  }

  #show(run: Run, proofs: readonly Proof[]): void {
    const { timeline } = this.view;
    this.root.hidden = !proofs.length;
    this.root.replaceChildren(
      el("h2", {}, run.verdict === "Fail" ? "Why it failed" : "What was found"),
      ...proofs.map((proof) => drawProof(proof, timeline.getZeroMs(), (ms) => this.#seek(ms))),
    );
  }

  #seek(ms: number): void {
    this.view.player.seek(ms);
    this.view.timeline.root.scrollIntoView({ block: "nearest" });
  }
}
