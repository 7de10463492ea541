/** Below a QuorumStore's members: one key's copies and its last write and read, as the panels that the lessons draw. Pure. */

import type { Cell, Quorum, Quorums, Table, Vote } from "../../learn/mechanism/panels.ts";
import { compareNames, formatNumber } from "../../model/format.ts";
import { makeActorNamer, isInQuorum, describeGuarantee } from "./model.ts";
import type { Asked, Copy, TrackedKey, Request, Settings, VersionSample } from "./model.ts";

type NameFormatter = (name: string) => string;
type Kind = "Write" | "Read";

function buildValueCell({ sample, owns, behind }: Copy): Cell {
  const values = (sample?.versions ?? []).map(({ value }) => value ?? "(deleted)");
  if (sample?.moreVersions) values.push(`${formatNumber(sample.moreVersions)} more`);
  let detail = owns ? "" : "stands in";
  if (behind) detail = "behind";
  return { text: sample ? values.join(", ") || "nothing" : "not known", detail, tone: behind ? "warn" : "plain" };
}

function buildVersionCell({ sample }: Copy, formatActor: NameFormatter): Cell {
  const formatStamp = ({ timestampMs, dot }: VersionSample): string => (dot ? `${formatActor(dot[0])}:${dot[1]}` : new Date(timestampMs).toISOString().slice(11, 23));
  const stamps = (sample?.versions ?? []).map(formatStamp).join(", ");
  if (!sample?.clock) return { text: stamps };
  const entries = Object.entries(sample.clock).map(([name, counter]) => `${formatActor(name)}:${counter}`);
  if (sample.moreActors) entries.push("…");
  return { text: entries.join(", "), detail: stamps && `written as ${stamps}` };
}

export function buildCopiesPanel({ key, copies }: TrackedKey, shorten: NameFormatter): Table {
  const formatActor = makeActorNamer(copies);
  return {
    kind: "table", title: `Copies of one key, ${key}`,
    columns: ["member", "value", copies.some(({ sample }) => sample?.clock) ? "version vector" : "its timestamp"],
    rows: copies.map((copy) => ({ name: shorten(copy.member), cells: [buildValueCell(copy), buildVersionCell(copy, formatActor)] })),
  };
}

function buildQuorum(kind: Kind, request: Request, needed: number, shorten: NameFormatter): Quorum {
  const remarks = { counted: "", stale: "stale", late: "came later", none: kind === "Read" && request.ok ? "not waited for" : "no reply" };
  const toVote = ({ member, owner, reply }: Asked): Vote => ({
    member: shorten(member), answer: isInQuorum(request, member) ? "yes" : "none",
    text: [owner !== member && `for ${shorten(owner)}`, remarks[reply]].filter(Boolean).join(", "),
  });
  const asked = [...request.asked].sort((a, b) => compareNames(a.member, b.member));
  return { name: `${kind} via ${shorten(request.coordinator)}${request.ok ? "" : ", which failed"}`, needed, votes: asked.map(toVote) };
}

export function buildQuorumsPanel(settings: Settings, key: TrackedKey | undefined, shorten: NameFormatter): Quorums {
  const { copies, writeQuorum, readQuorum } = settings;
  const quorums: Quorum[] = [];
  if (key?.write) quorums.push(buildQuorum("Write", key.write, writeQuorum, shorten));
  if (key?.read) quorums.push(buildQuorum("Read", key.read, readQuorum, shorten));
  const note = `Of N = ${copies} copies, a write waits for W = ${writeQuorum} and a read for R = ${readQuorum}. ${describeGuarantee(settings)}`;
  return { kind: "quorums", title: "Who answered the latest write and read", note, quorums };
}
