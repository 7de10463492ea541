/** Puts the samples of a QuorumStore's members together: one key, its copies, and its last write and read. Pure. */

import { compareNames } from "../../model/format.ts";

/** The documents of workloads/faultlab/systems/leaderless/sample.py. */
export interface Asked {
  member: string;
  owner: string;
  reply: "counted" | "stale" | "late" | "none";
}

export interface RequestSample {
  ageMs: number;
  ok: boolean;
  asked: Asked[];
}

export interface VersionSample {
  value: string | null;
  timestampMs: number;
  dot?: [actor: string, counter: number];
}

export interface Sample {
  hints?: Record<string, number>;
  key?: string;
  owners?: string[];
  versions?: VersionSample[];
  moreVersions?: number;
  clock?: Record<string, number>;
  moreActors?: number;
  write?: RequestSample;
  read?: RequestSample;
}

export interface Settings {
  copies: number;
  writeQuorum: number;
  readQuorum: number;
  sloppy?: boolean;
}

export interface Request extends RequestSample {
  coordinator: string;
}

export interface Copy {
  member: string;
  /** Whether the member is one of the key's owners. Otherwise it is a substitute, or a coordinator that keeps a hint. */
  owns: boolean;
  /** Absent if the member does not answer, or has not been asked for the key since it started. */
  sample?: Sample;
  /** Whether another member has a version that this one has not seen. */
  behind: boolean;
}

export interface TrackedKey {
  key: string;
  copies: Copy[];
  write?: Request;
  read?: Request;
}

export interface Hints {
  holder: string;
  owner: string;
  keys: number;
}

/** The samples of the members that respond, by member. */
export type Samples = ReadonlyMap<string, Sample>;

/** Merges the samples of one key. Each member tracks the lowest key that it is asked for, so all will agree on the lowest of theirs. */
export function findTrackedKey(samples: Samples): TrackedKey | undefined {
  const [key] = [...samples.values()].flatMap((sample) => sample.key ?? []).sort();
  if (key === undefined) return undefined;
  const samplesOfKey = new Map([...samples].filter(([, sample]) => sample.key === key));
  const [write, read] = [findLatestRequest(samplesOfKey, "write"), findLatestRequest(samplesOfKey, "read")];
  const owners = [...samplesOfKey.values()][0]?.owners ?? [];
  const involved = new Set(owners);
  for (const { member } of [...(write?.asked ?? []), ...(read?.asked ?? [])]) involved.add(member);
  for (const [member, sample] of samplesOfKey) if (sample.versions?.length) involved.add(member);
  const copies = [...involved].sort().map((member): Copy => {
    const sample = samplesOfKey.get(member);
    const owns = owners.includes(member);
    return { member, owns, sample, behind: owns && !!sample && [...samplesOfKey.values()].some((other) => lacksVersionOf(sample, other)) };
  });
  return { key, copies, write, read };
}

function findLatestRequest(samples: Samples, kind: "write" | "read"): Request | undefined {
  let latest: Request | undefined;
  for (const [coordinator, sample] of samples) {
    const request = sample[kind];
    if (request && (!latest || request.ageMs < latest.ageMs)) latest = { ...request, coordinator };
  }
  return latest;
}

function lacksVersionOf(copy: Sample, other: Sample): boolean {
  // A clock that was cut short may only seem to lack an actor.
  if (other.clock) return Object.entries(other.clock).some(([actor, counter]) => (copy.clock?.[actor] ?? (copy.moreActors ? counter : 0)) < counter);
  return (copy.versions?.at(-1)?.timestampMs ?? 0) < (other.versions?.at(-1)?.timestampMs ?? 0);
}

/** Returns whether a member's reply counted towards the request's quorum. */
export function isInQuorum(request: Request | undefined, member: string): boolean {
  const reply = request?.asked.find((asked) => asked.member === member)?.reply;
  return reply === "counted" || reply === "stale";
}

/** Returns the hints that wait for their owners, those with the most keys first. */
export function listWaitingHints(samples: Samples): Hints[] {
  const hints: Hints[] = [];
  for (const [holder, sample] of samples) {
    for (const [owner, keys] of Object.entries(sample.hints ?? {})) hints.push({ holder, owner, keys });
  }
  return hints.sort((a, b) => b.keys - a.keys);
}

/** Returns a sentence about what N, W and R guarantee. */
export function describeGuarantee({ copies, writeQuorum, readQuorum, sloppy }: Settings): string {
  if (writeQuorum + readQuorum <= copies) return "W + R ≤ N: a read can miss every copy that a write has reached.";
  if (sloppy) return "W + R > N, but substitutes count too, so a read can miss a write.";
  return "W + R > N: every read meets a copy of each acknowledged write.";
}

/** Returns a function that shortens an actor `MEMBER.NUMBER` of a vector clock: `n2`, or `n2a` and `n2b` if a member has had several. */
export function makeActorNamer(copies: readonly Copy[]): (actor: string) => string {
  const actors = [...new Set(copies.flatMap((copy) => Object.keys(copy.sample?.clock ?? {})))].sort(compareNames);
  const getMember = (actor: string): string => actor.split(".")[0] ?? "";
  return (actor) => {
    const sameMember = actors.filter((other) => getMember(other) === getMember(actor));
    const letter = sameMember.length > 1 && sameMember.includes(actor) ? (sameMember.indexOf(actor) + 10).toString(36) : "";
    return `n${getMember(actor)}${letter}`;
  };
}
