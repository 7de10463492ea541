/** Where the player gets lessons and runs: from the course's engine, or from a lab. */

import type { Contents, Matches, Opening, Played, Run, Settings, SideBySide } from "./documents.ts";
import type { LinkSettings } from "./link.ts";

export interface RunRequest {
  opening: Opening;
  settings: Settings;
  seed: number;
  /** Where the runner shows its progress until the run has ended. */
  progressArea: HTMLElement;
  /** Aborted when the student leaves the lesson. */
  signal: AbortSignal;
}

/** One way to get a lesson's run. */
export interface Runner {
  /** The text of the runner's button. */
  title: string;
  /** Whether it starts real processes. */
  isLive?: boolean;
  run(request: RunRequest): Promise<Played>;
}

export interface Exercises {
  list: { name: string; title: string }[];
  show(name: string): HTMLElement;
}

/** Each promise rejects with an Error whose message is for the student. */
export interface Source {
  /** A sentence that says how lessons run here. */
  about: string;
  /** The base address of the manual's pages, with a slash at the end. */
  manual: string;
  /** The address at which a newcomer sees one failover. */
  failover: string;
  loadContents(): Promise<Contents>;
  /** Looks a topic up as `faultlab learn TOPIC` does. */
  search(topic: string): Promise<Matches>;
  /** Absent if exercises cannot run here. */
  loadExercises?(): Promise<Exercises>;
  /** Absent if the sandbox cannot run here. The sandbox reads its state from the page's address. */
  openSandbox?(system: string, challenge: string | undefined, signal: AbortSignal): Promise<{ title: string; body: HTMLElement[] }>;
  loadOpening(name: string, settings: LinkSettings): Promise<Opening>;
  /** Returns the runners, the preferred one first. If there is only one, it starts while the student reads. */
  listRunners(opening: Opening): Runner[];
  compare(opening: Opening, run: Run, other: Run): Promise<SideBySide>;
}

export async function fetchOrThrow(address: string, options?: RequestInit): Promise<Response> {
  const response = await fetch(address, options).catch(() => {
    throw new Error("The server does not answer. Is it still running?");
  });
  if (response.ok) return response;
  const message = response.headers.get("Content-Type")?.startsWith("text/plain") && (await response.text()).trim();
  throw new Error(message || `The server answered ${response.status} for ${address}.`);
}

export const fetchJson = async <T>(address: string, options?: RequestInit): Promise<T> => (await fetchOrThrow(address, options)).json() as Promise<T>;
