/** A large system as a box for each workload, with a small circle for each pod. */

import type { Fault, Key, Member } from "../model/contract.ts";
import { strikes } from "../model/faults.ts";
import { isLeader } from "../model/history.ts";
import { edgesOf } from "../model/ring.ts";
import { count, counted } from "../model/words.ts";
import { byWorkload, isUp, pods } from "../model/workloads.ts";
import type { Scene } from "../systems/picture.ts";
import { el, say, set, show } from "../ui/dom.ts";
import type { Chosen } from "./topology.ts";

const DEGRADED = "degraded";

export const WORKLOAD_KEYS: Key[] = [
  { sign: "dot", tone: "good", text: "up" },
  { sign: "ring", tone: "plain", text: "not up" },
  { sign: "box", tone: "bad", text: "hit by a fault" },
  { sign: "box", tone: "warn", text: "has degraded links" },
];
export const WORKLOAD_HELP = [
  "Each box is a workload, such as a Deployment, and each circle one of its pods. Point at a pod for its name.",
  "A red square is a pod that a fault acts on; under a partition, one on the side that is cut off. A blue circle leads.",
];

/** What the faults do to each pod, in a word or two. */
function effects(faults: readonly Fault[], members: readonly Member[], atMs: number): Map<string, string> {
  const found = new Map<string, string>();
  for (const fault of faults) {
    const [edge] = edgesOf(fault);
    const word = fault.makes ?? (edge?.state === "slow" ? DEGRADED : edge ? "cut off" : "hit");
    for (const { name } of members) {
      if (strikes(fault, name, atMs) && (found.get(name) ?? DEGRADED) === DEGRADED) found.set(name, word);
    }
  }
  return found;
}

interface Box {
  root: HTMLElement;
  summary: HTMLElement;
  circles: Map<string, HTMLElement>;
}

export class Workloads {
  readonly #boxesRoot = el("div", { class: "boxes" });
  readonly #clients = el("p", { class: "hint" });
  readonly root = el("div", { class: "workloads", hidden: true }, this.#boxesRoot, this.#clients);
  #boxes = new Map<string, Box>();

  constructor(private readonly id: string, private readonly choose: (chosen: Chosen) => void) {}

  update({ members, faults, atMs, state }: Scene<unknown>): void {
    const groups = byWorkload(members);
    show(this.#boxesRoot, members.map((one) => one.name).join(), () => {
      this.#boxes = new Map([...groups].map(([name, some]) => [name, this.#draw(name, some)]));
      return [...this.#boxes.values()].map((box) => box.root);
    });
    const done = effects(faults, members, atMs);
    for (const [workload, some] of groups) {
      const box = this.#boxes.get(workload);
      if (!box) continue;
      const counts = new Map<string, number>();
      for (const pod of some) {
        const effect = done.get(pod.name);
        if (effect) counts.set(effect, (counts.get(effect) ?? 0) + 1);
        const circle = box.circles.get(pod.name) as HTMLElement;
        const classes = ["member pod", !isUp(pod) && "down", isLeader(pod.role) && "leads", effect && (effect === DEGRADED ? "slowed" : "hit")];
        const words = `${pod.name}: ${[effect, pod.role, isUp(pod) ? "up" : "not up"].filter(Boolean).join(", ")}`;
        set(circle, "class", classes.filter(Boolean).join(" "));
        set(circle, "title", words);
        set(circle, "aria-label", words);
      }
      const up = some.filter(isUp).length;
      const size = up === some.length ? pods(up) : `${up} of ${pods(some.length)} up`;
      say(box.summary, [size, ...[...counts].map(([effect, number]) => `${number} ${effect}`)].join(" · "));
    }
    const loads = [...state.loads.values()].filter((load) => load.system === this.id && load.phase !== "finished");
    this.#clients.hidden = !loads.length;
    say(this.#clients, loads.map(({ id, users }) => {
      const slice = state.slices.get(id);
      const rate = slice && state.atMs - slice.atMs < 1500 ? `${count((slice.ok ?? 0) * 4)} ops/s` : "idle";
      return `${users ? counted(users, "client") : "Clients"}: ${rate}`;
    }).join(" · "));
  }

  #draw(workload: string, members: readonly Member[]): Box {
    const circles = new Map(members.map(({ name }) =>
      [name, el("button", { type: "button", click: () => this.choose({ system: this.id, member: name }) })]));
    const summary = el("small");
    const root = el("div", { class: "workload", role: "group", "aria-label": workload },
      el("p", {}, el("b", {}, workload), " ", summary), el("div", { class: "pods" }, ...circles.values()));
    return { root, summary, circles };
  }
}
