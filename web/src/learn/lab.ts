/** The course on the lab's page, where a lesson runs on real processes. The page loads this on demand. */

import { follow } from "../model/feed.ts";
import { el, say } from "../ui/dom.ts";
import { setWorld } from "../ui/world.ts";
import { token } from "../views/actions.ts";
import { FRESH_MS, View } from "../views/view.ts";
import { Course } from "./course.ts";
import type { Contents, Opening, Played, Run, SideBySide } from "./documents.ts";
import { spell } from "./link.ts";
import type { Spelled } from "./link.ts";
import { ask, json } from "./source.ts";
import type { Request, Runner, Source } from "./source.ts";

const POLL_MS = 1000;
/** A run that has to fetch its servers first takes minutes. */
const MAX_POLLS = 1800;

interface Running {
  phase: string;
  elapsedMs: number;
  expectedMs: number;
}

const query = (settings: Spelled): URLSearchParams => new URLSearchParams(Object.entries(settings).map(([name, value]) => ["set", `${name}=${value}`]));

/** "WarmUp" becomes "Warm up". */
const spaced = (phase: string): string => phase.replace(/\B[A-Z]/g, (capital) => ` ${capital.toLowerCase()}`);

class Lab implements Source {
  readonly about = "Here a lesson runs on real processes in your lab, or at once in the simulator or from a recording.";
  readonly manual = "manual/";
  readonly failover = "./";
  readonly #token = token();
  #contents: Contents | undefined;
  #view: View | undefined;

  async contents(): Promise<Contents> {
    return (this.#contents ??= await json<Contents>("v1/course"));
  }

  opening(name: string, settings: Spelled): Promise<Opening> {
    return json(`v1/course/${name}?${query(settings)}`);
  }

  runners({ source, command }: Opening): Runner[] {
    const live: Runner = { title: "Run it on real processes (about a minute)", run: (request) => this.#live(request) };
    const quick: Runner = { title: source === "simulated" ? "Run it in the simulator" : "Replay a recording", run: (request) => this.#quick(request) };
    return command ? [live, quick] : [quick];
  }

  compare({ name }: Opening, run: Run, other: Run): Promise<SideBySide> {
    const brief = ({ settings, facts }: Run): object => ({ settings, facts });
    const body = JSON.stringify({ run: brief(run), other: brief(other) });
    return json(`v1/course/${name}/comparison`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  }

  #quick({ opening, settings, seed, meanwhile, signal }: Request): Promise<Played> {
    const asked = query(spell(opening.controls, settings));
    if (opening.source === "simulated") asked.set("seed", String(seed));
    meanwhile.append(el("p", { class: "busy" }, "Getting the run"));
    return json(`v1/course/${opening.name}/run?${asked}`, { signal });
  }

  async #live({ opening, settings, meanwhile, signal }: Request): Promise<Played> {
    const [address, asked] = [`v1/course/${opening.name}/live`, query(spell(opening.controls, settings))];
    const status = el("p", { class: "busy" }, "Starting the run");
    meanwhile.append(status);
    // The lab's picture comes later, when the page can no longer scroll without surprise. So it gets its room now.
    meanwhile.classList.add("roomy");
    meanwhile.scrollIntoView({ block: "start" });
    const { uid } = await json<{ uid: string }>(`${address}?${asked}`, { method: "POST", headers: { "X-Faultlab-Token": this.#token } });
    const leave = this.#showLab(meanwhile);
    try {
      for (let poll = 0; poll < MAX_POLLS; poll++) {
        const answer = await ask(`${address}/${encodeURIComponent(uid)}?${asked}`, { signal });
        if (answer.status !== 202) return (await answer.json()) as Played;
        const { phase, elapsedMs, expectedMs } = (await answer.json()) as Running;
        const expected = elapsedMs > expectedMs ? ", taking longer" : ` of about ${Math.round(expectedMs / 1000)} s`;
        say(status, `${spaced(phase)}: ${Math.round(elapsedMs / 1000)} s${expected}. Afterwards you can go through it step by step.`);
        await new Promise((then) => setTimeout(then, POLL_MS));
      }
      throw new Error("The run has not ended within half an hour.");
    } finally {
      leave();
    }
  }

  /** The page's own picture of the lab, until the returned function is called. */
  #showLab(place: HTMLElement): () => void {
    if (!this.#view) (this.#view = new View(true)).start();
    const view = this.#view;
    place.append(view.systems);
    return follow((change) => {
      view.history.take(change);
      if (change.atMs > view.history.lastMs - FRESH_MS) view.pass(change);
    }, () => undefined, 0);
  }
}

export async function showCourse(): Promise<void> {
  // Without an answer the course says so itself, when it asks for its contents.
  const { world = "" } = await json<{ world?: string }>("v1/lab").catch(() => ({ world: "" }));
  setWorld(world);
  const course = new Course(new Lab());
  document.body.append(el("header", { class: "top" }, el("a", { class: "brand", href: "./" }, "Faultlab"),
    el("nav", {}, el("a", { href: "#" }, "Lessons"), el("a", { href: "./" }, "Back to live"), el("a", { href: "manual/", target: "_blank" }, "Manual"))), course.root);
  void course.show();
}
