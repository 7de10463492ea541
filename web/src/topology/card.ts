/** One system: its picture with the leader, the active faults, and its load distribution. */

import { el, say, set, show } from "../ui/dom.ts";
import { fork, isByzantine } from "../model/decisions.ts";
import { describeFault } from "../model/faults.ts";
import { isLeader } from "../model/history.ts";
import { hasReplicas } from "../model/lag.ts";
import { Help } from "./help.ts";
import { namespaceOf } from "../model/namespaces.ts";
import { drawSpread } from "./spread.ts";
import { clashes, hasTerms, isSharded, leadership, standing } from "../model/state.ts";
import type { State } from "../model/state.ts";
import { Topology } from "./topology.ts";
import type { Chosen } from "./topology.ts";
import { span } from "../model/words.ts";

export class SystemCard {
  readonly root: HTMLElement;
  readonly topology: Topology;
  readonly #status = el("p", { class: "status" });
  readonly #faults = el("ul", { class: "faults" });
  readonly #legend = el("p", { class: "legend" },
    ...[["request", "request"], ["entry", "log entry"], ["vote", "asks for a vote"], ["refused", "refused or lost"]].map(
      ([kind, text = ""]) => el("span", { class: `dot ${kind}` }, text)),
    el("span", {}, "In the circle: the term. Boxes: the newest entries of the log, filled once decided."));
  readonly #replicaLegend = el("p", { class: "legend", hidden: true }, "In the circle: the keys that a member stores. Amber: it is behind.");
  readonly #viewLegend = el("p", { class: "legend", hidden: true }, "In the circle: the view. The crown: its primary, which proposes the value.");
  readonly #help = new Help();
  readonly #spread = el("div", { class: "spread" });
  readonly #load = el("a", { hidden: true }, "Its load in Locust");

  constructor(id: string, name: string, kind: string, choose: (chosen: Chosen) => void) {
    this.topology = new Topology(id, choose);
    this.root = el(
      "section", { class: "card system", "aria-label": `${name} in ${namespaceOf(id)}` },
      el("header", {}, el("h2", {}, name, " ", el("small", {}, `${kind} in namespace ${namespaceOf(id)}`)), this.#status), this.#faults, this.topology.root,
      this.#legend, this.#replicaLegend, this.#viewLegend, this.#load, this.#spread, this.#help.root,
    );
  }

  update(state: State, atMs: number): void {
    const { id } = this.topology;
    const system = state.systems.get(id);
    if (!system) return;
    const leads = system.leader && leadership(system);
    const roles = hasTerms(system);
    const alarms = clashes(state, id, atMs).map(({ lock, holders }) =>
      `Two holders of ${lock}: ${holders.map((one) => `${one.member}/${one.client}`).join(" and ")}`);
    // Cut off, it cannot know better, and may go on answering clients.
    const others = leads && system.members?.filter((one) => one.reachable && isLeader(one.role) && one.name !== system.leader).map((one) => one.name);
    if (others && others.length) alarms.push(`${leads}, and ${others.join(", ")} still ${others.length > 1 ? "believe they lead" : "believes it leads"}${isSharded(system) ? " the directory" : ""}`);
    const forked = fork(state.decisions.get(id));
    if (forked) alarms.push(forked);
    say(this.#status, alarms.join(", ") || leads || system.message || (roles ? leadership(system) : system.ready ? "Ready" : "Starting"));
    set(this.#status, "class", `status${!alarms.length && (leads || system.ready) ? "" : " bad"}`);
    this.#legend.hidden = !roles || isByzantine(system);
    this.#viewLegend.hidden = !isByzantine(system);
    this.#replicaLegend.hidden = roles || !hasReplicas(state, system);
    const faults = standing(state, id);
    show(this.#faults, JSON.stringify([faults.map((one) => one.id), Math.floor(atMs / 1000)]), () =>
      faults.map((fault) => {
        const left = fault.endsMs && fault.endsMs > atMs ? `, ${span(fault.endsMs - atMs)} left` : "";
        return el("li", {}, `${describeFault(fault, system)}${left}`);
      }),
    );
    const page = [...state.loads.values()].find((load) => load.system === id && load.page)?.page;
    this.#load.hidden = !page;
    if (page) set(this.#load, "href", `${page}?tab=faults`);
    this.topology.update(state, atMs);
    this.#help.update(state, system);
    drawSpread(this.#spread, state.spreads.get(id));
  }
}
