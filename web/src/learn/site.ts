/** The course on the manual's site: files that tools/site/lessons.py wrote, and the simulator in a worker. */

import "../style.css";
import type { SystemEntry } from "../sandbox/documents.ts";
import { Sandbox } from "../sandbox/sandbox.ts";
import { drawCommand } from "../ui/command.ts";
import { el } from "../ui/dom.ts";
import { Course } from "./course.ts";
import type { Contents, Opening, Played, Run, Settings, SideBySide } from "./documents.ts";
import { showExercise } from "./exercise.ts";
import type { Exercise } from "./exercise.ts";
import { resolveSettings, SANDBOX_LINK } from "./link.ts";
import type { LinkSettings } from "./link.ts";
import { drawPythonStatus } from "./widgets.ts";
import { progress } from "./progress.ts";
import { Python, PythonError } from "./python.ts";
import { fetchJson } from "./source.ts";
import type { Exercises, RunRequest, Runner, Source } from "./source.ts";

/** A lesson with one choice of settings. Only those on real servers have a run and comparisons. */
interface Variant {
  opening: Opening;
  played: Played | null;
  comparisons: { settings: Settings; sideBySide: SideBySide }[];
}

const areEqual = (first: Settings, second: Settings): boolean => Object.keys(first).every((name) => first[name] === second[name]);

class SiteSource implements Source {
  readonly about = "There is nothing to install. The lab's own protocols run in a simulator in your browser, and lessons on PostgreSQL, Redis, etcd and RabbitMQ replay real runs.";
  readonly manual = "../";
  readonly failover = "../tutorial/demo.html";
  readonly #python = new Python(() => new Worker("python/worker.js", { type: "module" }));
  readonly #variants = new Map<string, Variant[]>();
  #contents: Contents | undefined;
  #systems: SystemEntry[] | undefined;

  async loadContents(): Promise<Contents> {
    this.#contents ??= await fetchJson<Contents>("contents.json");
    // Whoever reads the list will most likely need the simulator next.
    if (location.hash.length <= 1) this.#python.start();
    return this.#contents;
  }

  async loadExercises(): Promise<Exercises> {
    const list = await fetchJson<Exercise[]>("exercises.json");
    const show = (name: string): HTMLElement => {
      this.#python.start();
      return showExercise(list.find((exercise) => exercise.name === name) as Exercise, {
        python: this.#python, solved: progress.isDone("exercise", name), markSolved: () => progress.markDone("exercise", name),
        draft: progress.getDraft(name), saveDraft: (code) => progress.saveDraft(name, code),
      });
    };
    return { list, show };
  }

  async openSandbox(name: string, challenge: string | undefined, signal: AbortSignal): Promise<{ title: string; body: HTMLElement[] }> {
    this.#python.start();
    const systems = (this.#systems ??= await fetchJson<SystemEntry[]>("sandbox.json"));
    const system = systems.find((entry) => entry.name === name);
    if (!system) throw new Error(`The sandbox has no system “${name.slice(0, 40)}”. It has: ${systems.map((entry) => entry.name).join(", ")}.`);
    const title = system.challenges.find((entry) => entry.name === challenge)?.title ?? `The sandbox: ${system.title}`;
    return { title, body: [new Sandbox(this.#python, systems, system, challenge, signal).root] };
  }

  async loadOpening(name: string, settings: LinkSettings): Promise<Opening> {
    const variants = this.#variants.get(name) ?? (await fetchJson<Variant[]>(`lessons/${name}.json`));
    this.#variants.set(name, variants);
    return this.#findVariant(name, resolveSettings(variants[0]?.opening.controls ?? [], settings)).opening;
  }

  listRunners({ source }: Opening): Runner[] {
    const replay = async ({ opening, settings }: RunRequest): Promise<Played> => this.#findVariant(opening.name, settings).played as Played;
    return [{ title: "Try again", run: source === "recorded" ? replay : (request) => this.#simulate(request) }];
  }

  async compare({ name, source }: Opening, run: Run, other: Run): Promise<SideBySide> {
    if (source === "simulated") return this.#python.call("faultlab_browser:compare", { name, run, other });
    return this.#findVariant(name, run.settings).comparisons.find(({ settings }) => areEqual(settings, other.settings))?.sideBySide as SideBySide;
  }

  #findVariant(name: string, settings: Settings): Variant {
    return this.#variants.get(name)?.find(({ opening }) => areEqual(opening.settings, settings)) as Variant;
  }

  async #simulate({ opening: { name }, settings, seed, progressArea }: RunRequest): Promise<Played> {
    progressArea.append(el("p", { class: "busy" }, "Running the simulator"), drawPythonStatus(this.#python));
    try {
      return await this.#python.call("faultlab_browser:simulate", { name, settings, seed });
    } catch (error) {
      if (!(error instanceof PythonError && error.kind === "unavailable")) throw error;
      throw new Error(`${error.message} Lessons on real servers work without it. With the lab installed, “faultlab learn ${name}” has this one.`);
    }
  }
}

document.body.append(el("header", { class: "top" }, el("a", { class: "brand", href: "../index.html" }, "Faultlab"),
  el("nav", { "aria-label": "Site" }, el("a", { href: "#" }, "Lessons"), el("a", { href: SANDBOX_LINK }, "Sandbox"), el("a", { href: "../index.html" }, "Manual"))));
if (location.protocol === "file:") {
  document.body.append(el("main", { class: "learn" }, el("h1", {}, "The lessons need a web server"),
    el("p", {}, "A browser does not run the simulator from a file. This command serves the site on your machine:"), drawCommand("faultlab docs")));
} else {
  const course = new Course(new SiteSource());
  document.body.append(course.root);
  void course.show();
}
