/** Draws the journal of what has happened, and the checkers' verdict. */

import { el } from "../ui/dom.ts";
import { formatSeconds } from "./documents.ts";
import type { Note, Verdict, View } from "./documents.ts";

const MAX_ARRIVALS = 2;
const RESULTS = { valid: "✓ Linearizable", invalid: "✗ Not linearizable", unknown: "? Undecided" };

const formatResult = ({ result, allowsSiblings }: Verdict): string => RESULTS[result] + (allowsSiblings && result === "valid" ? ", with siblings" : "");

/** Draws the verdict in a few words, for the bar that stays in view. */
export function drawBadges({ verdict, task }: View): (HTMLElement | undefined)[] {
  const { result, checks } = verdict;
  const reached = task?.goals.filter((goal) => goal.reached).length;
  const broken = checks.filter((check) => check.broken).length;
  return [
    el("span", { class: `badge is-${{ valid: "good", invalid: "bad", unknown: "warn" }[result]}` }, formatResult(verdict)),
    el("span", { class: `badge is-${broken ? "bad" : "good"}` }, broken ? `✗ ${broken} invariant${broken > 1 ? "s" : ""} broken` : "✓ Invariants hold"),
    task && el("span", { class: task.solved ? "badge is-good solved" : "badge is-main" }, task.solved ? "Solved" : `${reached} of ${task.goals.length} goals`),
  ];
}

export function drawVerdict({ verdict, requests }: View): HTMLElement[] {
  const rows = requests.map(({ text, answer, tone, startMs, endMs, blamed }) => el("li", { class: blamed && "blamed" },
    el("span", {}, blamed && el("b", { role: "img", "aria-label": "marked" }, "✗ "), text,
      el("small", {}, ` ${formatSeconds(startMs)}${endMs === undefined ? "" : ` to ${formatSeconds(endMs)}`}`)),
    el("b", { class: `is-${tone}` }, answer)));
  return [
    el("h3", {}, "What the clients saw"),
    el("p", { class: verdict.result === "invalid" && "is-bad" }, el("b", {}, `${formatResult(verdict)}. `), verdict.text),
    ...rows.length ? [el("div", { class: "requests", role: "group", "aria-label": "Requests", tabindex: 0 }, el("ol", {}, ...rows))] : [],
    el("h3", {}, "Invariants"),
    el("ul", { class: "checks" }, ...verdict.checks.map(({ name, rule, broken }) => el("li", {},
      el("b", { class: broken ? "is-bad" : "is-good" }, `${broken ? "✗" : "✓"} ${name}`), el("small", {}, ` ${broken ? `Broken: ${broken}.` : rule}`)))),
  ];
}

/** Groups the notes by position, the latest position first. */
export function groupByPosition(notes: Note[]): Note[][] {
  const byPosition = new Map<number, Note[]>();
  for (const note of notes) byPosition.set(note.position, [...(byPosition.get(note.position) ?? []), note]);
  return [...byPosition.values()].reverse();
}

export function drawSentences(notes: Note[]): HTMLElement[] {
  // Arrivals are small print only if something came of them.
  const hasMajor = notes.some(({ minor }) => !minor);
  return notes.map(({ text, tone = "plain", byStudent, minor }) =>
    el("span", { class: `is-${tone}${byStudent ? " yours" : ""}${minor && hasMajor ? " minor" : ""}` }, `${text} `));
}

/** Draws the latest step. If something came of many arrivals, they are folded away. */
export function drawLatest(notes: Note[]): HTMLElement[] {
  const [sentences, majorCount] = [drawSentences(notes), notes.filter(({ minor }) => !minor).length];
  if (!majorCount || notes.length - majorCount <= MAX_ARRIVALS) return sentences;
  return [...sentences.slice(0, majorCount), el("details", {}, el("summary", {}, "Which messages arrived"), ...sentences.slice(majorCount))];
}

export function drawJournalEntry(notes: Note[], seek: (position: number) => void): HTMLElement {
  const { position, atMs } = notes[0] as Note;
  return el("li", {}, el("button", { type: "button", click: () => seek(position) },
    el("span", { class: "when" }, formatSeconds(atMs)), el("span", {}, ...drawSentences(notes))));
}
