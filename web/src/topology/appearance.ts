/** A member's default appearance, which a system's picture may override. Pure. */

import type { Member } from "../model/contract.ts";
import { isCandidate, isLeader } from "../model/history.ts";
import { describeBacklog, getLastIndex } from "../model/lag.ts";
import { formatNumber, humanize } from "../model/format.ts";
import type { Appearance, Scene } from "../systems/picture.ts";

/** Before the index of a member's last log entry. */
export const POSITION_SIGN = "#";
const COMPACT = new Intl.NumberFormat("en", { notation: "compact" });

function getStatus({ system }: Scene<unknown>, { name, role, reachable }: Member): Appearance["status"] {
  if (!reachable) return "away";
  if (isLeader(role)) return system.leader !== undefined && system.leader !== name ? "stale" : "leader";
  return isCandidate(role) ? "candidate" : "";
}

function describeActivity({ system }: Scene<unknown>, { role, ready }: Member, status: Appearance["status"]): string {
  if (status === "away") return "no answer";
  if (status === "stale") return "believes it leads";
  const titles = system.drawing?.titles;
  return (status === "leader" ? titles?.leader : titles?.member) || (role && humanize(role)) || (ready ? "ready" : "");
}

/** Returns a member's default appearance. `behind` is the number of entries of the leader's log that the member lacks. */
export function getDefaultAppearance(scene: Scene<unknown>, member: Member, behind = 0): Appearance {
  const ends = scene.reported[member.name];
  const lastIndex = getLastIndex(ends);
  const status = getStatus(scene, member);
  const activity = describeActivity(scene, member, status);
  const keys = ends?.keys === undefined ? "" : COMPACT.format(ends.keys);
  const pending = member.reachable ? describeBacklog(ends) : "";
  let position = "";
  if (behind) position = `${formatNumber(behind)} behind`;
  else if (lastIndex !== undefined) position = `${POSITION_SIGN}${lastIndex}`;
  const details = [activity, keys && `${keys} keys`, pending];
  if (member.term !== undefined) details.push(`term ${member.term}`);
  if (lastIndex !== undefined) details.push(`log up to ${lastIndex}`);
  return {
    status, crown: status === "leader", inside: member.term === undefined ? keys : String(member.term),
    caption: pending || [activity, position].filter(Boolean).join(" · "), details,
    classes: ends?.behind ? "behind" : "",
  };
}
