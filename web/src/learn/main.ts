/** The course's player. The static site, the command line and the operator serve the same build, and name themselves in `data-host`. */

import "../style.css";
import type { SystemEntry } from "../sandbox/documents.ts";
import { Sandbox } from "../sandbox/sandbox.ts";
import { drawCommand } from "../ui/command.ts";
import { el } from "../ui/dom.ts";
import { Course } from "./course.ts";
import type { Contents, Matches, Opening, Played, Run, Settings, SideBySide } from "./documents.ts";
import { PythonError } from "./engine.ts";
import type { Engine } from "./engine.ts";
import { showExercise } from "./exercise.ts";
import type { Exercise } from "./exercise.ts";
import { resolveSettings, SANDBOX_LINK } from "./link.ts";
import type { LinkSettings } from "./link.ts";
import { drawPythonStatus } from "./widgets.ts";
import { progress } from "./progress.ts";
import { ServerEngine } from "./server-engine.ts";
import { SiteEngine } from "./site-engine.ts";
import type { Exercises, RunRequest, Runner, Source } from "./source.ts";

/** A lesson with one choice of settings. Only those on real servers have a run and comparisons. */
interface Variant {
  opening: Opening;
  played: Played | null;
  comparisons: { settings: Settings; sideBySide: SideBySide }[];
}

const areEqual = (first: Settings, second: Settings): boolean => Object.keys(first).every((name) => first[name] === second[name]);

const host = document.body.dataset.host as "site" | "local" | "operator";

class EngineSource implements Source {
  readonly about = `${host === "site" ? "There is nothing to install. " : ""}The lab's own protocols run in a simulator ${host === "site" ? "in your browser" : "on your machine"}, `
    + "and lessons on PostgreSQL, Redis, etcd and RabbitMQ replay real runs.";
  readonly manual = "../";
  readonly failover = "../tutorial.html";
  readonly #python: Engine = host === "site" ? new SiteEngine() : new ServerEngine();
  readonly #variants = new Map<string, Variant[]>();
  #contents: Contents | undefined;
  #systems: SystemEntry[] | undefined;

  constructor() {
    // Only this server is the student's own. An operator or a site serves many students, so there the browser alone keeps their progress.
    if (host !== "local") return;
    // Not the same engine, because stopping an exercise ends all of that engine's calls.
    const server = new ServerEngine();
    progress.connect(async (request) => {
      if (!server.hasToken) throw new Error("To share it with your terminal, open the link that `faultlab learn --web` or `faultlab sandbox` printed.");
      return server.call("progress.sync", request);
    });
  }

  search(topic: string): Promise<Matches> {
    return this.#python.call("lesson.search", { topic });
  }

  async loadContents(): Promise<Contents> {
    this.#contents ??= await this.#python.call<Contents>("lesson.contents", {});
    // Whoever reads the list will most likely need the simulator next.
    if (location.hash.length <= 1) this.#python.start();
    return this.#contents;
  }

  async loadExercises(): Promise<Exercises> {
    const list = await this.#python.call<Exercise[]>("exercise.contents", {});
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
    const systems = (this.#systems ??= await this.#python.call<SystemEntry[]>("sandbox.contents", {}));
    const system = systems.find((entry) => entry.name === name);
    if (!system) throw new Error(`The sandbox has no system “${name.slice(0, 40)}”. It has: ${systems.map((entry) => entry.name).join(", ")}.`);
    const title = system.challenges.find((entry) => entry.name === challenge)?.title ?? `The sandbox: ${system.title}`;
    return { title, body: [new Sandbox(this.#python, systems, system, challenge, signal).root] };
  }

  async loadOpening(name: string, settings: LinkSettings): Promise<Opening> {
    const variants = this.#variants.get(name) ?? (await this.#python.call<Variant[]>("lesson.variants", { name }));
    this.#variants.set(name, variants);
    return this.#findVariant(name, resolveSettings(variants[0]?.opening.controls ?? [], settings)).opening;
  }

  listRunners({ source }: Opening): Runner[] {
    const replay = async ({ opening, settings }: RunRequest): Promise<Played> => this.#findVariant(opening.name, settings).played as Played;
    return [{ title: "Try again", run: source === "recorded" ? replay : (request) => this.#simulate(request) }];
  }

  async compare({ name, source }: Opening, run: Run, other: Run): Promise<SideBySide> {
    if (source === "simulated") return this.#python.call("lesson.compare", { name, run, other });
    return this.#findVariant(name, run.settings).comparisons.find(({ settings }) => areEqual(settings, other.settings))?.sideBySide as SideBySide;
  }

  #findVariant(name: string, settings: Settings): Variant {
    return this.#variants.get(name)?.find(({ opening }) => areEqual(opening.settings, settings)) as Variant;
  }

  async #simulate({ opening: { name }, settings, seed, progressArea }: RunRequest): Promise<Played> {
    progressArea.append(el("p", { class: "busy" }, "Running the simulator"), drawPythonStatus(this.#python));
    try {
      return await this.#python.call("lesson.simulate", { name, settings, seed });
    } catch (error) {
      if (!(error instanceof PythonError && error.kind === "unavailable")) throw error;
      throw new Error(`${error.message} Lessons on real servers work without it. With the lab installed, \`faultlab learn ${name}\` has this one.`);
    }
  }
}

/** The operator serves only the sandbox here. Its lessons are on the lab's page, where they can also run on real processes. */
function leaveForLabPage(event?: Event): boolean {
  if (host !== "operator" || location.hash.startsWith("#sandbox=")) return false;
  event?.stopImmediatePropagation();
  location.replace(`../?learn${location.hash}`);
  return true;
}

const [home, manual] = { site: ["../index.html", "../index.html"], local: ["#", "../index.html"], operator: ["../", "../manual/"] }[host];
document.body.append(el("header", { class: "top" }, el("a", { class: "brand", href: home }, "Faultlab"),
  el("nav", { "aria-label": "Site" }, el("a", { href: "#" }, "Lessons"), el("a", { href: SANDBOX_LINK }, "Sandbox"),
    host === "operator" && el("a", { href: home }, "Back to live"), el("a", { href: manual }, "Manual"))));
if (location.protocol === "file:") {
  document.body.append(el("main", { class: "learn" }, el("h1", {}, "The lessons need a web server"),
    el("p", {}, "A browser does not run the simulator from a file. This command serves the lessons on your machine:"), drawCommand("faultlab learn --web")));
} else if (!leaveForLabPage()) {
  addEventListener("hashchange", leaveForLabPage);
  const course = new Course(new EngineSource());
  document.body.append(course.root);
  void course.show();
}
