/**
 * What the student has done, their drafts, and their place in each lesson.
 *
 * It is kept in this browser. Where the server is the student's own, `sync` also merges it with the progress that the terminal stores
 * (faultlab_course/cli/learn/progress.py). Whatever differs from the server's last answer is sent. That includes what was done
 * without the token, and all that an earlier release left in the browser.
 */

const PREFIX = "faultlab-course:";
/** Has the server's last answer. */
const SYNCED_KEY = "faultlab-course-synced";
const KEY_PATTERN = /^faultlab-course:(lesson|exercise|challenge|draft|place):([a-z0-9][a-z0-9-]{0,63})$/;

export type Kind = "lesson" | "exercise" | "challenge";

/** Where a student is within a lesson, and the choices that led there. */
export interface Place {
  /** The lesson's link, with all settings and the seed. */
  link: string;
  step: number;
  prediction: number;
  /** The index of the run's step that is shown. */
  frame?: number;
  /** Whether the run was on real processes, and so cannot be repeated. */
  isLive?: boolean;
  observation?: number;
  /** The index of the other setting that was chosen in step 6. */
  comparison?: number;
}

/** The server's kinds are in the plural. */
export interface StoredEntry {
  kind: string;
  name: string;
  text: string;
}

/** Sends changes to the student's own server, and returns all that it has. */
export type Store = (request: { changes: (StoredEntry & { base?: string })[]; reset: boolean }) => Promise<StoredEntry[]>;

type Texts = Record<string, string>;

/** A browser may refuse its storage, or have it full. The course then works without remembering. */
function attempt<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}

const storage: Texts = attempt(() => localStorage) ?? {};
const readAll = (): Texts => Object.fromEntries(Object.entries(storage).filter(([key]) => KEY_PATTERN.test(key)));
const readJson = <T>(key: string): T | undefined => attempt(() => JSON.parse(storage[key] ?? "") as T);

let store: Store | undefined;
let queue = Promise.resolve();
let isQueued = false;
let problem = "";

async function exchange(send: Store, reset: boolean): Promise<void> {
  const before = readAll();
  const synced = readJson<Texts>(SYNCED_KEY) ?? {};
  const changes = Object.entries(before).filter(([key, text]) => text !== synced[key]).map(([key, text]) => {
    const [, kind, name = ""] = key.split(":");
    return { kind: `${kind}s`, name, text: text.toWellFormed(), base: synced[key] };
  });
  const stored: Texts = {};
  for (const { kind, name, text } of await send({ changes, reset })) stored[`${PREFIX}${kind.slice(0, -1)}:${name}`] = text;
  for (const key of Object.keys({ ...before, ...stored })) {
    // What was written meanwhile is newer, and goes with the next exchange.
    if (storage[key] !== before[key]) continue;
    const text = stored[key];
    if (text === undefined) delete storage[key];
    else storage[key] = text;
  }
  storage[SYNCED_KEY] = JSON.stringify(stored);
}

/** Queues an exchange with the student's own server, if there is one. Many changes in a row share one exchange. Never rejects. */
function sync(reset = false): Promise<void> {
  const send = store;
  if (!send || (isQueued && !reset)) return queue;
  isQueued = true;
  return (queue = queue.then(async () => {
    isQueued = false;
    problem = await exchange(send, reset).then(() => "", (error: Error) => error.message);
  }));
}

function write(key: string, text: string): void {
  if (storage[PREFIX + key] === text) return;
  attempt(() => (storage[PREFIX + key] = text));
  void sync();
}

export const progress = {
  connect: (ownServer: Store): void => void (store = ownServer),
  isConnected: (): boolean => !!store,
  sync: (): Promise<void> => sync(),
  /** Returns why the latest exchange with the server failed, or "". */
  getProblem: (): string => problem,
  isDone: (kind: Kind, name: string): boolean => storage[`${PREFIX}${kind}:${name}`] !== undefined,
  markDone: (kind: Kind, name: string): void => write(`${kind}:${name}`, ""),
  getDraft: (name: string): string | undefined => storage[`${PREFIX}draft:${name}`],
  saveDraft: (name: string, code: string): void => write(`draft:${name}`, code),
  getPlace(name: string): Place | undefined {
    const place = readJson<Place>(`${PREFIX}place:${name}`);
    return String(place?.link).startsWith(`#lesson=${name}&`) ? place : undefined;
  },
  savePlace: (name: string, place: Place | undefined): void => write(`place:${name}`, place ? JSON.stringify(place) : ""),
  isEmpty: (): boolean => Object.keys(readAll()).length === 0,
  async reset(): Promise<void> {
    await queue;
    for (const key of [...Object.keys(readAll()), SYNCED_KEY]) delete storage[key];
    await sync(true);
  },
};
