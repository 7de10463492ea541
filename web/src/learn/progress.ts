/** What the student has done, and their drafts. It stays in this browser. */

const PREFIX = "faultlab-course:";

export type Kind = "lesson" | "exercise" | "challenge";

/** A browser may refuse its storage, or have it full. The course then works without remembering. */
function attempt<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}

const read = (key: string): string | undefined => attempt(() => localStorage.getItem(PREFIX + key)) ?? undefined;
const write = (key: string, value: string): void => attempt(() => localStorage.setItem(PREFIX + key, value));
const listKeys = (): string[] => attempt(() => Object.keys(localStorage).filter((key) => key.startsWith(PREFIX))) ?? [];

export const progress = {
  isDone: (kind: Kind, name: string): boolean => read(`${kind}:${name}`) !== undefined,
  markDone: (kind: Kind, name: string): void => write(`${kind}:${name}`, "done"),
  getDraft: (name: string): string | undefined => read(`draft:${name}`),
  saveDraft: (name: string, code: string): void => write(`draft:${name}`, code),
  isEmpty: (): boolean => listKeys().length === 0,
  reset: (): void => listKeys().forEach((key) => localStorage.removeItem(key)),
};
