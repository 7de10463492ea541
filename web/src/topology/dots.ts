/** Messages on their way, as dots: samples, never all. */

import { svg } from "../ui/dom.ts";
import type { Point } from "../model/ring.ts";

interface Dot {
  shape: SVGCircleElement;
  from: Point;
  to: Point;
  /** 0 to 1. */
  done: number;
  lost: boolean;
  ringFrom?: number;
}

const TRAVEL_MS = 420;
const MOST = 80;
/** On one way, so that a fast cluster stays a picture. */
const APART_MS = 180;

export class Dots {
  readonly root = svg("g", { class: "dots", "aria-hidden": "true" });
  readonly #still = matchMedia("(prefers-reduced-motion: reduce)");
  readonly #sent = new Map<string, number>();
  #dots: Dot[] = [];

  /** `lost`: it never arrives. */
  send(way: string, from: Point, to: Point, kind: string, lost: boolean): void {
    const now = performance.now();
    const name = `${way} ${kind}`;
    if (this.#still.matches || this.#dots.length >= MOST || now - (this.#sent.get(name) ?? 0) < APART_MS) return;
    this.#sent.set(name, now);
    this.#add({ shape: svg("circle", { class: kind, r: kind === "vote" ? 5 : 4 }), from, to, done: 0, lost });
  }

  /** A wave around somebody who was elected. */
  ring(at: Point, radius: number): void {
    if (this.#still.matches) return;
    this.#add({ shape: svg("circle", { class: "wave" }), from: at, to: at, done: 0, lost: false, ringFrom: radius });
  }

  move(passedMs: number): void {
    if (!this.#dots.length) return;
    for (const dot of this.#dots) {
      dot.done += passedMs / (dot.ringFrom ? TRAVEL_MS * 2 : TRAVEL_MS);
      const part = Math.min(1, dot.done) * (dot.lost ? 0.5 : 1);
      dot.shape.setAttribute("cx", String(dot.from.x + (dot.to.x - dot.from.x) * part));
      dot.shape.setAttribute("cy", String(dot.from.y + (dot.to.y - dot.from.y) * part));
      if (dot.ringFrom) dot.shape.setAttribute("r", String(dot.ringFrom * (1 + dot.done * 1.2)));
      if (dot.lost || dot.ringFrom) dot.shape.setAttribute("opacity", String(Math.max(0, 1 - dot.done ** 2)));
    }
    for (const dot of this.#dots) if (dot.done >= 1) dot.shape.remove();
    this.#dots = this.#dots.filter((dot) => dot.done < 1);
  }

  #add(dot: Dot): void {
    this.#dots.push(dot);
    this.root.append(dot.shape);
  }
}
