/** A card that opens beside the picture for something chosen. It covers nothing: what is done shows at once. */

import { el } from "./dom.ts";

export class Panel {
  readonly root = el("section", { class: "card panel", hidden: true, tabindex: -1 });
  #from: Element | null = null;

  constructor() {
    this.root.addEventListener("keydown", (event) => {
      if (event.key === "Escape") this.close();
    });
  }

  open(title: string, ...children: (Node | false)[]): void {
    if (!this.root.contains(document.activeElement)) this.#from = document.activeElement;
    this.root.setAttribute("aria-label", title);
    const close = el("button", { type: "button", "aria-label": "Close", click: () => this.close() }, "✕");
    this.root.replaceChildren(
      el("header", {}, el("h2", {}, title), close), ...children.filter((child): child is Node => !!child),
    );
    this.root.hidden = false;
    this.root.focus({ preventScroll: true });
    this.root.scrollIntoView({ block: "nearest" });
  }

  /** The keyboard goes back to where it was. */
  close(): void {
    this.root.hidden = true;
    if (this.#from instanceof HTMLElement || this.#from instanceof SVGElement) this.#from.focus({ preventScroll: true });
  }
}
