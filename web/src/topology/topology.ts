/** One system as a picture: who leads, who hears whom, what was done to whom. */

import type { Change, Fault, Hold, Load, LogEnds, Member, System } from "../model/contract.ts";
import { isByzantine } from "../model/decisions.ts";
import { Dots } from "./dots.ts";
import { rem, say, set, svg } from "../ui/dom.ts";
import { strikes } from "../model/faults.ts";
import { isCandidate, isLeader } from "../model/history.ts";
import { backlog, end, Lag } from "../model/lag.ts";
import { namespaceOf } from "../model/namespaces.ts";
import { plan, rows, towards, troubled, way } from "../model/ring.ts";
import type { Plan, Point } from "../model/ring.ts";
import { isShop, linked, tiers } from "../model/shop.ts";
import { clashes, isSharded, standing } from "../model/state.ts";
import type { State } from "../model/state.ts";
import { count, plain } from "../model/words.ts";

export interface Chosen {
  system: string;
  member?: string;
  source?: string;
  target?: string;
}

interface Drawn {
  group: SVGGElement;
  term: SVGTextElement;
  role: SVGTextElement;
  badge: SVGGElement;
  tail: SVGRectElement[];
}

const CROWN = "M-11,0 L-14,-12 L-6,-6 L0,-15 L6,-6 L14,-12 L11,0 Z";
const BADGES: [RegExp, string][] = [
  [/pause/, "M-3.5,-5 V5 M3.5,-5 V5"],
  [/kill/, "M-4.5,-4.5 L4.5,4.5 M4.5,-4.5 L-4.5,4.5"],
  [/clock/, "M0,-6 V0 L4,3"],
];
/** The newest entries that any member has, a box for each. */
const TAIL = 8;
const BOX = 7;
const COMPACT = new Intl.NumberFormat("en", { notation: "compact" });
/** From this width on there is room for longer names in rows. */
const ROOMY = 640;
const LONGEST_VALUE = 17;
const OTHER_BADGE = "M0,-5.5 V1.5 M0,5 V5.5";

export class Topology {
  readonly root = svg("svg", { class: "topology", role: "group" });
  readonly #links = svg("g");
  readonly #cuts = svg("g", { "aria-hidden": "true" });
  readonly #nodes = svg("g");
  readonly #dots = new Dots();
  #members = new Map<string, Drawn>();
  #clients = new Map<string, { group: SVGGElement; rate: SVGTextElement; users: SVGTextElement }>();
  #places = new Map<string, Point>();
  #plan: Plan = plan(0, 0, 600);
  #system: System | undefined;
  #loads: Load[] = [];
  #trouble = new Map<string, "cut" | "slow">();
  #parted = false;
  #shown: [State, number] | undefined;
  /** Clients talk to all members, not to one that leads. */
  #shared = false;
  #clashes: Hold[] = [];
  #turn = 0;
  readonly #lag = new Lag();
  #behind = new Map<string, number>();
  #key = "";
  #cutKey = "";
  #width = 600;

  constructor(readonly id: string, private readonly choose: (chosen: Chosen) => void) {
    this.root.append(this.#links, this.#cuts, this.#dots.root, this.#nodes);
    new ResizeObserver(([entry]) => {
      if (entry) this.#width = (entry.contentRect.width * 16) / rem();
      // What is drawn anew has nothing in it yet.
      if (this.#shown) this.update(...this.#shown);
    }).observe(this.root);
  }

  update(state: State, atMs: number): void {
    this.#shown = [state, atMs];
    const system = state.systems.get(this.id);
    if (!system) return;
    this.#system = system;
    this.#loads = [...state.loads.values()].filter((load) => load.system === this.id && load.phase !== "finished");
    this.#shared = state.spreads.has(this.id) || system.leader === undefined;
    this.#place();
    // A lock's servers may be a system of their own: what is done to the one is done to the other.
    const faults = standing(state).filter((fault) => namespaceOf(fault.system) === namespaceOf(this.id));
    this.#clashes = clashes(state, this.id, atMs).flatMap((one) => one.holders);
    this.#behind = this.#lag.behind(state, system, atMs);
    // A load's pods are drawn as one, unless they are members.
    const loadOfPod = new Map(this.#loads.flatMap((load) => (load.pods ?? []).map((pod) => [pod, load.id])));
    this.#trouble = troubled(faults, (name) => (this.#places.has(name) ? name : loadOfPod.get(name) ?? name));
    for (const name of this.#behind.keys()) {
      const edge = way(system.leader ?? "", name);
      if (!this.#trouble.has(edge)) this.#trouble.set(edge, "slow");
    }
    for (const member of system.members ?? []) this.#member(member, faults, state, atMs);
    for (const load of this.#loads) {
      const drawn = this.#clients.get(load.id);
      const slice = state.slices.get(load.id);
      const fresh = slice && state.atMs - slice.atMs < 1500;
      if (!drawn) continue;
      say(drawn.users, load.users ? `${count(load.users)} clients` : "clients");
      say(drawn.rate, fresh ? `${count((slice.ok ?? 0) * 4)} ops/s` : "idle");
    }
    this.#cut();
  }

  /** What moves between members shows as dots. */
  pass(change: Change): void {
    const leader = this.#system?.leader;
    if (change.type === "tick") {
      for (const member of Object.keys(change.logs?.[this.id] ?? {})) if (leader) this.#send(leader, member, "entry");
      for (const load of this.#loads) {
        const slice = change.loads?.[load.id];
        if (slice?.ok) this.#send(load.id, this.#shared ? this.#next() : leader ?? "", "request");
        if ((slice?.fail ?? 0) + (slice?.info ?? 0) > (slice?.ok ?? 0) / 20) {
          const unlucky = this.#system?.members?.find((one) => one.name !== leader && !one.ready);
          this.#send(load.id, isShop(this.#system) ? this.#next() : unlucky?.name ?? leader ?? "", "refused");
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

  /** Where all answer, each in turn. */
  #next(): string {
    const there = (this.#system?.members ?? []).filter((one) => one.reachable && (!isShop(this.#system) || one.place === "orders"));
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
  #place(): void {
    const members = this.#system?.members ?? [];
    const key = JSON.stringify([members.map((one) => one.name), this.#loads.map((one) => one.id), this.#width]);
    if (!this.#system || key === this.#key) return;
    this.#key = key;
    this.#cutKey = "";
    this.#parted = members.some((one) => one.part);
    const parted = this.#parted && rows(members.map((one) => one.part), this.#width);
    const margin = isByzantine(this.#system) ? 84 : Math.min(84, Math.max(56, ...members.map((one) => one.name.length * 4.6)));
    this.#plan = isShop(this.#system)
      ? tiers(members, this.#loads.length, this.#width)
      : parted || plan(members.length, this.#loads.length, this.#width, margin);
    const { height, radius } = this.#plan;
    set(this.root, "class", `topology${parted ? " parted" : ""}`);
    set(this.root, "viewBox", `0 0 ${this.#width} ${height}`);
    set(this.root, "aria-label", `${this.#system.name}, ${members.length} members`);
    this.root.style.height = `${height / 16}rem`;
    this.#places = new Map(members.map((one, index) => [one.name, this.#plan.members[index] as Point]));
    const loads = parted ? [] : this.#loads;
    loads.forEach((load, index) => this.#places.set(load.id, this.#plan.clients[index] as Point));
    const titles = parted ? parted.titles.map(([name, at]) => svg("text", { ...at, class: "part" }, name)) : [];
    this.#links.replaceChildren(...(parted ? titles : this.#lines(members)));
    this.#members = new Map(members.map((one) => [one.name, this.#drawMember(one, radius)]));
    this.#clients = new Map(loads.map((load) => [load.id, this.#drawClients(load)]));
    this.#nodes.replaceChildren(...[...this.#clients.values(), ...this.#members.values()].map((one) => one.group));
  }

  #lines(members: readonly Member[]): SVGElement[] {
    const lines: SVGElement[] = [];
    members.forEach((one, index) => {
      for (const other of members.slice(index + 1)) {
        if (isShop(this.#system) && !linked(members, one, other)) continue;
        const ends = this.#ends(one.name, other.name);
        const pick = (): void => this.choose({ system: this.id, source: one.name, target: other.name });
        lines.push(
          svg("g", { class: "link", click: pick }, svg("line", { class: "grip", ...ends }), svg("line", ends),
            svg("title", {}, `${one.name} – ${other.name}`)),
        );
      }
    });
    return lines;
  }

  #ends(source: string, target: string, aside = 0): { x1: number; y1: number; x2: number; y2: number } {
    const [a, b] = [this.#places.get(source) as Point, this.#places.get(target) as Point];
    const gap = this.#plan.radius + (aside ? 7 : 0);
    const [from, to] = [towards(a, b, gap), towards(b, a, gap)];
    const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
    const [dx, dy] = [(-(b.y - a.y) / length) * aside, ((b.x - a.x) / length) * aside];
    return { x1: from.x + dx, y1: from.y + dy, x2: to.x + dx, y2: to.y + dy };
  }

  #drawMember({ name, part }: Member, radius: number): Drawn {
    // Where the row says the rest.
    const prefix = this.#parted || isShop(this.#system) ? `${this.#system?.name}-${part ? `${part}-` : ""}` : "";
    const rest = prefix && name.startsWith(prefix) ? name.slice(prefix.length) : name;
    const short = /^\d+$/.test(rest) && this.#width > ROOMY ? `server ${rest}` : rest;
    const at = this.#places.get(name) as Point;
    const pick = (): void => this.choose({ system: this.id, member: name });
    const key = (event: KeyboardEvent): void => {
      if (event.key !== "Enter" && event.key !== " ") return;
      event.preventDefault();
      pick();
    };
    const term = svg("text", { class: "term", y: 6 });
    const tail = Array.from({ length: TAIL }, (_, index) =>
      svg("rect", { x: (index - TAIL / 2) * (BOX + 1), y: radius + 39, width: BOX, height: BOX, rx: 1.5 }));
    const role = svg("text", { class: "role", y: radius + 33 });
    const badge = svg("g", { class: "badge", transform: `translate(${radius * 0.8},${-radius * 0.8})` });
    const group = svg(
      "g",
      { class: "member", transform: `translate(${at.x},${at.y})`, tabindex: 0, role: "button", click: pick, keydown: key },
      svg("circle", { class: "focus", r: radius + 7 }), svg("circle", { class: "body", r: radius }),
      svg("path", { class: "crown", d: CROWN, transform: `translate(0,${-radius - 4})` }),
      svg("text", { class: "name", y: radius + 18 }, short), role, term, badge,
      svg("g", { class: "tail" }, ...tail),
    );
    return { group, term, role, badge, tail };
  }

  #drawClients(load: Load): { group: SVGGElement; rate: SVGTextElement; users: SVGTextElement } {
    const at = this.#places.get(load.id) as Point;
    const [users, rate] = [svg("text", { class: "name", y: -3 }), svg("text", { class: "role", y: 15 })];
    const group = svg(
      "g", { class: "clients", transform: `translate(${at.x},${at.y})` },
      svg("rect", { x: -58, y: -27, width: 116, height: 54, rx: 10 }), users, rate,
    );
    return { group, rate, users };
  }

  #member(member: Member, faults: readonly Fault[], state: State, atMs: number): void {
    const drawn = this.#members.get(member.name);
    if (!drawn) return;
    const { term, reachable } = member;
    const role = isByzantine(this.#system) && this.#system?.leader === member.name ? "primary" : member.role;
    const decided = state.decisions.get(this.id)?.[member.name]?.value;
    const leads = isLeader(role);
    const stale = leads && this.#system?.leader !== undefined && this.#system.leader !== member.name;
    const made = faults.find((fault) => fault.makes && strikes(fault, member.name, atMs))?.makes;
    const ends = state.logs.get(this.id)?.[member.name];
    const entries = end(ends);
    const behind = this.#behind.get(member.name);
    this.#drawTail(drawn.tail, ends, behind ?? 0);
    const locks = state.holds.get(this.id)?.holds ?? [];
    const clash = this.#clashes.find((one) => one.member === member.name);
    const held = locks.find((one) => one.member === member.name) ?? clash;
    const does = isSharded(this.#system) ? (leads ? "directs moves" : "node") : role && plain(role);
    const kind = held ? (clash ? "holds clash" : "holds") : !reachable ? "away" : stale ? "stale" : leads ? "leader" : isCandidate(role) ? "candidate" : "";
    set(drawn.group, "class", `member ${kind}${ends?.behind ? " behind" : ""}${made ? " struck" : ""}`);
    const keys = ends?.keys === undefined ? "" : COMPACT.format(ends.keys);
    say(drawn.term, held ? String(held.token ?? "✓") : term === undefined ? keys : String(term));
    const what = held ? `holds ${held.lock}` : (this.#parted || isShop(this.#system)) && reachable ? "" : !reachable ? "no answer" : stale ? "believes it leads" : does || (member.ready ? "ready" : "");
    const far = behind ? `${count(behind)} behind` : entries === undefined ? "" : `#${entries}`;
    const pending = reachable && !made ? backlog(ends) : "";
    const value = decided && decided.length > LONGEST_VALUE ? `${decided.slice(0, LONGEST_VALUE - 1)}…` : decided;
    say(drawn.role, pending || [made ?? (value && reachable ? `decided ${value}` : what), far].filter(Boolean).join(" · "));
    const details = [what, made, decided && `decided ${decided}`, keys && `${keys} keys`, pending, term === undefined ? "" : `term ${term}`, entries === undefined ? "" : `log up to ${entries}`];
    set(drawn.group, "aria-description", `${member.name}: ${details.filter(Boolean).join(", ")}`);
    if (drawn.badge.dataset.made === (made ?? "")) return;
    drawn.badge.dataset.made = made ?? "";
    const sign = BADGES.find(([word]) => word.test(made ?? ""))?.[1] ?? OTHER_BADGE;
    drawn.badge.replaceChildren(...(made ? [svg("circle", { r: 11 }), svg("path", { d: sign })] : []));
  }

  /** A filled box is decided, an empty one only written down; the lag is shown at the end. */
  #drawTail(boxes: readonly SVGRectElement[], ends: LogEnds | undefined, behind: number): void {
    // Where nobody tells how far the log itself goes, there is nothing to draw.
    const { last = 0, committed = 0 } = ends ?? {};
    const missing = Math.min(behind, TAIL / 2);
    boxes.forEach((box, index) => {
      const entry = last - TAIL + 1 + index + missing;
      set(box, "class", !last || entry < 1 ? "none" : entry > last ? "missing" : entry <= committed ? "decided" : "written");
    });
  }

  /** Cut both ways is one line; one way is an arrow beside what still works. */
  #cut(): void {
    const key = JSON.stringify([...this.#trouble]);
    if (key === this.#cutKey) return;
    this.#cutKey = key;
    const lines: SVGElement[] = [];
    for (const [name, state] of this.#trouble) {
      const [source = "", target = ""] = name.split(">");
      if (!this.#places.has(source) || !this.#places.has(target)) continue;
      const both = this.#trouble.get(way(target, source)) === state;
      if (both && source > target) continue;
      const ends = this.#ends(source, target, both ? 0 : 6);
      const middle = { x: (ends.x1 + ends.x2) / 2, y: (ends.y1 + ends.y2) / 2 };
      const turn = (Math.atan2(ends.y2 - ends.y1, ends.x2 - ends.x1) * 180) / Math.PI;
      const sign = state === "cut" ? "M-5,-5 L5,5 M5,-5 L-5,5" : "M-5,-4 H5 M-5,0 H5 M-5,4 H5";
      lines.push(
        svg("g", { class: state },
          svg("line", ends),
          !both && svg("path", { class: "head", d: "M-9,-5 L0,0 L-9,5 Z", transform: `translate(${ends.x2},${ends.y2}) rotate(${turn})` }),
          svg("g", { transform: `translate(${middle.x},${middle.y})` }, svg("circle", { r: 9 }), svg("path", { d: sign })),
        ),
      );
    }
    this.#cuts.replaceChildren(...lines);
  }
}
