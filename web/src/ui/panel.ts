/** A card that opens beside the picture for the selected item. On a narrow page it lies over the window's lower half. */

import { el } from "./dom.ts";

export class Panel {
  readonly root = el("section", { class: "card panel", hidden: true, tabindex: -1 });
  #previousFocus: Element | null = null;

  constructor() {
    this.root.addEventListener("keydown", (event) => {
      if (event.key === "Escape") this.close();
    });
  }

  open(title: string, ...children: (Node | false)[]): void {
    if (!this.root.contains(document.activeElement)) this.#previousFocus = document.activeElement;
    this.root.setAttribute("aria-label", title);
    const closeButton = el("button", { type: "button", "aria-label": "Close", click: () => this.close() }, "✕");
    this.root.replaceChildren(
      el("header", {}, el("h2", {}, title), closeButton), ...children.filter((child): child is Node => !!child),
    );
    this.root.hidden = false;
    this.root.focus({ preventScroll: true });
    // What was clicked stays in sight, so that an action's effect is visible at once.
    const isOverlay = getComputedStyle(this.root).position === "fixed";
    (isOverlay ? this.#previousFocus : this.root)?.scrollIntoView({ block: "nearest" });
  }

  /** Hides the panel and returns the keyboard focus to where it was. */
  close(): void {
    this.root.hidden = true;
    if (this.#previousFocus instanceof HTMLElement || this.#previousFocus instanceof SVGElement) this.#previousFocus.focus({ preventScroll: true });
  }
}
