/** The end of a lesson: its task, its exercise, its sandbox, its scenario and something to read. */

import { drawLabCommand } from "../ui/command.ts";
import { el } from "../ui/dom.ts";
import { formatKubectlRun } from "../ui/world.ts";
import type { Suggestion } from "./documents.ts";
import { LAB_SANDBOX_PAGE, makeExerciseLink } from "./link.ts";
import type { Source } from "./source.ts";
import { drawInline } from "./widgets.ts";

/** Draws a link that opens a new tab, because the student still needs the lesson's task. */
const drawNewTabLink = (href: string, text: string): HTMLElement => el("a", { href, target: "_blank", rel: "noopener noreferrer" }, text);

/** Draws what the student can open: a link, or the answer to a task. */
function drawOpener({ kind, target, answer }: Suggestion, source: Source): HTMLElement | false {
  // The operator runs no exercises, so the lab's page links to the site's.
  const site = source.loadExercises ? "" : `${source.manual}learn/index.html`;
  switch (kind) {
    case "task":
      return el("details", {}, el("summary", {}, "Show the answer"), el("p", {}, ...drawInline(answer)));
    case "exercise":
      return drawNewTabLink(site + makeExerciseLink(target), "Open the exercise");
    case "sandbox":
      return drawNewTabLink((source.openSandbox ? "" : LAB_SANDBOX_PAGE) + target, "Open the sandbox");
    case "scenario":
      return drawNewTabLink(`${source.manual}reference/scenarios.html#${target}`, "What this scenario does");
    case "reading":
      // The address comes from a lesson's file. The link names its host, so the student sees where it leads.
      return target.startsWith("https://") && drawNewTabLink(target, `Open it at ${target.split(/[/?#]/)[2]}`);
  }
}

export function drawEnding(suggestions: Suggestion[], source: Source): HTMLElement | false {
  const draw = (suggestion: Suggestion): HTMLElement => {
    const needsCommand = suggestion.kind === "scenario" || (suggestion.kind === "exercise" && !source.loadExercises);
    const withKubectl = suggestion.kind === "scenario" ? formatKubectlRun(suggestion.target) : undefined;
    return el("li", suggestion.kind === "task" ? { class: "to-work-out" } : {},
      el("h4", {}, suggestion.heading), el("p", {}, ...drawInline(suggestion.text)),
      needsCommand && drawLabCommand(suggestion.command, withKubectl), drawOpener(suggestion, source));
  };
  return suggestions.length > 0 && el("div", { class: "ending" }, el("h3", {}, "Where to go from here"), el("ul", {}, ...suggestions.map(draw)));
}
