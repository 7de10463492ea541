/** One step of a run: members and clients, the messages between them, and the links that work or are cut. */

import { compareNames } from "../model/format.ts";
import { el, svg } from "../ui/dom.ts";
import { measureText } from "../ui/text.ts";
import type { Member, Message, Step } from "./documents.ts";
import { arrange, chooseLabelled, fitLabel, frameSides, getPointAlong, Router } from "./layout.ts";
import type { Box, Point } from "./layout.ts";

const NAME_PX = 14;
const TEXT_PX = 12.5;
const LINE_PX = 16;
const MARK_PX = 18;
const NARROW_PX = 400;

const isClient = (member: Member): boolean => member.role === "client";
const areReplicas = (one: string, other: string): boolean => one.replace(/\d+$/, "") === other.replace(/\d+$/, "");
export const toPathData = (points: Point[]): string => `M${points.map(({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`).join("L")}`;

/** Returns the lines that a member's box has below its name. */
function listDetails({ name, role, caption, state = "up" }: Member): string[] {
  if (state !== "up") return [state, caption ?? ""].filter(Boolean);
  const roleLine = role && !name.startsWith(role) ? role : "";
  return [roleLine, caption ?? ""].filter(Boolean);
}

/** Returns the cut links. A pair that is cut in both directions is listed once. */
export function listCutLinks({ cut = [] }: Step): { source: string; target: string; both: boolean }[] {
  const isCut = (source: string, target: string): boolean => cut.some((link) => link[0] === source && link[1] === target);
  return cut.map(([source, target]) => ({ source, target, both: isCut(target, source) })).filter(({ source, target, both }) => !both || source < target);
}

/** Returns the slow links. A pair that is slow in both directions is listed once. */
function listSlowLinks({ slow = [] }: Step): Message[] {
  return slow.filter(({ source, target }) => source < target || !slow.some((other) => other.source === target && other.target === source));
}

/** Describes the picture for a screen reader. */
function describeStep(step: Step): string {
  return [
    ...step.members.map((member) => [member.name, ...listDetails(member)].join(", ")),
    ...listCutLinks(step).map(({ source, target, both }) => (both ? `The link between ${source} and ${target} is cut` : `The link from ${source} to ${target} is cut`)),
    ...listSlowLinks(step).map(({ source, target, label }) => `The link from ${source} to ${target} is slow: ${label}`),
    ...(step.messages ?? []).map(({ source, target, label, lost }) => `${source} sends ${label || "a message"} to ${target}${lost ? ", which is lost" : ""}`),
  ].join(". ");
}

function drawArrowhead(line: Point[]): SVGElement {
  const [before, tip] = [getPointAlong(line, 0.94), getPointAlong(line, 1)];
  const degrees = (Math.atan2(tip.y - before.y, tip.x - before.x) * 180) / Math.PI;
  return svg("path", { class: "head", d: "M2 0-9-5.5V5.5z", transform: `translate(${tip.x} ${tip.y}) rotate(${degrees})` });
}

export function drawCross({ x, y }: Point): SVGElement {
  return svg("g", { class: "cross", transform: `translate(${x} ${y})` }, svg("circle", { r: 8 }), svg("path", { d: "M-3-3 3 3M-3 3 3-3" }));
}

function drawRectangle({ x, y, width, height }: Box, radius: number): SVGElement {
  return svg("rect", { x: x - width / 2, y: y - height / 2, width, height, rx: radius });
}

/** Draws a text, squeezed if it is wider than `room`. */
function drawText(text: string, at: Point, room: number, size: number, weight: number): SVGElement {
  const squeezed = measureText(text, size, weight) > room && { textLength: room, lengthAdjust: "spacingAndGlyphs" };
  return svg("text", { x: at.x, y: at.y, "font-size": size, "font-weight": weight, ...squeezed }, text);
}

export function drawMember(member: Member, box: Box, changed: boolean): SVGElement {
  const lines = [member.name, ...listDetails(member)];
  const classes = ["node", `is-${member.tone ?? "plain"}`, `is-${member.state ?? "up"}`, isClient(member) && "is-client", changed && "changed"];
  return svg("g", { class: classes.filter(Boolean).join(" ") }, drawRectangle(box, isClient(member) ? 22 : 8),
    ...lines.map((line, index) => {
      const at = { x: box.x, y: box.y + (index - (lines.length - 1) / 2) * LINE_PX };
      return index ? drawText(line, at, box.width - 10, TEXT_PX, 400) : drawText(line, at, box.width - 14, NAME_PX, 650);
    }));
}

/** Merges the messages between the same two members, so that they share an arrow. */
function mergeMessages(messages: Message[]): Message[] {
  const arrows = new Map<string, Message[]>();
  for (const message of messages) {
    const key = JSON.stringify([message.source, message.target, !!message.lost]);
    arrows.set(key, [...(arrows.get(key) ?? []), message]);
  }
  return [...arrows.values()].map((group) => ({ ...(group[0] as Message), label: [...new Set(group.map(({ label }) => label).filter(Boolean))].join(", ") }));
}

export class Picture {
  readonly root = el("div", { class: "picture" });
  /** The members of all steps, so that no box moves when another appears or disappears. */
  readonly #allMembers: Member[];
  #index = 0;
  #width = 0;

  constructor(private readonly steps: Step[]) {
    this.#allMembers = steps.flatMap((step) => step.members);
    new ResizeObserver(() => {
      // Drawing changes the height, which an observer must not do at once.
      if (this.root.clientWidth !== this.#width) requestAnimationFrame(() => this.show(this.#index));
    }).observe(this.root);
  }

  show(index: number): void {
    this.#index = index;
    const width = (this.#width = this.root.clientWidth);
    const step = this.steps[index];
    if (!step || !width) return;
    const listNames = (clients: boolean): string[] => [...new Set(this.#allMembers.filter((member) => isClient(member) === clients).map(({ name }) => name))];
    // A recording lists its clients in the order of their first action, but they keep their positions from the situation's picture.
    const clients = listNames(true).sort(compareNames);
    // Paxos sends messages only between the acceptors and the others, so each side gets a row.
    const acceptors = listNames(false).filter((name) => this.#allMembers.some((member) => member.name === name && member.role === "acceptor"));
    const others = listNames(false).filter((name) => !acceptors.includes(name));
    const size = this.#getBoxSize(width, acceptors.length > 0);
    const { boxes, height } = acceptors.length ? arrange([clients, others, [], acceptors], [], width, size) : arrange([clients], others, width, size);
    const router = new Router([...boxes.values()], width, height);
    const route = ({ source, target }: Message): Point[] | undefined => {
      const [from, to] = [boxes.get(source), boxes.get(target)];
      return from && to && from !== to ? router.routeLine(from, to) : undefined;
    };
    const [lines, marks]: [SVGElement[], SVGElement[]] = [[], []];
    const messages = mergeMessages(step.messages ?? []);
    const labelled = chooseLabelled(messages, width < NARROW_PX);

    for (const message of messages) {
      const whole = route(message);
      if (!whole) continue;
      const line = message.lost ? whole.slice(0, Math.ceil(whole.length * 0.8)) : whole;
      const kind = message.lost ? "message lost" : "message";
      lines.push(svg("g", { class: kind }, svg("path", { class: "line", d: toPathData(line), pathLength: 1 }),
        message.lost ? drawCross(getPointAlong(line, 1)) : drawArrowhead(line)));
      if (!message.label || !labelled.includes(message)) continue;
      const box = router.placeLabel(line, fitLabel(whole, Math.min(width, measureText(message.label, TEXT_PX, 600) + 12)), 19);
      marks.push(svg("g", { class: `label ${kind}` }, drawRectangle(box, 5), drawText(message.label, box, box.width - 8, TEXT_PX, 600)));
    }
    // A lost message already shows that its link is cut.
    const hasLostMessage = (from: string, to: string): boolean => !!step.messages?.some(({ source, target, lost }) => lost && source === from && target === to);
    const sides = frameSides(step.cut ?? [], boxes);
    // One cut link between two sides stands for all the links between their members.
    const cutLinks = sides ? listCutLinks(step).slice(0, 1) : listCutLinks(step).filter(({ source, target, both }) => !hasLostMessage(source, target) && !(both && hasLostMessage(target, source)));
    for (const link of cutLinks) {
      const line = sides ? router.routeLine(...sides) : route(link);
      if (!line) continue;
      lines.unshift(svg("g", { class: "severed" }, svg("path", { class: "line", d: toPathData(line) }), !link.both && drawArrowhead(line)));
      marks.unshift(drawCross(router.placeLabel(line, MARK_PX, MARK_PX)));
    }
    for (const link of listSlowLinks(step)) {
      const line = route(link);
      if (!line || !link.label) continue;
      lines.unshift(svg("g", { class: "slow" }, svg("path", { class: "line", d: toPathData(line) })));
      const box = router.placeLabel(line, measureText(link.label, TEXT_PX) + 12, 19);
      marks.unshift(svg("g", { class: "label slow" }, drawRectangle(box, 5), drawText(link.label, box, box.width - 8, TEXT_PX, 400)));
    }
    lines.unshift(svg("g", { class: "sides" }, ...(sides ?? []).map((side) => drawRectangle(side, 12))), ...this.#drawHealthyLinks(step, boxes));

    const before = new Map(this.steps[index - 1]?.members.map((member) => [member.name, listDetails(member).join()]));
    const members = step.members.map((member) => drawMember(member, boxes.get(member.name) as Box, index > 0 && before.get(member.name) !== listDetails(member).join()));
    this.root.replaceChildren(svg("svg", { viewBox: `0 0 ${width} ${height}`, role: "img", "aria-label": describeStep(step) }, ...lines, ...members, ...marks));
  }

  /** Draws the working links between replicas, such as node-0 and node-1, if the run cuts any link between replicas. */
  #drawHealthyLinks({ cut = [], members }: Step, boxes: Map<string, Box>): SVGElement[] {
    const names = members.filter((member) => !isClient(member)).map(({ name }) => name);
    if (!this.steps.some((step) => step.cut?.some(([source, target]) => areReplicas(source, target)))) return [];
    const links: SVGElement[] = [];
    for (const [index, one] of names.entries()) {
      for (const other of names.slice(index + 1)) {
        if (!areReplicas(one, other) || cut.some((link) => link.includes(one) && link.includes(other))) continue;
        links.push(svg("path", { class: "healthy", d: toPathData([boxes.get(one) as Box, boxes.get(other) as Box]) }));
      }
    }
    return links;
  }

  /** Returns the size of all boxes, which fits the longest text of the run. */
  #getBoxSize(width: number, hasThreeInARow: boolean): { width: number; height: number } {
    const needed = this.#allMembers.flatMap((member) => [measureText(member.name, NAME_PX, 650), ...listDetails(member).map((line) => measureText(line, TEXT_PX))]);
    const lines = 1 + Math.max(1, ...this.#allMembers.map((member) => listDetails(member).length));
    return { width: Math.min(Math.max(76, ...needed) + 20, width * (hasThreeInARow ? 0.3 : 0.36)), height: lines * LINE_PX + 12 };
  }
}
