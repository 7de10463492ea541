/** The engine in the server that serves the player: the operator, or the command line. See faultlab_course/http/player.py. */

import { PythonError } from "./engine.ts";
import type { Answer, Engine } from "./engine.ts";
import { fetchJson } from "./source.ts";

const TOKEN_STORAGE_KEY = "faultlab-course-token";

export class ServerEngine extends EventTarget implements Engine {
  readonly state = "ready";
  #calls = new AbortController();
  #token = "";

  /** Takes the token out of the page's address, so that a copied link does not have it. Other tabs find it in the storage. */
  constructor() {
    super();
    const token = new URLSearchParams(location.search).get("token");
    if (token === null) return;
    history.replaceState(null, "", location.pathname + location.hash);
    try {
      localStorage.setItem(TOKEN_STORAGE_KEY, token);
    } catch {
      this.#token = token;
    }
  }

  start(): void {}

  get hasToken(): boolean {
    return !!this.#readToken();
  }

  async call<T>(name: string, values: object): Promise<T> {
    const { signal } = this.#calls;
    const headers = { "Content-Type": "application/json", "X-Faultlab-Token": this.#readToken() };
    const answer = await fetchJson<Answer<T>>(`calls/${name}`, { method: "POST", headers, body: JSON.stringify(values), signal }).catch((error: Error) => {
      throw signal.aborted ? new PythonError("stopped", "The run was stopped.") : new PythonError("failed", error.message);
    });
    if ("error" in answer) throw new PythonError("failed", answer.error);
    return answer.result;
  }

  restart(): void {
    this.#calls.abort();
    this.#calls = new AbortController();
  }

  /** Reads the token for each call, because another tab may have got the token of a restarted server. */
  #readToken(): string {
    try {
      return this.#token || (localStorage.getItem(TOKEN_STORAGE_KEY) ?? "");
    } catch {
      return "";
    }
  }
}
