/** Draws one system as a graph: who leads, which links work, and which members a fault affects. */

import type { Change, Load, Member, System } from "../model/contract.ts";
import { affectsMember } from "../model/faults.ts";
import { LagTracker } from "../model/lag.ts";
import { makeSegment, layOutMachines, layOutRing, getLabelRoom, layOutRows, findImpairedEdges, makeEdgeKey } from "../model/geometry.ts";
import type { Box, Layout, Point } from "../model/geometry.ts";
import { formatCount } from "../model/format.ts";
import { groupByMachine } from "../model/machines.ts";
import type { Machine } from "../model/machines.ts";
import { describeRate } from "../model/state.ts";
import { groupByWorkload } from "../model/workloads.ts";
import { CLIENTS } from "../systems/picture.ts";
import type { Picture, Scene } from "../systems/picture.ts";
import { getRemPx, setText, setAttribute, renderIfChanged, svg } from "../ui/dom.ts";
import { measureText } from "../ui/text.ts";
import { Dots } from "./dots.ts";
import { drawArrows, drawImpairedEdges } from "./edges.ts";
import { getDefaultAppearance } from "./appearance.ts";
import { drawMachine } from "./machines.ts";
import { MemberShape } from "./member.ts";

/** What the user has clicked: a member, or the link from `source` to `target`. */
export interface Selection {
  system: string;
  member?: string;
  source?: string;
  target?: string;
}

interface ClientsShape {
  group: SVGGElement;
  rate: SVGTextElement;
  users: SVGTextElement;
}

const CLIENTS_BOX = { width: 116, height: 54 };

export class Topology {
  readonly root = svg("svg", { class: "topology", role: "group" });
  /** By member, how many entries it lagged behind at the last update. */
  behind: ReadonlyMap<string, number> = new Map();
  /** The members' captions at the last update. */
  captions: string[] = [];
  readonly #machineFrames = svg("g");
  readonly #machineLabels = svg("g");
  readonly #links = svg("g");
  readonly #edges = svg("g", { "aria-hidden": "true" });
  readonly #nodes = svg("g");
  readonly #dots = new Dots();
  readonly #lag = new LagTracker();
  #members = new Map<string, MemberShape>();
  #clients = new Map<string, ClientsShape>();
  #positions = new Map<string, Point>();
  #layout: Layout = layOutRing(0, 0, 600);
  #machineBoxes: Box[] = [];
  /** The room that the machines' labels take. */
  #machineLabelBoxes: Box[] = [];
  #scene: Scene<unknown> | undefined;
  #loads: Load[] = [];
  #impairedEdges = new Map<string, "cut" | "slow">();
  #roundRobinIndex = 0;
  #layoutKey = "";
  #width = 600;

  constructor(readonly id: string, private readonly picture: Picture<unknown>, private readonly onSelect: (chosen: Selection) => void) {
    this.root.append(this.#machineFrames, this.#links, this.#edges, this.#dots.root, this.#machineLabels, this.#nodes);
    new ResizeObserver(([entry]) => {
      if (entry?.contentRect.width) this.#width = (entry.contentRect.width * 16) / getRemPx();
      // A new layout has empty shapes, which the update fills.
      if (this.#scene) this.update(this.#scene);
    }).observe(this.root);
  }

  update(scene: Scene<unknown>): void {
    this.#scene = scene;
    const { state, system, faults, atMs } = scene;
    this.#loads = [...state.loads.values()].filter((load) => load.system === this.id && load.phase !== "finished");
    // The pods of a workload are neighbours.
    const members = [...groupByWorkload(scene.members).values()].flat();
    const machines = this.picture.layOut ? [] : groupByMachine(members, faults);
    this.#layOut(system, machines.length ? machines.flatMap((machine) => machine.members) : members, machines.map((machine) => machine.members.length));
    this.#drawMachines(machines);
    this.behind = this.#lag.measure(state, system, atMs);
    // A load's pods are drawn as one, unless they are members.
    const loadOfPod = new Map(this.#loads.flatMap((load) => (load.pods ?? []).map((pod) => [pod, load.id])));
    this.#impairedEdges = findImpairedEdges(faults, (name) => (this.#positions.has(name) ? name : loadOfPod.get(name) ?? name));
    for (const name of this.behind.keys()) {
      const edge = makeEdgeKey(system.leader ?? "", name);
      if (!this.#impairedEdges.has(edge)) this.#impairedEdges.set(edge, "slow");
    }
    this.captions = [];
    for (const member of scene.members) {
      const effect = faults.find((fault) => fault.makes && affectsMember(fault, member, atMs))?.makes;
      const defaults = getDefaultAppearance(scene, member, this.behind.get(member.name));
      const appearance = { ...defaults, ...this.picture.getAppearance?.(scene, member, defaults) };
      // A fault's effect explains the member's state better than any other caption.
      if (effect) appearance.caption = effect;
      this.captions.push(appearance.caption);
      this.#members.get(member.name)?.draw(appearance, effect);
    }
    for (const load of this.#loads) {
      const shape = this.#clients.get(load.id);
      if (!shape) continue;
      setText(shape.users, load.users ? formatCount(load.users, "client") : "clients");
      setText(shape.rate, describeRate(state, load, atMs));
    }
    this.#drawEdges(scene);
  }

  /** Shows the messages that a change implies as moving dots. */
  animate(change: Change): void {
    if (!this.#scene || this.root.closest("details:not([open])")) return;
    const { system: { leader }, members, state } = this.#scene;
    if (change.type === "tick") {
      for (const member of Object.keys(change.logs?.[this.id] ?? {})) if (leader) this.#send(leader, member, "entry");
      // In a sharded system, clients talk to all members and not to one leader.
      const soleTarget = state.spreads.has(this.id) ? undefined : leader;
      for (const load of this.#loads) {
        const slice = change.loads?.[load.id];
        if (slice?.ok) this.#send(load.id, soleTarget ?? this.#pickNextServer(members), "request");
        if ((slice?.fail ?? 0) + (slice?.info ?? 0) > (slice?.ok ?? 0) / 20) {
          const refusing = members.find((member) => member.name !== leader && !member.ready && this.#servesClients(member));
          this.#send(load.id, refusing?.name ?? leader ?? this.#pickNextServer(members), "refused");
        }
      }
    } else if (change.type === "mark" && change.of === this.id && change.member) {
      if (change.event === "ElectionStarted") {
        for (const other of this.#members.keys()) this.#send(change.member, other, "vote");
      } else if (change.event === "LeaderElected") {
        const at = this.#positions.get(change.member);
        if (at) this.#dots.emitWave(at, this.#layout.radius);
      }
    }
  }

  /** Moves the dots on, and returns whether any are left. */
  advance(elapsedMs: number): boolean {
    return this.#dots.advance(elapsedMs);
  }

  #servesClients(member: Member): boolean {
    return this.picture.servesClients?.(member) ?? true;
  }

  /** Returns the next member that serves clients, in round-robin order. */
  #pickNextServer(members: readonly Member[]): string {
    const servers = members.filter((member) => member.reachable && this.#servesClients(member));
    this.#roundRobinIndex += 1;
    return servers[this.#roundRobinIndex % servers.length]?.name ?? "";
  }

  #send(source: string, target: string, kind: string): void {
    const [from, to] = [this.#positions.get(source), this.#positions.get(target)];
    if (!from || !to || source === target) return;
    const lost = kind === "refused" || this.#impairedEdges.get(makeEdgeKey(source, target)) === "cut";
    this.#dots.send(makeEdgeKey(source, target), from, to, kind, lost);
  }

  /** Rebuilds all shapes if the members, the loads or the width have changed. `machineSizes` says how many members share each machine. */
  #layOut(system: System, members: readonly Member[], machineSizes: readonly number[]): void {
    const width = this.#width;
    const key = JSON.stringify([members.map((member) => member.name), machineSizes, this.#loads.map((load) => load.id), width]);
    if (key === this.#layoutKey) return;
    this.#layoutKey = key;
    const labels = members.map((member) => this.picture.getName?.(system, member, width) ?? member.name);
    const margin = Math.min(84, Math.max(56, ...labels.map((label) => measureText(label, 14, 650) / 2 + 4)));
    // A system that is drawn in rows has neither links nor a box for its clients.
    const hasRows = system.drawing?.layout === "rows";
    const machineLayout = machineSizes.length > 0 && layOutMachines(machineSizes, hasRows ? 0 : this.#loads.length, width);
    const rowLayout = hasRows && !machineLayout && layOutRows(members.map((member) => member.part), width);
    this.#machineBoxes = machineLayout ? machineLayout.boxes : [];
    this.#layout = this.picture.layOut?.(members, this.#loads.length, width) ?? (machineLayout || rowLayout || layOutRing(members.length, this.#loads.length, width, margin));
    const { height, radius } = this.#layout;
    setAttribute(this.root, "class", `topology${hasRows ? " parted" : ""}`);
    setAttribute(this.root, "viewBox", `0 0 ${width} ${height}`);
    setAttribute(this.root, "aria-label", `${system.name}, ${members.length} members`);
    this.root.style.height = `${height / 16}rem`;
    this.#positions = new Map(members.map((member, index) => [member.name, this.#layout.members[index] as Point]));
    const loads = this.#loads.slice(0, this.#layout.clients.length);
    loads.forEach((load, index) => this.#positions.set(load.id, this.#layout.clients[index] as Point));
    if (this.#layout.clients[0]) this.#positions.set(CLIENTS, this.#layout.clients[0]);
    const titles = rowLayout ? rowLayout.titles.map(([name, at]) => svg("text", { ...at, class: "part" }, name)) : [];
    this.#links.replaceChildren(...(hasRows ? titles : this.#drawLinks(members)));
    this.#members = new Map(members.map(({ name }, index) => {
      const at = this.#layout.members[index] as Point;
      const select = (): void => this.onSelect({ system: this.id, member: name });
      return [name, new MemberShape(name, labels[index] ?? name, at, radius, getLabelRoom(at, this.#layout, width), select)];
    }));
    this.#clients = new Map(loads.map((load) => [load.id, this.#drawClients(load)]));
    this.#nodes.replaceChildren(...[...this.#clients.values()].map((shape) => shape.group), ...[...this.#members.values()].map((shape) => shape.root));
  }

  #drawMachines(machines: readonly Machine[]): void {
    renderIfChanged(this.#machineFrames, JSON.stringify([this.#layoutKey, machines.map(({ node, zone, losses }) => [node, zone, losses])]), () => {
      const shapes = machines.map((machine, index) => drawMachine(machine, this.#machineBoxes[index] as Box));
      this.#machineLabels.replaceChildren(...shapes.map(({ labels }) => labels));
      this.#machineLabelBoxes = shapes.flatMap(({ taken }) => taken);
      return shapes.map(({ frame }) => frame);
    });
  }

  #drawLinks(members: readonly Member[]): SVGElement[] {
    const lines: SVGElement[] = [];
    members.forEach((member, index) => {
      for (const other of members.slice(index + 1)) {
        if (this.picture.areLinked && !this.picture.areLinked(members, member, other)) continue;
        const ends = makeSegment(this.#positions.get(member.name) as Point, this.#positions.get(other.name) as Point, this.#layout.radius);
        const select = (): void => this.onSelect({ system: this.id, source: member.name, target: other.name });
        lines.push(
          svg("g", { class: "link", click: select }, svg("line", { class: "grip", ...ends }), svg("line", { ...ends }),
            svg("title", {}, `${member.name} – ${other.name}`)),
        );
      }
    });
    return lines;
  }

  #drawClients(load: Load): ClientsShape {
    const at = this.#positions.get(load.id) as Point;
    const [users, rate] = [svg("text", { class: "name", y: -3 }), svg("text", { class: "role", y: 15 })];
    const group = svg(
      "g", { class: "clients", transform: `translate(${at.x},${at.y})` },
      svg("rect", { x: -CLIENTS_BOX.width / 2, y: -CLIENTS_BOX.height / 2, ...CLIENTS_BOX, rx: 10 }), users, rate,
    );
    return { group, rate, users };
  }

  #drawEdges(scene: Scene<unknown>): void {
    const arrows = this.picture.getArrows?.(scene) ?? [];
    const members = arrows.length || this.#impairedEdges.size ? [...this.#members.values()].flatMap((shape) => shape.getOccupiedBoxes()) : [];
    renderIfChanged(this.#edges, JSON.stringify([this.#layoutKey, [...this.#impairedEdges], arrows, members, this.#machineLabelBoxes]), () => {
      const { clients, radius } = this.#layout;
      const taken: Box[] = [...members, ...this.#machineLabelBoxes, ...clients.map(({ x, y }) => ({ x: x - CLIENTS_BOX.width / 2, y: y - CLIENTS_BOX.height / 2, ...CLIENTS_BOX }))];
      return [...drawImpairedEdges(this.#impairedEdges, this.#positions, radius, taken), ...drawArrows(arrows, this.#positions, radius, taken)];
    });
  }
}
