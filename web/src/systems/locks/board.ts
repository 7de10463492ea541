/** Draws the lock comparison's table. Each cell has a main line and a remark, so that rows keep their height. */

import { count, counted, span } from "../../model/words.ts";
import { el } from "../../ui/dom.ts";
import type { Lease, LockRow } from "./model.ts";

type Content = (Node | string | false | undefined)[];

const line = (text: string, tone?: string): HTMLElement => el("b", { class: tone && `tone-${tone}` }, text);
const remark = (text: string): HTMLElement => el("small", {}, text);
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

function drawHolders({ holders, lastHolder, hasTwoHolders }: LockRow): Content {
  if (!holders.length) return [line("nobody", "plain"), lastHolder && remark(`last: ${lastHolder}`)];
  return holders.map(({ name }) => line(`● ${name}`, hasTwoHolders ? "bad" : "main"));
}

function describeLease(lease: Lease | undefined): string {
  if (!lease) return "–";
  return lease.leftMs === undefined ? "renewed" : `${lease.estimated ? "≈ " : ""}${seconds(lease.leftMs)}`;
}

function drawLeases({ holders, leaseMs }: LockRow): Content {
  if (holders.length > 1) return holders.map(({ lease }) => line(describeLease(lease)));
  const lease = holders[0]?.lease;
  const length = leaseMs > 0 && remark(`of ${span(leaseMs)}`);
  if (lease?.leftMs === undefined || !leaseMs) return [line(describeLease(lease), lease ? undefined : "plain"), length];
  const bar = el("span");
  bar.style.setProperty("width", `${Math.min(100, (100 * lease.leftMs) / leaseMs)}%`);
  return [line(describeLease(lease)), el("span", { class: "lease", "aria-hidden": "true" }, bar)];
}

function drawTokens({ holders, hasTokens, lastToken }: LockRow): Content {
  if (!hasTokens) return [line("none", "warn"), remark("not offered")];
  if (holders.length) return holders.map(({ token }) => line(token === undefined ? "–" : `token ${token}`));
  return lastToken === undefined ? [line("–", "plain")] : [line(`token ${lastToken}`, "plain"), remark("the last one seen")];
}

function drawLateWrites({ accepted, refused, lateWrite, hasTokens }: LockRow): Content {
  if (!lateWrite) return [line("none", "plain")];
  const { token, highestToken } = lateWrite;
  if (accepted) {
    const why = hasTokens ? "despite its token" : "no token to check";
    return [line(`✗ ${count(accepted)} accepted`, "bad"), remark(refused ? `and ${count(refused)} refused` : why)];
  }
  return [line(`✓ ${count(refused)} refused`, "good"), remark(token && highestToken ? `token ${token} < ${highestToken}` : "its token was too old")];
}

function drawOverlaps({ overlaps }: LockRow): Content {
  return overlaps ? [line(`✗ ${overlaps === 1 ? "once" : `${count(overlaps)} times`}`, "bad"), remark("the lock failed")] : [line("never", "plain")];
}

const COLUMNS: readonly [title: string, draw: (row: LockRow) => Content][] = [
  ["Held by", drawHolders], ["Lease left", drawLeases], ["Fencing token", drawTokens], ["Late writes", drawLateWrites], ["Two holders", drawOverlaps],
];

function drawRow(row: LockRow): HTMLElement {
  const about = row.faults.length ? el("small", { class: "tone-bad" }, row.faults.join("; ")) : remark(counted(row.servers, "server"));
  return el("tr", { "data-lock": row.lock },
    el("th", { scope: "row" }, line(row.lock), about),
    ...COLUMNS.map(([title, draw]) => el("td", { "data-name": title }, ...draw(row))));
}

export function drawBoard(rows: readonly LockRow[]): Content {
  const titles = ["Lock", ...COLUMNS.map(([title]) => title)];
  return [
    el("table", { class: "lock-board", "aria-label": "The locks side by side" },
      el("thead", {}, el("tr", {}, ...titles.map((title) => el("th", { scope: "col" }, title)))),
      el("tbody", {}, ...rows.map(drawRow))),
    el("p", { class: "legend" }, "A late write arrives after another client has taken the lock. Only a fencing token lets the storage refuse it."),
  ];
}
