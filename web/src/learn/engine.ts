/** The course's engine, which is Python. It runs in a worker on the static site, and otherwise in the server that serves the player. */

export class PythonError extends Error {
  constructor(readonly kind: "unavailable" | "stuck" | "stopped" | "failed", message: string) {
    super(message);
  }
}

/** What `faultlab_course.calls.answer` returns. */
export type Answer<T> = { result: T } | { error: string; fatal?: boolean };

/** Sends `change` when `state` changes. */
export interface Engine extends EventTarget {
  readonly state: "idle" | "loading" | "ready" | PythonError;
  /** Begins to load, unless it is loading or has loaded. */
  start(): void;
  /** Makes one of the calls in faultlab_course/calls.py. Rejects with a PythonError. A server has a timeout of its own. */
  call<T>(name: string, values: object, timeoutMs?: number): Promise<T>;
  /** Ends the call that runs. */
  restart(): void;
}
