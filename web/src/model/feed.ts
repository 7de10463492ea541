/** Fetches changes from the lab: the live stream, or a whole past run. */

import type { Change, Difference, Summary, Proof } from "./contract.ts";
import { fetchDocument, fetchWithRetry, MAX_RETRY_MS } from "./request.ts";
import { addSessionKey } from "./session.ts";

/** How much history the page loads at first, and how much when the user asks for all that the lab keeps. */
const INITIAL_HISTORY_S = 900;
const MAX_HISTORY_S = 3600;
/** An idle stream has an event every 10 s. An operator that hangs, or whose machine is lost, closes no connection. */
const MAX_SILENCE_MS = 25_000;

/** `stopped`: the lab has said that it stops. */
export type Connection = "open" | "lost" | "stopped";

/** Follows the stream until the returned function is called. `silentMs` is for how long a lost stream had been silent before that was noticed. */
export function followStream(onChange: (change: Change) => void, onConnection: (connection: Connection, silentMs?: number) => void, historyS = INITIAL_HISTORY_S): () => void {
  let source: EventSource;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let backS = historyS;
  let hasStopped = false;
  const schedule = (action: () => void, delayMs: number): void => {
    clearTimeout(timer);
    timer = setTimeout(action, delayMs);
  };
  const expectMore = (): void => schedule(() => {
    source.close();
    if (!hasStopped) onConnection("lost", MAX_SILENCE_MS);
    open();
  }, MAX_SILENCE_MS);
  const open = (): void => {
    source = new EventSource(addSessionKey(`v1/lab/stream?back=${backS}`));
    expectMore();
    source.addEventListener("alive", expectMore);
    source.addEventListener("stopped", () => (hasStopped = true));
    source.onopen = () => {
      hasStopped = false;
      onConnection("open");
    };
    source.onmessage = (event: MessageEvent<string>) => {
      // Skip changes that were already received.
      backS = 0;
      expectMore();
      onChange(JSON.parse(event.data) as Change);
    };
    source.onerror = () => {
      onConnection(hasStopped ? "stopped" : "lost");
      // The browser reconnects by itself, except after a response that is not a stream, such as a proxy's 502.
      if (source.readyState === EventSource.CLOSED) schedule(open, MAX_RETRY_MS / 2);
    };
  };
  open();
  return () => {
    clearTimeout(timer);
    source.close();
  };
}

/** Fetches all changes that the operator keeps. */
export async function fetchHistory(): Promise<Change[]> {
  const events = await fetchWithRetry(`v1/lab/stream?back=${MAX_HISTORY_S}&follow=false`, (response) => response.text());
  return events.split("\n").filter((line) => line.startsWith("data: ")).map((line) => JSON.parse(line.slice("data: ".length)) as Change);
}

/** Returns how far the browser's clock is ahead of the lab's. The Date header has whole seconds, so a small offset counts as 0. */
export async function measureClockOffsetMs(): Promise<number> {
  const serverDate = await fetchWithRetry("v1/lab", async (response) => response.headers.get("Date")).catch(() => null);
  const aheadMs = serverDate ? Date.now() - Date.parse(serverDate) : 0;
  return Math.abs(aheadMs) < 2500 ? 0 : aheadMs;
}

export async function fetchReplay(run: string): Promise<Change[]> {
  return (await fetchDocument<{ changes: Change[] }>(`v1/runs/${encodeURIComponent(run)}/replay`)).changes;
}

/** Fetches the proofs of a past run's failed checks. Returns none if the lab refuses. */
export async function fetchProofs(run: string): Promise<Proof[]> {
  return (await fetchDocument<{ proofs?: Proof[] }>(`v1/runs/${encodeURIComponent(run)}/proofs`).catch(() => undefined))?.proofs ?? [];
}

export interface PastRun {
  uid: string;
  name: string;
  namespace: string;
  title?: string;
  startedAt?: string;
  phase?: string;
  verdict?: string;
  lesson?: Summary | null;
  headline?: {
    failoverMs?: number | null;
    unavailabilityMs?: number | null;
    operations?: { ok: number; fail: number; info: number } | null;
    leaderBefore?: string | null;
    leaderAfter?: string | null;
  };
}

export function fetchRun(run: string): Promise<PastRun> {
  return fetchDocument(`v1/runs/${encodeURIComponent(run)}`);
}

/** Fetches the settings in which a run differs from an earlier run. */
export async function fetchDifferences(before: string, after: string): Promise<Difference[]> {
  const address = `v1/runs/${encodeURIComponent(after)}/differences?from=${encodeURIComponent(before)}`;
  return (await fetchDocument<{ settings?: Difference[] }>(address).catch(() => undefined))?.settings ?? [];
}

export async function fetchPastRuns(): Promise<PastRun[]> {
  return (await fetchDocument<{ runs?: PastRun[] }>("v1/runs")).runs ?? [];
}
