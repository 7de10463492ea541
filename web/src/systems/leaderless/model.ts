/** Puts the samples of a QuorumStore's members together: one key, its copies, and its last write and read. Pure. */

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

export interface Version {
  value: string | null;
  timestampMs: number;
  dot?: [actor: string, counter: number];
}

export interface Sample {
  hints?: Record<string, number>;
  key?: string;
  owners?: string[];
  versions?: Version[];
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
  /** Otherwise a substitute, or a coordinator that keeps a hint. */
  owns: boolean;
  /** Absent if the member does not answer, or has not been asked for the key since it started. */
  sample?: Sample;
  /** Whether another member has a version that this one has not seen. */
  behind: boolean;
}

export interface Followed {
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

/** By member: the samples of those that answer. */
export type Samples = ReadonlyMap<string, Sample>;

/** Each member follows the lowest key that it is asked for, so the lowest of theirs is the one that they will agree on. */
export function followed(samples: Samples): Followed | undefined {
  const [key] = [...samples.values()].flatMap((one) => one.key ?? []).sort();
  if (key === undefined) return undefined;
  const about = new Map([...samples].filter(([, one]) => one.key === key));
  const [write, read] = [latest(about, "write"), latest(about, "read")];
  const owners = [...about.values()][0]?.owners ?? [];
  const involved = new Set(owners);
  for (const { member } of [...(write?.asked ?? []), ...(read?.asked ?? [])]) involved.add(member);
  for (const [member, sample] of about) if (sample.versions?.length) involved.add(member);
  const copies = [...involved].sort().map((member): Copy => {
    const sample = about.get(member);
    const owns = owners.includes(member);
    return { member, owns, sample, behind: owns && !!sample && [...about.values()].some((other) => lacks(sample, other)) };
  });
  return { key, copies, write, read };
}

function latest(samples: Samples, kind: "write" | "read"): Request | undefined {
  let found: Request | undefined;
  for (const [coordinator, sample] of samples) {
    const request = sample[kind];
    if (request && (!found || request.ageMs < found.ageMs)) found = { ...request, coordinator };
  }
  return found;
}

function lacks(copy: Sample, other: Sample): boolean {
  // A clock that was cut short may only seem to lack an actor.
  if (other.clock) return Object.entries(other.clock).some(([actor, counter]) => (copy.clock?.[actor] ?? (copy.moreActors ? counter : 0)) < counter);
  return (copy.versions?.at(-1)?.timestampMs ?? 0) < (other.versions?.at(-1)?.timestampMs ?? 0);
}

/** Whether a member's reply was part of the request's quorum. */
export function counted(request: Request | undefined, member: string): boolean {
  const reply = request?.asked.find((one) => one.member === member)?.reply;
  return reply === "counted" || reply === "stale";
}

/** The hints that wait for their owners, the largest heap first. */
export function waitingHints(samples: Samples): Hints[] {
  const found: Hints[] = [];
  for (const [holder, sample] of samples) {
    for (const [owner, keys] of Object.entries(sample.hints ?? {})) found.push({ holder, owner, keys });
  }
  return found.sort((a, b) => b.keys - a.keys);
}

/** What N, W and R promise. */
export function guarantee({ copies, writeQuorum, readQuorum, sloppy }: Settings): string {
  if (writeQuorum + readQuorum <= copies) return "W + R ≤ N: a read can miss every copy that a write has reached.";
  if (sloppy) return "W + R > N, but substitutes count too, so a read can miss a write.";
  return "W + R > N: every read meets a copy of each acknowledged write.";
}

/** Short names for the actors `MEMBER.NUMBER` of vector clocks: `n2`, or `n2a` and `n2b` where a member has had several. */
export function actorNames(copies: readonly Copy[]): (actor: string) => string {
  const actors = [...new Set(copies.flatMap((one) => Object.keys(one.sample?.clock ?? {})))].sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  const memberOf = (actor: string): string => actor.split(".")[0] ?? "";
  return (actor) => {
    const same = actors.filter((one) => memberOf(one) === memberOf(actor));
    const letter = same.length > 1 && same.includes(actor) ? (same.indexOf(actor) + 10).toString(36) : "";
    return `n${memberOf(actor)}${letter}`;
  };
}
