/** The course on the lab's page, where a lesson runs on real processes. The page loads this on demand. */

import { followStream } from "../model/feed.ts";
import { addSessionKey, fetchRefusal } from "../model/session.ts";
import { el, setText } from "../ui/dom.ts";
import { setWorld } from "../ui/world.ts";
import { MAX_ANIMATED_AGE_MS, View } from "../views/view.ts";
import { Course } from "./course.ts";
import type { Contents, Matches, Opening, Played, Run, SideBySide } from "./documents.ts";
import { LAB_SANDBOX_PAGE, SANDBOX_LINK, toLinkSettings } from "./link.ts";
import type { LinkSettings } from "./link.ts";
import { fetchOrThrow, fetchJson } from "./source.ts";
import type { RunRequest, Runner, Source } from "./source.ts";

const POLL_MS = 1000;
/** A run that has to fetch its servers first takes minutes. */
const MAX_POLLS = 1800;

interface Progress {
  phase: string;
  elapsedMs: number;
  expectedMs: number;
}

const toQuery = (settings: LinkSettings): URLSearchParams => new URLSearchParams(Object.entries(settings).map(([name, value]) => ["set", `${name}=${value}`]));

/** Turns "WarmUp" into "Warm up". */
const formatPhase = (phase: string): string => phase.replace(/\B[A-Z]/g, (capital) => ` ${capital.toLowerCase()}`);

class LabSource implements Source {
  readonly about = "Here a lesson runs on real processes in your lab, or at once in the simulator or from a recording.";
  readonly manual = "manual/";
  readonly failover = "./";
  #contents: Contents | undefined;
  #view: View | undefined;

  constructor(private readonly hasToken: boolean) {}

  search(topic: string): Promise<Matches> {
    return fetchJson(`v1/course?${new URLSearchParams({ topic })}`);
  }

  async loadContents(): Promise<Contents> {
    return (this.#contents ??= await fetchJson<Contents>("v1/course"));
  }

  loadOpening(name: string, settings: LinkSettings): Promise<Opening> {
    return fetchJson(`v1/course/${name}?${toQuery(settings)}`);
  }

  listRunners({ source, command }: Opening): Runner[] {
    const live: Runner = { title: `Run it on real processes (${this.hasToken ? "about a minute" : "needs the lab's token"})`, isLive: true, run: (request) => this.#runLive(request) };
    const quick: Runner = { title: source === "simulated" ? "Run it in the simulator" : "Replay a recording", run: (request) => this.#runQuick(request) };
    if (!command) return [quick];
    return this.hasToken ? [live, quick] : [quick, live];
  }

  compare({ name }: Opening, run: Run, other: Run): Promise<SideBySide> {
    const summarize = ({ settings, facts }: Run): object => ({ settings, facts });
    const body = JSON.stringify({ run: summarize(run), other: summarize(other) });
    return fetchJson(`v1/course/${name}/comparison`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  }

  #runQuick({ opening, settings, seed, progressArea, signal }: RunRequest): Promise<Played> {
    const query = toQuery(toLinkSettings(opening.controls, settings));
    if (opening.source === "simulated") query.set("seed", String(seed));
    progressArea.append(el("p", { class: "busy" }, "Getting the run"));
    return fetchJson(`v1/course/${opening.name}/run?${query}`, { signal });
  }

  async #runLive({ opening, settings, progressArea, signal }: RunRequest): Promise<Played> {
    const [address, query] = [`v1/course/${opening.name}/live`, toQuery(toLinkSettings(opening.controls, settings))];
    const status = el("p", { class: "busy" }, "Starting the run");
    progressArea.append(status);
    // The lab's picture appears later, when scrolling would surprise the student, so reserve its space now.
    progressArea.classList.add("roomy");
    progressArea.scrollIntoView({ block: "start" });
    const { uid } = await fetchJson<{ uid: string }>(addSessionKey(`${address}?${query}`), { method: "POST" });
    const stopFollowing = this.#showLab(progressArea);
    try {
      for (let poll = 0; poll < MAX_POLLS; poll++) {
        const response = await fetchOrThrow(addSessionKey(`${address}/${encodeURIComponent(uid)}?${query}`), { signal });
        if (response.status !== 202) return (await response.json()) as Played;
        const { phase, elapsedMs, expectedMs } = (await response.json()) as Progress;
        const expected = elapsedMs > expectedMs ? ", taking longer" : ` of about ${Math.round(expectedMs / 1000)} s`;
        setText(status, `${formatPhase(phase)}: ${Math.round(elapsedMs / 1000)} s${expected}. Afterwards you can go through it step by step.`);
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      }
      throw new Error("The run has not ended within half an hour.");
    } finally {
      stopFollowing();
    }
  }

  /** Shows the live picture of the lab in `container`, until the returned function is called. */
  #showLab(container: HTMLElement): () => void {
    if (!this.#view) (this.#view = new View(true)).start();
    const view = this.#view;
    container.append(view.systems);
    return followStream((change) => {
      view.history.record(change);
      if (change.atMs > view.history.lastMs - MAX_ANIMATED_AGE_MS) view.animate(change);
    }, () => undefined, 0);
  }
}

export async function showCourse(): Promise<void> {
  // If the lab does not respond, the course reports that when it fetches its contents.
  const { world = "" } = await fetchJson<{ world?: string }>("v1/lab").catch(() => ({ world: "" }));
  setWorld(world);
  const course = new Course(new LabSource(!(await fetchRefusal(addSessionKey("login")))));
  document.body.append(el("header", { class: "top" }, el("a", { class: "brand", href: "./" }, "Faultlab"),
    el("nav", {}, el("a", { href: "#" }, "Lessons"), el("a", { href: LAB_SANDBOX_PAGE + SANDBOX_LINK }, "Sandbox"), el("a", { href: "./" }, "Back to live"), el("a", { href: "manual/", target: "_blank" }, "Manual"))), course.root);
  void course.show();
}
