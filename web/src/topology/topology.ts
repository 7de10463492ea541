/** One system as a picture: who leads, who hears whom, what was done to whom. */

import type { Change, Load, Member, System } from "../model/contract.ts";
import { strikes } from "../model/faults.ts";
import { Lag } from "../model/lag.ts";
import { between, plan, roomAt, rows, troubled, way } from "../model/ring.ts";
import type { Box, Plan, Point } from "../model/ring.ts";
import { count, counted } from "../model/words.ts";
import { byWorkload } from "../model/workloads.ts";
import { CLIENTS } from "../systems/picture.ts";
import type { Picture, Scene } from "../systems/picture.ts";
import { rem, say, set, show, svg } from "../ui/dom.ts";
import { textWidth } from "../ui/text.ts";
import { Dots } from "./dots.ts";
import { drawArrows, drawTrouble } from "./edges.ts";
import { usualLook } from "./look.ts";
import { MemberShape } from "./member.ts";

export interface Chosen {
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
  /** By member, how many entries it lagged at the last update. */
  behind: ReadonlyMap<string, number> = new Map();
  /** The members' captions at the last update. */
  captions: string[] = [];
  readonly #links = svg("g");
  readonly #edges = svg("g", { "aria-hidden": "true" });
  readonly #nodes = svg("g");
  readonly #dots = new Dots();
  readonly #lag = new Lag();
  #members = new Map<string, MemberShape>();
  #clients = new Map<string, ClientsShape>();
  #places = new Map<string, Point>();
  #plan: Plan = plan(0, 0, 600);
  #scene: Scene<unknown> | undefined;
  #loads: Load[] = [];
  #trouble = new Map<string, "cut" | "slow">();
  #turn = 0;
  #key = "";
  #width = 600;

  constructor(readonly id: string, private readonly picture: Picture<unknown>, private readonly choose: (chosen: Chosen) => void) {
    this.root.append(this.#links, this.#edges, this.#dots.root, this.#nodes);
    new ResizeObserver(([entry]) => {
      if (entry?.contentRect.width) this.#width = (entry.contentRect.width * 16) / rem();
      // What is drawn anew has nothing in it yet.
      if (this.#scene) this.update(this.#scene);
    }).observe(this.root);
  }

  update(scene: Scene<unknown>): void {
    this.#scene = scene;
    const { state, system, faults, atMs } = scene;
    this.#loads = [...state.loads.values()].filter((load) => load.system === this.id && load.phase !== "finished");
    this.#place(system);
    this.behind = this.#lag.behind(state, system, atMs);
    // A load's pods are drawn as one, unless they are members.
    const loadOfPod = new Map(this.#loads.flatMap((load) => (load.pods ?? []).map((pod) => [pod, load.id])));
    this.#trouble = troubled(faults, (name) => (this.#places.has(name) ? name : loadOfPod.get(name) ?? name));
    for (const name of this.behind.keys()) {
      const edge = way(system.leader ?? "", name);
      if (!this.#trouble.has(edge)) this.#trouble.set(edge, "slow");
    }
    this.captions = [];
    for (const member of scene.members) {
      const made = faults.find((fault) => fault.makes && strikes(fault, member.name, atMs))?.makes;
      const usual = usualLook(scene, member, this.behind.get(member.name));
      const look = { ...usual, ...this.picture.look?.(scene, member, usual) };
      // What a fault does to a member explains whatever else could be said of it.
      if (made) look.caption = made;
      this.captions.push(look.caption);
      this.#members.get(member.name)?.draw(look, made);
    }
    for (const load of this.#loads) {
      const drawn = this.#clients.get(load.id);
      const slice = state.slices.get(load.id);
      const fresh = slice && state.atMs - slice.atMs < 1500;
      if (!drawn) continue;
      say(drawn.users, load.users ? counted(load.users, "client") : "clients");
      say(drawn.rate, fresh ? `${count((slice.ok ?? 0) * 4)} ops/s` : "idle");
    }
    this.#drawEdges(scene);
  }

  /** What moves between members shows as dots. */
  pass(change: Change): void {
    if (!this.#scene) return;
    const { system: { leader }, members, state } = this.#scene;
    if (change.type === "tick") {
      for (const member of Object.keys(change.logs?.[this.id] ?? {})) if (leader) this.#send(leader, member, "entry");
      // Otherwise clients talk to all members, not to one that leads.
      const only = state.spreads.has(this.id) ? undefined : leader;
      for (const load of this.#loads) {
        const slice = change.loads?.[load.id];
        if (slice?.ok) this.#send(load.id, only ?? this.#next(members), "request");
        if ((slice?.fail ?? 0) + (slice?.info ?? 0) > (slice?.ok ?? 0) / 20) {
          const unlucky = members.find((one) => one.name !== leader && !one.ready && this.#serves(one));
          this.#send(load.id, unlucky?.name ?? leader ?? this.#next(members), "refused");
        }
      }
    } else if (change.type === "mark" && change.of === this.id && change.member) {
      if (change.event === "ElectionStarted") {
        for (const other of this.#members.keys()) this.#send(change.member, other, "vote");
      } else if (change.event === "LeaderElected") {
        const at = this.#places.get(change.member);
        if (at) this.#dots.ring(at, this.#plan.radius);
      }
    }
  }

  move(passedMs: number): void {
    this.#dots.move(passedMs);
  }

  #serves(member: Member): boolean {
    return this.picture.serves?.(member) ?? true;
  }

  /** Where all answer, each in turn. */
  #next(members: readonly Member[]): string {
    const there = members.filter((one) => one.reachable && this.#serves(one));
    this.#turn += 1;
    return there[this.#turn % there.length]?.name ?? "";
  }

  #send(source: string, target: string, kind: string): void {
    const [from, to] = [this.#places.get(source), this.#places.get(target)];
    if (!from || !to || source === target) return;
    const lost = kind === "refused" || this.#trouble.get(way(source, target)) === "cut";
    this.#dots.send(way(source, target), from, to, kind, lost);
  }

  /** Draws everything that has a place anew, if places have changed. */
  #place(system: System): void {
    // The pods of a workload are neighbours.
    const members = [...byWorkload(system.members ?? []).values()].flat();
    const width = this.#width;
    const key = JSON.stringify([members.map((one) => one.name), this.#loads.map((one) => one.id), width]);
    if (key === this.#key) return;
    this.#key = key;
    const labels = members.map((one) => this.picture.name?.(system, one, width) ?? one.name);
    const margin = Math.min(84, Math.max(56, ...labels.map((label) => textWidth(label, 14, 650) / 2 + 4)));
    const parted = system.drawing?.layout === "rows" && rows(members.map((one) => one.part), width);
    this.#plan = this.picture.plan?.(members, this.#loads.length, width) ?? (parted || plan(members.length, this.#loads.length, width, margin));
    const { height, radius } = this.#plan;
    set(this.root, "class", `topology${parted ? " parted" : ""}`);
    set(this.root, "viewBox", `0 0 ${width} ${height}`);
    set(this.root, "aria-label", `${system.name}, ${members.length} members`);
    this.root.style.height = `${height / 16}rem`;
    this.#places = new Map(members.map((one, index) => [one.name, this.#plan.members[index] as Point]));
    const loads = this.#loads.slice(0, this.#plan.clients.length);
    loads.forEach((load, index) => this.#places.set(load.id, this.#plan.clients[index] as Point));
    if (this.#plan.clients[0]) this.#places.set(CLIENTS, this.#plan.clients[0]);
    const titles = parted ? parted.titles.map(([name, at]) => svg("text", { ...at, class: "part" }, name)) : [];
    this.#links.replaceChildren(...(parted ? titles : this.#lines(members)));
    this.#members = new Map(members.map(({ name }, index) => {
      const at = this.#plan.members[index] as Point;
      const pick = (): void => this.choose({ system: this.id, member: name });
      return [name, new MemberShape(name, labels[index] ?? name, at, radius, roomAt(at, this.#plan, width), pick)];
    }));
    this.#clients = new Map(loads.map((load) => [load.id, this.#drawClients(load)]));
    this.#nodes.replaceChildren(...[...this.#clients.values()].map((one) => one.group), ...[...this.#members.values()].map((one) => one.root));
  }

  #lines(members: readonly Member[]): SVGElement[] {
    const lines: SVGElement[] = [];
    members.forEach((one, index) => {
      for (const other of members.slice(index + 1)) {
        if (this.picture.linked && !this.picture.linked(members, one, other)) continue;
        const ends = between(this.#places.get(one.name) as Point, this.#places.get(other.name) as Point, this.#plan.radius);
        const pick = (): void => this.choose({ system: this.id, source: one.name, target: other.name });
        lines.push(
          svg("g", { class: "link", click: pick }, svg("line", { class: "grip", ...ends }), svg("line", { ...ends }),
            svg("title", {}, `${one.name} – ${other.name}`)),
        );
      }
    });
    return lines;
  }

  #drawClients(load: Load): ClientsShape {
    const at = this.#places.get(load.id) as Point;
    const [users, rate] = [svg("text", { class: "name", y: -3 }), svg("text", { class: "role", y: 15 })];
    const group = svg(
      "g", { class: "clients", transform: `translate(${at.x},${at.y})` },
      svg("rect", { x: -CLIENTS_BOX.width / 2, y: -CLIENTS_BOX.height / 2, ...CLIENTS_BOX, rx: 10 }), users, rate,
    );
    return { group, rate, users };
  }

  #drawEdges(scene: Scene<unknown>): void {
    const arrows = this.picture.arrows?.(scene) ?? [];
    const members = arrows.length || this.#trouble.size ? [...this.#members.values()].flatMap((one) => one.covers()) : [];
    show(this.#edges, JSON.stringify([this.#key, [...this.#trouble], arrows, members]), () => {
      const { clients, radius } = this.#plan;
      const taken: Box[] = [...members, ...clients.map(({ x, y }) => ({ x: x - CLIENTS_BOX.width / 2, y: y - CLIENTS_BOX.height / 2, ...CLIENTS_BOX }))];
      return [...drawTrouble(this.#trouble, this.#places, radius, taken), ...drawArrows(arrows, this.#places, radius, taken)];
    });
  }
}
