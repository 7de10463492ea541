/** One system: its status, the active faults, its picture with the legend, and the picture's own panel. */

import { showState } from "../learn/mechanism/state.ts";
import type { Key, Mark, System } from "../model/contract.ts";
import { describeFault } from "../model/faults.ts";
import { isLeader } from "../model/history.ts";
import { namespaceOf } from "../model/namespaces.ts";
import { hasTerms, leadership, standing } from "../model/state.ts";
import type { State } from "../model/state.ts";
import { span } from "../model/words.ts";
import { isLarge } from "../model/workloads.ts";
import type { Picture, Scene } from "../systems/picture.ts";
import { PICTURES } from "../systems/table.ts";
import { el, say, set, show } from "../ui/dom.ts";
import { helpOf, legendOf } from "./legend.ts";
import { LOGS_HELP, logsOf } from "./logs.ts";
import { Recollection } from "./memory.ts";
import { Topology } from "./topology.ts";
import type { Chosen } from "./topology.ts";
import { WORKLOAD_HELP, WORKLOAD_KEYS, Workloads } from "./workloads.ts";

/** A leader that was cut off cannot know better, and may go on answering clients. */
function secondLeaders({ system, members }: Scene<unknown>): string[] {
  const others = members.filter((one) => one.reachable && isLeader(one.role) && one.name !== system.leader).map((one) => one.name);
  if (!system.leader || !others.length) return [];
  return [`${leadership(system)}, and ${others.join(", ")} still ${others.length > 1 ? "believe they lead" : "believes it leads"}`];
}

const readiness = ({ message, ready }: System): string => message || (ready ? "Ready" : "Starting");

function calmStatus(system: System): string {
  if (system.leader) return leadership(system);
  return !system.message && hasTerms(system) ? leadership(system) : readiness(system);
}

const drawKey = ({ sign, tone = "plain", text }: Key): HTMLElement => el("span", { class: sign && `sign sign-${sign} tone-${tone}` }, text);

export class SystemCard {
  readonly root: HTMLElement;
  readonly topology: Topology;
  /** For the cards of the systems that run as a part of this system. */
  readonly nested = el("div", { class: "nested" });
  readonly #summary = el("div", { class: "overview" });
  readonly #workloads: Workloads;
  readonly #picture: Picture<unknown>;
  readonly #recollection: Recollection<unknown>;
  readonly #status = el("p", { class: "status" });
  readonly #gone = el("p", { class: "hint last", hidden: true }, "As it was at the end of the run. It is no longer running.");
  readonly #faults = el("ul", { class: "faults" });
  readonly #legend = el("p", { class: "legend" });
  readonly #state = el("div", { class: "shared" });
  readonly #logs = el("div", { class: "shared member-logs" });
  readonly #panel = el("div", { class: "own" });
  readonly #help = el("details", { class: "help" });
  readonly #load = el("a", { hidden: true }, "Its load in Locust");

  constructor({ id, name, kind, drawing }: System, choose: (chosen: Chosen) => void) {
    this.#picture = PICTURES[drawing?.picture ?? ""] ?? {};
    this.#recollection = new Recollection(id, this.#picture.memory);
    this.topology = new Topology(id, this.#picture, choose);
    this.#workloads = new Workloads(id, choose);
    const members = [el("div", { class: "members" }, this.topology.root, this.#logs), this.#workloads.root, this.#legend, this.nested];
    const body = this.#picture.summary
      ? [this.#summary, el("details", { class: "pods-of-system" }, el("summary", {}, "The pods and their faults"), ...members)]
      : members;
    this.root = el(
      "section", { class: `card system${drawing?.picture ? ` picture-${drawing.picture}` : ""}`, "aria-label": `${name} in ${namespaceOf(id)}` },
      el("header", {}, el("h2", {}, name, " ", el("small", {}, `${kind} in namespace ${namespaceOf(id)}`)), this.#status), this.#gone, this.#faults,
      ...body, this.#state, this.#panel, el("footer", {}, this.#help, this.#load),
    );
  }

  /** `marks`: all that the lab has sent, also those after `atMs`. `gone`: the system is no longer there, and this is its last picture. */
  update(state: State, marks: readonly Mark[], atMs: number, gone: boolean): void {
    const { id } = this.topology;
    const system = state.systems.get(id);
    if (!system) return;
    this.#gone.hidden = !gone;
    // Beside an outcome, which pods were still ready at the end is of no interest.
    this.#status.hidden = gone && !!this.#picture.summary;
    const scene: Scene<unknown> = {
      system, state, atMs, members: system.members ?? [], reported: state.logs.get(id) ?? {},
      memory: this.#recollection.at(marks, state.goneMs.get(id) ?? 0, atMs),
      // A lock's servers may be a system of their own: what is done to the one is done to the other.
      faults: standing(state).filter((fault) => namespaceOf(fault.system) === namespaceOf(id)),
    };
    const usual = secondLeaders(scene);
    const alarms = this.#picture.alarms?.(scene, usual) ?? usual;
    say(this.#status, alarms.join(", ") || (this.#picture.summary ? readiness(system) : calmStatus(system)));
    set(this.#status, "class", `status${!alarms.length && (system.leader || system.ready) ? "" : " bad"}`);
    const faults = standing(state, id);
    show(this.#faults, JSON.stringify([faults.map((one) => one.id), Math.floor(atMs / 1000)]), () =>
      faults.map((fault) => {
        const left = fault.endsMs && fault.endsMs > atMs ? `, ${span(fault.endsMs - atMs)} left` : "";
        return el("li", {}, `${describeFault(fault, system)}${left}`);
      }),
    );
    const page = [...state.loads.values()].find((load) => load.system === id && load.page)?.page;
    this.#load.hidden = !page || gone;
    if (page) set(this.#load, "href", `${page}?tab=faults`);
    const large = isLarge(scene.members);
    this.#workloads.root.hidden = !large;
    this.topology.root.style.display = large ? "none" : "";
    if (large) this.#workloads.update(scene);
    // Kept without members, so that a hidden ring costs nothing.
    this.topology.update(large ? { ...scene, system: { ...system, members: [] }, members: [], faults: [] } : scene);
    const legend = large ? WORKLOAD_KEYS : [...legendOf(scene, this.topology.captions), ...(this.#picture.legend?.(scene) ?? [])];
    show(this.#legend, JSON.stringify(legend), () => legend.map(drawKey));
    const logs = logsOf(scene, this.topology.behind);
    showState(this.#logs, logs ? [logs] : []);
    showState(this.#state, this.#picture.state?.(scene) ?? []);
    const summary = this.#picture.summary?.(scene);
    if (summary) show(this.#summary, summary.key, summary.draw);
    const panel = this.#picture.panel?.(scene);
    show(this.#panel, panel ? `:${panel.key}` : "", () => panel?.draw() ?? []);
    const help = large ? WORKLOAD_HELP : [...helpOf(scene), ...(logs ? [LOGS_HELP] : [])];
    show(this.#help, help.join(), () => [el("summary", {}, "What do I see here?"), ...help.map((text) => el("p", {}, text))]);
  }
}
