/** The tenures and outages of one system's locks, gathered from timelines that overlap in time. */

import type { LockOutage, LockTimeline, TenureSpan } from "./contract.ts";

/** Items that later timelines can no longer change, followed by those of the latest timeline. */
class Series<Item extends { untilMs?: number }> {
  #settled: Item[] = [];
  #latest: readonly Item[] = [];

  replaceSince(sinceMs: number, items: readonly Item[] = []): void {
    for (const item of this.#latest) if ((item.untilMs ?? Infinity) < sinceMs) this.#settled.push(item);
    this.#latest = items;
  }

  dropBefore(ms: number): void {
    this.#settled = this.#settled.filter((item) => (item.untilMs ?? Infinity) >= ms);
  }

  filter(matches: (item: Item) => boolean): Item[] {
    return [...this.#settled.filter(matches), ...this.#latest.filter(matches)];
  }
}

export class LockLog {
  readonly #tenures = new Series<TenureSpan>();
  readonly #outages = new Series<LockOutage>();

  add({ sinceMs, tenures, outages }: LockTimeline): void {
    this.#tenures.replaceSince(sinceMs, tenures);
    this.#outages.replaceSince(sinceMs, outages);
  }

  dropBefore(ms: number): void {
    this.#tenures.dropBefore(ms);
    this.#outages.dropBefore(ms);
  }

  /** Returns the tenures of a lock that touch an interval, in the order in which they began. */
  getTenures(lock: string, fromMs = -Infinity, toMs = Infinity): TenureSpan[] {
    return select(this.#tenures, lock, fromMs, toMs);
  }

  getOutages(lock: string, fromMs: number, toMs: number): LockOutage[] {
    return select(this.#outages, lock, fromMs, toMs);
  }
}

function select<Item extends TenureSpan | LockOutage>(series: Series<Item>, lock: string, fromMs: number, toMs: number): Item[] {
  return series.filter((item) => item.lock === lock && item.fromMs <= toMs && (item.untilMs ?? item.fromMs) >= fromMs).sort((a, b) => a.fromMs - b.fromMs);
}
