/** A text area for a few lines of Python. Tab always moves on, so Enter and Backspace do the indenting. */

import { el, setText } from "../ui/dom.ts";
import { getNextIndent, getLineRange, countSpacesToDelete } from "./exercise-text.ts";

const INDENT = "    ";

export class Editor {
  readonly root: HTMLElement;
  readonly #area: HTMLTextAreaElement;
  readonly #numbers = el("pre", { class: "numbers", "aria-hidden": "true" });

  constructor(code: string, private readonly handlers: { change: () => void; save: () => void }) {
    this.#area = el("textarea", {
      "aria-label": "Your code", "aria-describedby": "exercise-keys", wrap: "off", spellcheck: "false",
      autocapitalize: "off", autocomplete: "off", autocorrect: "off",
      input: () => { this.#fitToLines(); handlers.change(); },
      keydown: (event: KeyboardEvent) => this.#onKeyDown(event),
    });
    this.root = el("div", { class: "editor" }, this.#numbers, this.#area);
    this.#area.value = code;
    this.#fitToLines();
  }

  get code(): string {
    return this.#area.value;
  }

  /** Replaces the code as one edit, which Ctrl+Z undoes. */
  replace(code: string): void {
    this.#area.focus();
    this.#area.select();
    this.#insertText(code);
  }

  selectLine(line: number): void {
    this.#area.focus();
    this.#area.setSelectionRange(...getLineRange(this.code, line));
  }

  #onKeyDown(event: KeyboardEvent): void {
    if (event.isComposing || event.altKey) return;
    const { selectionStart: start, selectionEnd: end } = this.#area;
    const before = this.code.slice(0, start).split("\n").at(-1) ?? "";
    if (event.ctrlKey || event.metaKey) {
      if (event.key !== "Enter" && event.key !== "s") return;
      event.preventDefault();
      this.handlers.save();
    } else if (event.key === "Enter") {
      event.preventDefault();
      this.#insertText(`\n${getNextIndent(before, INDENT)}`);
    } else if (event.key === "Backspace" && start === end) {
      // The key itself then deletes what is selected.
      const spaces = countSpacesToDelete(before, INDENT);
      if (spaces > 1) this.#area.setSelectionRange(start - spaces, end);
    }
  }

  #insertText(text: string): void {
    // Only execCommand keeps the browser's history of edits.
    if (document.execCommand("insertText", false, text)) return;
    this.#area.setRangeText(text, this.#area.selectionStart, this.#area.selectionEnd, "end");
    this.#area.dispatchEvent(new Event("input"));
  }

  #fitToLines(): void {
    const lines = this.code.split("\n").length;
    this.#area.rows = lines + 1;
    setText(this.#numbers, Array.from({ length: lines }, (_, index) => index + 1).join("\n"));
  }
}
