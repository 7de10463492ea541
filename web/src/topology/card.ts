/** One system: its status, the active faults, its picture with the legend, and the picture's own panel. */

import { showState } from "../learn/mechanism/state.ts";
import type { Key, System } from "../model/contract.ts";
import { describeFault, formatNames } from "../model/faults.ts";
import { isLeader } from "../model/history.ts";
import type { History } from "../model/history.ts";
import { concernsSystem, groupByMachine, hitsMachineOf } from "../model/machines.ts";
import { getNamespace } from "../model/namespaces.ts";
import { hasTerms, describeLeadership, findActiveFaults } from "../model/state.ts";
import type { State } from "../model/state.ts";
import { formatDuration } from "../model/format.ts";
import { isLarge } from "../model/workloads.ts";
import type { Picture, Range, Scene } from "../systems/picture.ts";
import { PICTURES } from "../systems/table.ts";
import { el, setText, setAttribute, renderIfChanged } from "../ui/dom.ts";
import { getHelp, buildLegend } from "./legend.ts";
import { LOGS_HELP, buildLogsPanel } from "./logs.ts";
import { describeMachine, drawLostMachines } from "./machines.ts";
import { MemoryTracker } from "./memory.ts";
import { Topology } from "./topology.ts";
import type { Selection } from "./topology.ts";
import { WORKLOAD_HELP, WORKLOAD_KEYS, Workloads } from "./workloads.ts";

/** Returns an alarm if other members also act as leaders. A leader that was cut off cannot know better, and may still serve clients. */
function describeStaleLeaders({ system, members }: Scene<unknown>): string[] {
  const others = members.filter((member) => member.reachable && isLeader(member.role) && member.name !== system.leader).map((member) => member.name);
  if (!system.leader || !others.length) return [];
  return [`${describeLeadership(system)}, and ${others.join(", ")} still ${others.length > 1 ? "believe they lead" : "believes it leads"}`];
}

function describeReadiness(system: System, outage?: string): string {
  if (!system.ready) return system.message || "Starting";
  // Kubernetes calls a paused pod ready until a probe fails.
  const silent = (system.members ?? []).filter((member) => !member.reachable).map((member) => member.name);
  const problems = [outage, silent.length && `no answer from ${formatNames(silent, system)}`].filter(Boolean);
  return problems.length ? `Ready, but ${problems.join("; ")}` : "Ready";
}

function describeStatus(system: System): string {
  if (system.leader) return describeLeadership(system);
  return !system.message && hasTerms(system) ? describeLeadership(system) : describeReadiness(system);
}

const drawKey = ({ sign, tone = "plain", text }: Key): HTMLElement => el("span", { class: sign && `sign sign-${sign} tone-${tone}` }, text);

export class SystemCard {
  readonly root: HTMLElement;
  readonly topology: Topology;
  /** The container for the cards of the systems that run inside this system. */
  readonly nested = el("div", { class: "nested" });
  /** The container for what the live page lets the user do to this system. */
  readonly controls = el("div", { class: "controls" });
  readonly #overview = el("div", { class: "overview" });
  readonly #workloads: Workloads;
  readonly #picture: Picture<unknown>;
  readonly #memory: MemoryTracker<unknown>;
  readonly #status = el("p", { class: "status" });
  readonly #gone = el("p", { class: "hint last", hidden: true });
  readonly #faults = el("ul", { class: "faults" });
  readonly #lostMachines = el("ul", { class: "faults lost-machines" });
  /** For a picture that does not show the machines. */
  readonly #machines = el("ul", { class: "machines", "aria-label": "Machines" });
  readonly #legend = el("p", { class: "legend" });
  readonly #state = el("div", { class: "shared" });
  readonly #logs = el("div", { class: "shared member-logs" });
  readonly #panel = el("div", { class: "own" });
  readonly #help = el("details", { class: "help" });
  readonly #load = el("a", { hidden: true }, "Its load in Locust");

  constructor({ id, name, kind, drawing }: System, onSelect: (chosen: Selection) => void) {
    this.#picture = PICTURES[drawing?.picture ?? ""] ?? {};
    this.#memory = new MemoryTracker(id, this.#picture.memory);
    this.topology = new Topology(id, this.#picture, onSelect);
    this.#workloads = new Workloads(id, onSelect);
    const members = [el("div", { class: "members" }, this.topology.root, this.#logs), this.#workloads.root, this.#legend, this.#machines, this.nested, this.#state, this.#panel];
    const body = this.#picture.getOverview
      ? [this.#overview, el("details", { class: "pods-of-system" }, el("summary", {}, this.#picture.membersTitle ?? "The pods and their faults"), ...members)]
      : members;
    this.root = el(
      "section", { class: `card system${drawing?.picture ? ` picture-${drawing.picture}` : ""}`, "aria-label": `${name} in ${getNamespace(id)}` },
      el("header", {}, el("h2", {}, name, " ", el("small", {}, `${kind} in namespace ${getNamespace(id)}`)), this.#status), this.controls, this.#gone, this.#faults, this.#lostMachines,
      ...body, el("footer", {}, this.#help, this.#load),
    );
  }

  /** Redraws the card. `isGone` means that the system was deleted, and this is its last state. */
  update(state: State, history: History, range: Range, atMs: number, isGone: boolean): void {
    const { id } = this.topology;
    const system = state.systems.get(id);
    if (!system) return;
    this.#gone.hidden = !isGone && !state.isGap;
    setText(this.#gone, isGone ? "As it was at the end of the run. It is no longer running." : "No data for this time. This is the last state that the page saw.");
    // Beside an outcome, which pods were still ready at the end is of no interest.
    this.#status.hidden = isGone && !!this.#picture.getOverview;
    const scene: Scene<unknown> = {
      system, state, history, range, atMs, members: system.members ?? [], reported: state.logs.get(id) ?? {},
      memory: this.#memory.getAt(history.marks, state.goneMs.get(id) ?? 0, atMs),
      // A lock's servers may be a system of their own, and a fault on either system affects both.
      faults: findActiveFaults(state).filter((fault) => getNamespace(fault.system) === getNamespace(id) || hitsMachineOf(fault, system)),
    };
    const defaultAlarms = describeStaleLeaders(scene);
    const alarms = this.#picture.getAlarms?.(scene, defaultAlarms) ?? defaultAlarms;
    const outage = this.#picture.describeOutage?.(scene);
    setText(this.#status, alarms.join(", ") || (this.#picture.getOverview ? describeReadiness(system, outage) : describeStatus(system)));
    setAttribute(this.#status, "class", `status${!alarms.length && !outage && (system.leader || system.ready) ? "" : " bad"}`);
    const faults = scene.faults.filter((fault) => concernsSystem(fault, system));
    renderIfChanged(this.#faults, JSON.stringify([faults.map((fault) => fault.id), Math.floor(atMs / 1000)]), () =>
      faults.map((fault) => {
        const remaining = fault.endsMs && fault.endsMs > atMs ? `, ${formatDuration(fault.endsMs - atMs)} left` : "";
        return el("li", {}, `${describeFault(fault, system)}${remaining}`);
      }),
    );
    const page = [...state.loads.values()].find((load) => load.system === id && load.page)?.page;
    this.#load.hidden = !page || isGone;
    if (page) setAttribute(this.#load, "href", `${page}?tab=faults`);
    const isLargeSystem = isLarge(scene.members);
    const machines = groupByMachine(scene.members, scene.faults);
    const descriptions = machines.map((machine) => describeMachine(machine, isLargeSystem ? undefined : Infinity));
    renderIfChanged(this.#lostMachines, descriptions.join(), () => drawLostMachines(machines));
    renderIfChanged(this.#machines, descriptions.join(), () => descriptions.map((text) => el("li", {}, text)));
    this.#machines.hidden = !isLargeSystem && !this.#picture.layOut;
    this.#workloads.root.hidden = !isLargeSystem;
    this.topology.root.style.display = isLargeSystem ? "none" : "";
    if (isLargeSystem) this.#workloads.update(scene);
    // Kept without members, so that a hidden ring costs nothing.
    this.topology.update(isLargeSystem ? { ...scene, system: { ...system, members: [] }, members: [], faults: [] } : scene);
    const legend = isLargeSystem ? WORKLOAD_KEYS : [...buildLegend(scene, this.topology.captions), ...(this.#picture.getLegend?.(scene) ?? [])];
    renderIfChanged(this.#legend, JSON.stringify(legend), () => legend.map(drawKey));
    const logs = buildLogsPanel(scene, this.topology.behind);
    showState(this.#logs, logs ? [logs] : []);
    showState(this.#state, this.#picture.getStatePanels?.(scene) ?? []);
    const overview = this.#picture.getOverview?.(scene);
    if (overview) renderIfChanged(this.#overview, overview.key, overview.draw);
    const panel = this.#picture.getPanel?.(scene);
    renderIfChanged(this.#panel, panel ? `:${panel.key}` : "", () => panel?.draw() ?? []);
    const help = isLargeSystem ? WORKLOAD_HELP : [...getHelp(scene), ...(logs ? [LOGS_HELP] : [])];
    renderIfChanged(this.#help, help.join(), () => [el("summary", {}, "What do I see here?"), ...help.map((text) => el("p", {}, text))]);
  }
}
