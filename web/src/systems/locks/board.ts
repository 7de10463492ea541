/** Draws the lock comparison's table. Each cell has a main line and a remark, so that rows keep their height. */

import { formatNumber, formatCount, formatDuration } from "../../model/format.ts";
import { el } from "../../ui/dom.ts";
import type { Lease, LockRow } from "./model.ts";
import { formatSeconds } from "./notes.ts";

type Content = (Node | string | false | undefined)[];

const drawLine = (text: string, tone?: string): HTMLElement => el("b", { class: tone && `tone-${tone}` }, text);
const drawRemark = (text: string): HTMLElement => el("small", {}, text);

function drawHolders({ holders, lastHolder, hasTwoHolders, outageCause }: LockRow): Content {
  if (!holders.length && outageCause !== undefined) return [drawLine("unavailable", "warn"), drawRemark(outageCause)];
  if (!holders.length) return [drawLine("nobody", "plain"), lastHolder && drawRemark(`last: ${lastHolder}`)];
  return holders.map(({ name }) => drawLine(`● ${name}`, hasTwoHolders ? "bad" : "main"));
}

function describeLease(lease: Lease | undefined): string {
  if (!lease) return "–";
  return lease.leftMs === undefined ? "renewed" : `${lease.estimated ? "≈ " : ""}${formatSeconds(lease.leftMs)}`;
}

function drawLeases({ holders, leaseMs }: LockRow): Content {
  if (holders.length > 1) return holders.map(({ lease }) => drawLine(describeLease(lease)));
  const lease = holders[0]?.lease;
  const length = leaseMs > 0 && drawRemark(`of ${formatDuration(leaseMs)}`);
  if (lease?.leftMs === undefined || !leaseMs) return [drawLine(describeLease(lease), lease ? undefined : "plain"), length];
  const bar = el("span");
  bar.style.setProperty("width", `${Math.min(100, (100 * lease.leftMs) / leaseMs)}%`);
  return [drawLine(describeLease(lease)), el("span", { class: "lease", "aria-hidden": "true" }, bar)];
}

function drawTokens({ holders, hasTokens, lastToken }: LockRow): Content {
  if (!hasTokens) return [drawLine("none", "warn"), drawRemark("not offered")];
  if (holders.length) return holders.map(({ token }) => drawLine(token === undefined ? "–" : `token ${token}`));
  return lastToken === undefined ? [drawLine("–", "plain")] : [drawLine(`token ${lastToken}`, "plain"), drawRemark("the last one seen")];
}

function drawLateWrites({ accepted, refused, lateWrite, hasTokens }: LockRow): Content {
  if (!accepted && !refused) return [drawLine("none", "plain")];
  const { token, highestToken } = lateWrite ?? {};
  if (accepted) {
    const why = hasTokens ? "despite its token" : "no token to check";
    return [drawLine(`✗ ${formatNumber(accepted)} accepted`, "bad"), drawRemark(refused ? `and ${formatNumber(refused)} refused` : why)];
  }
  return [drawLine(`✓ ${formatNumber(refused)} refused`, "good"), drawRemark(token && highestToken ? `token ${token} < ${highestToken}` : "its token was too old")];
}

function drawOverlaps({ overlaps }: LockRow): Content {
  return overlaps ? [drawLine(`✗ ${overlaps === 1 ? "once" : `${formatNumber(overlaps)} times`}`, "bad"), drawRemark("the lock failed")] : [drawLine("never", "plain")];
}

function drawOutages({ longestOutageMs, unavailableMs, awayMs, outageMs = 0 }: LockRow): Content {
  // The total counts an outage only once it has ended.
  if (outageMs > (longestOutageMs ?? 0)) return [drawLine(formatSeconds(outageMs), "warn"), drawRemark("so far")];
  if (longestOutageMs === undefined) return [drawLine("none", "plain")];
  return [
    drawLine(formatSeconds(longestOutageMs), "warn"),
    unavailableMs !== undefined && unavailableMs !== longestOutageMs && drawRemark(`the last: ${formatSeconds(unavailableMs)}`),
    awayMs !== undefined && drawRemark(`holder back after ${formatSeconds(awayMs)}`),
  ];
}

type Column = [title: string, draw: (row: LockRow) => Content];

const COLUMNS: readonly Column[] = [
  ["Held by", drawHolders], ["Lease left", drawLeases], ["Fencing token", drawTokens], ["Late writes", drawLateWrites], ["Two holders", drawOverlaps],
];

function drawRow(row: LockRow, columns: readonly Column[]): HTMLElement {
  const about = row.faults.length ? el("small", { class: "tone-bad" }, row.faults.join("; ")) : drawRemark(formatCount(row.servers, "server"));
  return el("tr", { "data-lock": row.lock },
    el("th", { scope: "row" }, drawLine(row.lock), about),
    ...columns.map(([title, draw]) => el("td", { "data-name": title }, ...draw(row))));
}

export function drawBoard(rows: readonly LockRow[]): Content {
  const columns: readonly Column[] = rows[0]?.reportsOutages ? [...COLUMNS, ["Longest outage", drawOutages]] : COLUMNS;
  const titles = ["Lock", ...columns.map(([title]) => title)];
  return [
    el("table", { class: "lock-board", "aria-label": "The locks side by side" },
      el("thead", {}, el("tr", {}, ...titles.map((title) => el("th", { scope: "col" }, title)))),
      el("tbody", {}, ...rows.map((row) => drawRow(row, columns)))),
  ];
}
