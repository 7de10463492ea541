/** The three things that a newcomer is offered. A test holds the words to those of `faultlab.course.ways_in`. */

import { labCommand } from "../ui/command.ts";
import { el } from "../ui/dom.ts";
import { kubectlRun } from "../ui/world.ts";

const WAYS = [
  ["see", "See one failover", "a minute", "Cut off the leader of a cluster under load, and watch another take over.", "faultlab run raft-leader-partition"],
  ["learn", "Learn", "an hour", "A first hour of ten lessons, with many more behind it: predict what a fault will do, then watch it.", "faultlab learn"],
  ["test", "Test your own service", "ten minutes", "The lab looks at a Kubernetes namespace and proposes what to break.", "faultlab try NAMESPACE"],
] as const;

/** Each way leads to an address, or does something on this page. */
export function waysIn(targets: Record<(typeof WAYS)[number][0], string | (() => void)>): HTMLElement {
  return el("ul", { class: "ways" }, ...WAYS.map(([name, title, takes, text, line]) => {
    const target = targets[name];
    const start = typeof target === "string" ? el("a", { href: target }, title) : el("button", { type: "button", class: "as-link", click: target }, title);
    return el("li", { class: "card" }, el("h3", {}, start, " ", el("small", {}, takes)), el("p", {}, text), labCommand(line, name === "see" ? kubectlRun("raft-leader-partition") : undefined));
  }));
}
