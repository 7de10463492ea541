/** Keeps a picture's memory of events in step with the playback position. */

import type { Mark } from "../model/contract.ts";
import type { Picture } from "../systems/picture.ts";

export class MemoryTracker<Memory> {
  #marks: readonly Mark[] | undefined;
  #sinceMs = 0;
  /** How many marks have been read, and the time of the latest. */
  #readCount = 0;
  #readMs = 0;
  #memory: Memory | undefined;

  constructor(private readonly system: string, private readonly reducer: Picture<Memory>["memory"]) {}

  /** Returns the memory of the system's marks after `sinceMs`, up to `atMs`. While time goes forward, each mark is read once. */
  getAt(marks: readonly Mark[], sinceMs: number, atMs: number): Memory | undefined {
    if (!this.reducer) return undefined;
    if (this.#memory === undefined || marks !== this.#marks || sinceMs !== this.#sinceMs || atMs < this.#readMs) {
      this.#memory = this.reducer.create();
      this.#marks = marks;
      this.#sinceMs = sinceMs;
      this.#readCount = this.#readMs = 0;
    }
    for (let mark = marks[this.#readCount]; mark && mark.atMs <= atMs; mark = marks[++this.#readCount]) {
      this.#readMs = Math.max(this.#readMs, mark.atMs);
      if (mark.of === this.system && mark.atMs > sinceMs) this.reducer.record(this.#memory, mark);
    }
    return this.#memory;
  }
}
