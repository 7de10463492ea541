/** Small widgets that lessons and exercises share. */

import { el, setText, setAttribute } from "../ui/dom.ts";
import type { Engine } from "./engine.ts";

/** Renders one line of markup: backticks mark code, and two asterisks a new term. Everything else is text, whatever it looks like. */
export function drawInline(text: string): (Node | string)[] {
  return text.split(/(`[^`]+`|\*\*[^*]+\*\*)/).map((piece, index) => {
    // A number stays on the line of its unit.
    if (index % 2 === 0) return piece.replace(/(\d) (m?s)\b/g, "$1\u00a0$2");
    return piece.startsWith("`") ? el("code", {}, piece.slice(1, -1)) : el("strong", {}, piece.slice(2, -2));
  });
}

/** Renders paragraphs, which empty lines separate. */
export function drawProse(text: string): HTMLElement[] {
  return text.split(/\n\s*\n/).filter((paragraph) => paragraph.trim()).map((paragraph) => el("p", {}, ...drawInline(paragraph.trim())));
}

export const drawProblem = (message: string): HTMLElement => el("p", { class: "problem", role: "alert" }, ...drawInline(message));

/** Returns an element that says that the simulator is loading, or why it did not load. It is empty once the simulator is ready. */
export function drawPythonStatus(python: Engine): HTMLElement {
  const status = el("p", { role: "status" });
  const update = (): void => {
    const { state } = python;
    setAttribute(status, "class", state instanceof Error ? "problem" : "hint");
    if (state instanceof Error) setText(status, state.message);
    else setText(status, state === "loading" ? "Loading the simulator into your browser …" : "");
  };
  python.addEventListener("change", update);
  update();
  return status;
}
