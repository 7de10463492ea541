/** Below a QuorumStore's members: N, W and R, and a table of one key's copies. */

import { count } from "../../model/words.ts";
import { el } from "../../ui/dom.ts";
import { actorNames, guarantee } from "./model.ts";
import type { Asked, Copy, Followed, Request, Settings, Version } from "./model.ts";

type Name = (name: string) => string;
type Kind = "write" | "read";

export function drawQuorums(settings: Settings): HTMLElement {
  return el("p", { class: "quorums" },
    el("b", { class: "tone-plain" }, `N = ${settings.copies}`), el("b", { class: "tone-main" }, `W = ${settings.writeQuorum}`),
    el("b", { class: "tone-good" }, `R = ${settings.readQuorum}`), el("span", {}, guarantee(settings)));
}

function heading(kind: Kind, request: Request | undefined, short: Name): HTMLElement {
  return el("th", { scope: "col" }, `Last ${kind}`,
    el("small", {}, request ? `via ${short(request.coordinator)}` : "none lately"),
    request && !request.ok && el("small", { class: "said tone-bad" }, "no quorum"));
}

function reply(kind: Kind, ok: boolean, { reply }: Asked): [text: string, tone: string] {
  switch (reply) {
    case "counted": return kind === "write" ? ["✓ stored", "main"] : ["✓ replied", "good"];
    case "stale": return ["✓ stale", "warn"];
    case "late": return ["stored later", "plain"];
    case "none": return kind === "read" && ok ? ["not waited for", "plain"] : ["✗ no reply", "bad"];
  }
}

function replyCell(kind: Kind, request: Request | undefined, member: string, short: Name): HTMLElement {
  const asked = request?.asked.find((one) => one.member === member);
  if (!request || !asked) return el("td", {}, el("span", { class: "said tone-plain" }, request ? "not asked" : ""));
  const [text, tone] = reply(kind, request.ok, asked);
  return el("td", {}, el("span", { class: `said tone-${tone}` }, text), asked.owner !== member && el("small", {}, `for ${short(asked.owner)}`));
}

function drawVersion({ value, timestampMs, dot }: Version, actor: Name): HTMLElement {
  const stamp = dot ? `${actor(dot[0])}:${dot[1]}` : new Date(timestampMs).toISOString().slice(11, 23);
  return el("li", {}, value === null ? el("i", {}, "deleted") : el("code", {}, value), " ", el("small", {}, stamp));
}

function versionsCell({ sample, behind }: Copy, actor: Name): HTMLElement {
  if (!sample) return el("td", {}, el("small", {}, "not known"));
  const entries = Object.entries(sample.clock ?? {}).map(([name, counter]) => `${actor(name)}:${counter}`);
  if (sample.moreActors) entries.push("…");
  return el("td", { class: behind ? "versions tone-warn behind" : "versions" },
    el("ul", {}, ...(sample.versions ?? []).map((one) => drawVersion(one, actor)), !!sample.moreVersions && el("li", {}, `${count(sample.moreVersions)} more`)),
    !sample.versions?.length && el("small", {}, "nothing"),
    entries.length > 0 && el("small", {}, `clock [${entries.join(", ")}]`),
    behind && el("small", { class: "said" }, "behind"));
}

export function drawKey({ key, copies, write, read }: Followed, short: Name): HTMLElement {
  const actor = actorNames(copies);
  const rows = copies.map((copy) =>
    el("tr", {}, el("th", { scope: "row" }, short(copy.member), el("small", {}, copy.owns ? "owner" : "stands in")),
      replyCell("write", write, copy.member, short), replyCell("read", read, copy.member, short), versionsCell(copy, actor)));
  return el("table", {},
    el("caption", {}, "One key as an example: ", el("code", {}, key)),
    el("thead", {}, el("tr", {}, el("th", { scope: "col" }, "Copy"), heading("write", write, short), heading("read", read, short), el("th", { scope: "col" }, "Versions now"))),
    el("tbody", {}, ...rows));
}
