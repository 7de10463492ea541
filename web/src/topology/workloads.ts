/** A large system as a box for each workload, with a small circle for each pod. */

import type { Fault, Key, Member } from "../model/contract.ts";
import { affectsMember } from "../model/faults.ts";
import { isLeader } from "../model/history.ts";
import { getEdges } from "../model/geometry.ts";
import { formatCount } from "../model/format.ts";
import { describeRate } from "../model/state.ts";
import { groupByWorkload, isUp, formatPods } from "../model/workloads.ts";
import type { Scene } from "../systems/picture.ts";
import { el, setText, setAttribute, renderIfChanged } from "../ui/dom.ts";
import type { Selection } from "./topology.ts";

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

/** Returns what the faults do to each pod, in a word or two. */
function describeEffects(faults: readonly Fault[], members: readonly Member[], atMs: number): Map<string, string> {
  const effects = new Map<string, string>();
  for (const fault of faults) {
    const [edge] = getEdges(fault);
    let effect = edge ? "cut off" : "hit";
    if (edge?.state === "slow") effect = DEGRADED;
    effect = fault.makes ?? effect;
    for (const member of members) {
      if (affectsMember(fault, member, atMs) && (effects.get(member.name) ?? DEGRADED) === DEGRADED) effects.set(member.name, effect);
    }
  }
  return effects;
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

  constructor(private readonly id: string, private readonly onSelect: (chosen: Selection) => void) {}

  update({ members, faults, atMs, state }: Scene<unknown>): void {
    const groups = groupByWorkload(members);
    renderIfChanged(this.#boxesRoot, members.map((member) => member.name).join(), () => {
      this.#boxes = new Map([...groups].map(([name, group]) => [name, this.#draw(name, group)]));
      return [...this.#boxes.values()].map((box) => box.root);
    });
    const effectByPod = describeEffects(faults, members, atMs);
    for (const [workload, group] of groups) {
      const box = this.#boxes.get(workload);
      if (!box) continue;
      const counts = new Map<string, number>();
      for (const pod of group) {
        const effect = effectByPod.get(pod.name);
        if (effect) counts.set(effect, (counts.get(effect) ?? 0) + 1);
        const circle = box.circles.get(pod.name) as HTMLElement;
        const classes = ["member pod", !isUp(pod) && "down", isLeader(pod.role) && "leads", effect && (effect === DEGRADED ? "slowed" : "hit")];
        const description = `${pod.name}: ${[effect, pod.role, isUp(pod) ? "up" : "not up", pod.node && `on ${pod.node}`, pod.zone].filter(Boolean).join(", ")}`;
        setAttribute(circle, "class", classes.filter(Boolean).join(" "));
        setAttribute(circle, "title", description);
        setAttribute(circle, "aria-label", description);
      }
      const up = group.filter(isUp).length;
      const size = up === group.length ? formatPods(up) : `${up} of ${formatPods(group.length)} up`;
      setText(box.summary, [size, ...[...counts].map(([effect, number]) => `${number} ${effect}`)].join(" · "));
    }
    const loads = [...state.loads.values()].filter((load) => load.system === this.id && load.phase !== "finished");
    this.#clients.hidden = !loads.length;
    setText(this.#clients, loads.map((load) => `${load.users ? formatCount(load.users, "client") : "Clients"}: ${describeRate(state, load, atMs)}`).join(" · "));
  }

  #draw(workload: string, members: readonly Member[]): Box {
    const circles = new Map(members.map(({ name }) =>
      [name, el("button", { type: "button", click: () => this.onSelect({ system: this.id, member: name }) })]));
    const summary = el("small");
    const root = el("div", { class: "workload", role: "group", "aria-label": workload },
      el("p", {}, el("b", {}, workload), " ", summary), el("div", { class: "pods" }, ...circles.values()));
    return { root, summary, circles };
  }
}
