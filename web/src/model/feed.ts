/** Fetches changes from the lab: the live stream, or a whole past run. */

import type { Change, Difference, Summary, Proof } from "./contract.ts";
import { addSessionKey } from "./session.ts";

const RETRY_MS = 2000;
/** How much history the page loads at first, and how much when the user asks for all that the lab keeps. */
export const INITIAL_HISTORY_S = 900;
export const MAX_HISTORY_S = 3600;

/** Follows the stream until the returned function is called. The browser reconnects a broken stream by itself. */
export function followStream(onChange: (change: Change) => void, onConnection: (isConnected: boolean) => void, historyS = INITIAL_HISTORY_S): () => void {
  let source: EventSource;
  let retry: ReturnType<typeof setTimeout> | undefined;
  let backS = historyS;
  const open = (): void => {
    source = new EventSource(addSessionKey(`v1/lab/stream?back=${backS}`));
    source.onopen = () => onConnection(true);
    source.onmessage = (event: MessageEvent<string>) => {
      // Skip changes that were already received.
      backS = 0;
      onChange(JSON.parse(event.data) as Change);
    };
    source.onerror = () => {
      onConnection(false);
      // The browser gives up after a response that is not a stream, such as a proxy's 502.
      if (source.readyState === EventSource.CLOSED) retry = setTimeout(open, RETRY_MS);
    };
  };
  open();
  return () => {
    clearTimeout(retry);
    source.close();
  };
}

/** Returns how far the browser's clock is ahead of the lab's. The Date header has whole seconds, so a small offset counts as 0. */
export async function measureClockOffsetMs(): Promise<number> {
  const serverDate = await fetch("v1/lab", { method: "HEAD" }).then((response) => response.headers.get("Date"), () => null);
  const aheadMs = serverDate ? Date.now() - Date.parse(serverDate) : 0;
  return Math.abs(aheadMs) < 2500 ? 0 : aheadMs;
}

/** Fetches a JSON document. Throws an Error with the lab's explanation if the lab refuses. */
async function fetchDocument<T>(address: string): Promise<T> {
  const response = await fetch(addSessionKey(address));
  if (!response.ok) throw new Error((await response.text()) || `the lab answered ${response.status}`);
  return (await response.json()) as T;
}

export async function fetchReplay(run: string): Promise<Change[]> {
  return (await fetchDocument<{ changes: Change[] }>(`v1/runs/${encodeURIComponent(run)}/replay`)).changes;
}

/** Fetches the proofs of a past run's failed checks. Returns none if the request fails. */
export async function fetchProofs(run: string): Promise<Proof[]> {
  const response = await fetch(addSessionKey(`v1/runs/${encodeURIComponent(run)}/proofs`)).catch(() => undefined);
  return response?.ok ? (((await response.json()) as { proofs?: Proof[] }).proofs ?? []) : [];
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
  const response = await fetch(addSessionKey(`v1/runs/${encodeURIComponent(after)}/differences?from=${encodeURIComponent(before)}`));
  return response.ok ? (((await response.json()) as { settings?: Difference[] }).settings ?? []) : [];
}

export async function fetchPastRuns(): Promise<PastRun[]> {
  return (await fetchDocument<{ runs?: PastRun[] }>("v1/runs")).runs ?? [];
}
