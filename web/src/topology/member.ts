/** One member of a picture: its circle, crown, badges and labels. */

import type { Box, Point } from "../model/geometry.ts";
import type { Appearance } from "../systems/picture.ts";
import { setAttribute, renderIfChanged, svg } from "../ui/dom.ts";
import { splitIntoTwoLines, measureText } from "../ui/text.ts";

const CROWN = "M-11,0 L-14,-12 L-6,-6 L0,-15 L6,-6 L14,-12 L11,0 Z";
const FAULT_SIGNS: [RegExp, string][] = [
  [/pause/, "M-3.5,-5 V5 M3.5,-5 V5"],
  [/kill|delete|evict|powered off/, "M-4.5,-4.5 L4.5,4.5 M4.5,-4.5 L-4.5,4.5"],
  [/clock/, "M0,-6 V0 L4,3"],
];
const OTHER_SIGN = "M0,-5.5 V1.5 M0,5 V5.5";
const LINE_HEIGHT = 15;
const SMALL_FONT_SIZE = 11.5;

/** Writes centred text no wider than `room`, in smaller letters or two lines if need be. Returns the number of lines. */
function writeText(element: SVGTextElement, text: string, room: number, size: number, weight: number): number {
  renderIfChanged(element, text, () => {
    const measure = (line: string): number => measureText(line.trimEnd(), size, weight);
    // Slightly smaller letters read better than a second line.
    const lines = measureText(text, SMALL_FONT_SIZE, weight) <= room ? [text].filter(Boolean) : splitIntoTwoLines(text, measure);
    const widest = Math.max(1, ...lines.map(measure));
    element.style.fontSize = `${Math.min(size, Math.floor((2 * size * room) / widest) / 2)}px`;
    element.dataset.width = String(Math.ceil(Math.min(room, widest)));
    return lines.map((line, index) => svg("tspan", { x: 0, dy: index ? LINE_HEIGHT : null }, line));
  });
  return element.childElementCount;
}

function drawPlate(text: SVGTextElement): SVGRectElement {
  const width = Number(text.dataset.width) + 4;
  return svg("rect", { x: -width / 2, y: Number(text.getAttribute("y")) - 12, width, height: LINE_HEIGHT * text.childElementCount + 1 });
}

export class MemberShape {
  readonly root: SVGGElement;
  readonly #inside = svg("text", { class: "term", "dominant-baseline": "central" });
  /** Behind the labels, so that no line runs through them. */
  readonly #plates = svg("g", { class: "plates" });
  readonly #title: SVGTextElement;
  readonly #caption: SVGTextElement;
  readonly #fault: SVGGElement;
  readonly #badge: SVGGElement;

  /** `room` is the maximum width of the member's labels. */
  constructor(private readonly name: string, label: string, private readonly at: Point, private readonly radius: number, private readonly room: number, onSelect: () => void) {
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.key !== "Enter" && event.key !== " ") return;
      event.preventDefault();
      onSelect();
    };
    this.#title = svg("text", { class: "name", y: radius + 18 });
    const below = radius + 18 + LINE_HEIGHT * writeText(this.#title, label, room, 14, 650);
    this.#caption = svg("text", { class: "role", y: below });
    this.#fault = svg("g", { class: "badge", transform: `translate(${radius * 0.8 + 2},${-radius * 0.8})` });
    this.#badge = svg("g", { transform: `translate(${-radius * 0.6},${-radius * 0.8 - 4})` });
    this.root = svg(
      "g",
      { class: "member", transform: `translate(${at.x},${at.y})`, tabindex: 0, role: "button", click: onSelect, keydown: onKeyDown },
      svg("circle", { class: "focus", r: radius + 7 }), svg("circle", { class: "body", r: radius }),
      svg("path", { class: "crown", d: CROWN, transform: `translate(0,${-radius - 4})` }),
      this.#plates, this.#title, this.#caption, this.#inside, this.#fault, this.#badge,
    );
  }

  /** Redraws the member. `effect` is what a fault does to it, such as `paused`. */
  draw(appearance: Appearance, effect: string | undefined): void {
    const { status: standing, crown, fill, outline, badge } = appearance;
    const classes = ["member", standing, crown && "crowned", fill && `filled tone-${fill}`, outline && `outline-${outline}`, appearance.classes, effect && "struck"];
    setAttribute(this.root, "class", classes.filter(Boolean).join(" "));
    setAttribute(this.root, "aria-description", `${this.name}: ${[effect, ...appearance.details].filter(Boolean).join(", ")}`);
    writeText(this.#inside, appearance.inside, this.radius * 1.7, 18, 700);
    writeText(this.#caption, appearance.caption, this.room, 13, 400);
    renderIfChanged(this.#plates, appearance.caption, () => [this.#title, this.#caption].filter((text) => text.childElementCount).map(drawPlate));
    const sign = FAULT_SIGNS.find(([word]) => word.test(effect ?? ""))?.[1] ?? OTHER_SIGN;
    renderIfChanged(this.#fault, effect ?? "", () => (effect ? [svg("circle", { r: 11 }), svg("path", { d: sign })] : []));
    renderIfChanged(this.#badge, JSON.stringify(badge ?? null), () => (badge ? [drawPill(badge.text, badge.tone, "end")] : []));
  }

  /** Returns the boxes of the circle, the badge and the labels. Widths are rounded up, so that they seldom change. */
  getOccupiedBoxes(): Box[] {
    const { at: { x, y }, radius } = this;
    const texts = [this.#title, this.#caption];
    const width = 16 * Math.ceil(Math.max(...texts.map((text) => Number(text.dataset.width ?? 0))) / 16);
    const height = 8 + LINE_HEIGHT * (this.#title.childElementCount + this.#caption.childElementCount);
    const badge = this.#badge.childElementCount ? measurePill(this.#badge.textContent ?? "") : 0;
    return [
      { x: x - radius, y: y - radius, width: 2 * radius, height: 2 * radius },
      { x: x - radius * 0.6 - badge, y: y - radius * 0.8 - 4 - PILL_HEIGHT / 2, width: badge, height: PILL_HEIGHT },
      { x: x - width / 2, y: y + radius, width, height },
    ];
  }
}

export const PILL_HEIGHT = 17;
export const measurePill = (text: string): number => Math.max(PILL_HEIGHT, measureText(text, 11, 650) + 9);

/** Draws a short text on a coloured background, centred on the origin or ending there. */
export function drawPill(text: string, tone: string, anchor: "middle" | "end" = "middle"): SVGGElement {
  const width = measurePill(text);
  const left = anchor === "end" ? -width : -width / 2;
  return svg("g", { class: `pill tone-${tone}` },
    svg("rect", { x: left, y: -PILL_HEIGHT / 2, width, height: PILL_HEIGHT, rx: PILL_HEIGHT / 2 }),
    svg("text", { x: left + width / 2, y: 4 }, text));
}
