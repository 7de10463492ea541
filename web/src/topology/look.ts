/** How a member looks in any system, before its picture has a say. Pure. */

import type { Member } from "../model/contract.ts";
import { isCandidate, isLeader } from "../model/history.ts";
import { backlog, end } from "../model/lag.ts";
import { count, plain } from "../model/words.ts";
import type { Look, Scene } from "../systems/picture.ts";

/** Before the index of a member's last log entry. */
export const POSITION_SIGN = "#";
const COMPACT = new Intl.NumberFormat("en", { notation: "compact" });

function standingOf({ system }: Scene<unknown>, { name, role, reachable }: Member): Look["standing"] {
  if (!reachable) return "away";
  if (isLeader(role)) return system.leader !== undefined && system.leader !== name ? "stale" : "leader";
  return isCandidate(role) ? "candidate" : "";
}

function activity({ system }: Scene<unknown>, { role, ready }: Member, standing: Look["standing"]): string {
  if (standing === "away") return "no answer";
  if (standing === "stale") return "believes it leads";
  const titles = system.drawing?.titles;
  return (standing === "leader" ? titles?.leader : titles?.member) || (role && plain(role)) || (ready ? "ready" : "");
}

/** `behind`: how many entries of its leader's log the member lacks. */
export function usualLook(scene: Scene<unknown>, member: Member, behind = 0): Look {
  const ends = scene.reported[member.name];
  const entries = end(ends);
  const standing = standingOf(scene, member);
  const does = activity(scene, member, standing);
  const keys = ends?.keys === undefined ? "" : COMPACT.format(ends.keys);
  const pending = member.reachable ? backlog(ends) : "";
  const position = behind ? `${count(behind)} behind` : entries === undefined ? "" : `${POSITION_SIGN}${entries}`;
  const details = [does, keys && `${keys} keys`, pending];
  if (member.term !== undefined) details.push(`term ${member.term}`);
  if (entries !== undefined) details.push(`log up to ${entries}`);
  return {
    standing, crown: standing === "leader", inside: member.term === undefined ? keys : String(member.term),
    caption: pending || [does, position].filter(Boolean).join(" · "), details,
    classes: ends?.behind ? "behind" : "",
  };
}
