/** What differs from the step before, and how that is marked. */

import { el } from "../../ui/dom.ts";
import type { Cell, Entry, Log, Vote } from "./panels.ts";

export const findByName = <T extends { name: string }>(candidates: readonly T[], name: string): T | undefined => candidates.find((candidate) => candidate.name === name);

export function hasCellChanged(cell: Cell, before: Cell = {}): boolean {
  return !cell.ticking && ((cell.text ?? "") !== (before.text ?? "") || (cell.detail ?? "") !== (before.detail ?? ""));
}

/** Returns whether an entry differs from the previous step. Each step groups entries anew, so this compares indexes, not columns. */
export function hasEntryChanged(entry: Entry, before: Log | undefined): boolean {
  return [entry.first, entry.last].some((index) => {
    const old = before?.entries.find(({ first, last }) => first <= index && index <= last);
    if (!old || old.term !== entry.term || !old.settled !== !entry.settled) return true;
    return old.first === old.last && entry.first === entry.last && old.text !== entry.text;
  });
}

export function hasVoteChanged(vote: Vote, before: readonly Vote[] = []): boolean {
  const old = before.find(({ member }) => member === vote.member);
  return vote.answer !== (old?.answer ?? "none") || vote.text !== old?.text;
}

export const drawScreenReaderText = (text: string): HTMLElement => el("span", { class: "spoken" }, text);

/** Gives a changed element a frame and a dot, and says the same to a screen reader. Returns the element. */
export function markIfChanged<T extends HTMLElement>(element: T, changed: boolean): T {
  if (changed) {
    element.classList.add("is-changed");
    element.append(drawScreenReaderText(" (changed)"));
  }
  return element;
}
