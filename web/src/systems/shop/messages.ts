/** The broker's queues or logs, and how far each consumer has come.
 *
 * The broker is not queried. A log's offsets are those that the consumers report. The backlog is estimated from what the
 * publishers report as sent, and corrected whenever a consumer has caught up.
 */

import type { Key, Mark, Member } from "../../model/contract.ts";
import { formatNumber } from "../../model/format.ts";
import { el } from "../../ui/dom.ts";
import { stripSystemName } from "../picture.ts";
import type { Appearance, Panel, Scene } from "../picture.ts";
import { getRole, getWork } from "./work.ts";

/** A consumer counts as caught up for this long after it says so, because publishers report at other times than it does. */
const CAUGHT_UP_MS = 1600;
const MAX_BOXES = 30;

export const LEGEND: Key[] = [{ text: "unread messages", sign: "box", tone: "warn" }];

interface Consumer {
  /** The next offset on a log; on a queue the number of messages that it took. */
  position: number;
  onLog?: boolean;
  keptUpMs?: number;
  /** A new process that reads the log from its start. */
  rereads?: boolean;
}

/** A role's log or queue. */
interface Source {
  /** The position of the last message, counted as its consumers count. */
  end: number;
  consumers: Map<string, Consumer>;
}

export type Sources = Map<string, Source>;
type ShopScene = Scene<{ sources: Sources }>;

function getOrCreateSource(sources: Sources, role: string): Source {
  const source = sources.get(role) ?? { end: 0, consumers: new Map() };
  sources.set(role, source);
  return source;
}

const hasLogs = ({ system }: ShopScene): boolean => system.drawing?.settings?.messages !== "queue";

const sumPositions = (consumers: Iterable<Consumer>): number => [...consumers].reduce((sum, consumer) => sum + consumer.position, 0);

export function recordMessages(sources: Sources, mark: Mark): void {
  const [work, member = ""] = [getWork(mark), mark.member];
  const role = getRole(member);
  // The other consumers store their offsets.
  if (mark.event === "Started" && role === "projector" && sources.get(role)?.consumers.get(member)?.onLog) {
    getOrCreateSource(sources, role).consumers.set(member, { position: 0, onLog: true, rereads: true });
  }
  if (!work) return;
  for (const [recipient, sent] of Object.entries(work.published ?? {})) getOrCreateSource(sources, recipient).end += sent;
  if (!work.taken && !work.keepsUp) return;
  const source = getOrCreateSource(sources, role);
  const before = source.consumers.get(member) ?? { position: 0 };
  const position = work.offset ?? before.position + (work.taken ?? 0);
  const onLog = work.offset !== undefined;
  source.consumers.set(member, { ...before, position, onLog, keptUpMs: work.keepsUp ? mark.atMs : undefined });
  if (work.keepsUp) source.end = onLog ? position : sumPositions(source.consumers.values());
}

export interface Reader {
  name: string;
  position: number;
  /** On a queue this is the same for all of its consumers. */
  unread: number;
  rereads: boolean;
}

/** Returns the consumers of a role's log or queue. */
export function listReaders(scene: ShopScene, role: string): Reader[] {
  const { members, memory, atMs } = scene;
  const source = memory.sources.get(role);
  if (!source) return [];
  const keepsUp = (consumer?: Consumer): boolean => consumer?.keptUpMs !== undefined && atMs - consumer.keptUpMs < CAUGHT_UP_MS;
  const consumers = [...source.consumers.values()];
  return members.filter((member) => member.place === role).map(({ name }) => {
    const consumer = source.consumers.get(name);
    const position = consumer?.position ?? 0;
    const [caughtUp, read] = hasLogs(scene) ? [keepsUp(consumer), position] : [consumers.some(keepsUp), sumPositions(consumers)];
    return { name, position, unread: caughtUp ? 0 : Math.max(0, source.end - read), rereads: !!consumer?.rereads };
  });
}

export function getAppearance(scene: ShopScene, member: Member, defaults: Appearance): Partial<Appearance> {
  const unread = listReaders(scene, member.place ?? "").find((reader) => reader.name === member.name)?.unread;
  if (!unread) return {};
  return { badge: { text: unread > 999 ? "999+" : String(unread), tone: "warn" }, details: [...defaults.details, `about ${unread} unread messages`] };
}

/** Draws one reader of a log, as a bar that is filled up to its offset. A log keeps the messages that were read. */
function drawLog(reader: Reader, name: string, longest: number): HTMLElement {
  const drawSegment = (kind: string, length: number): HTMLElement => {
    const segment = el("i", { class: kind });
    segment.style.setProperty("width", `${(100 * length) / longest}%`);
    return segment;
  };
  const notes = [`offset ${formatNumber(reader.position)}`, reader.unread && `≈${formatNumber(reader.unread)} unread`, reader.rereads && "read again from 0"];
  return el("li", {}, el("b", {}, name), el("span", { class: "log" }, drawSegment("read", reader.position), drawSegment("unread", reader.unread)),
    el("small", {}, notes.filter(Boolean).join(", ")));
}

/** Draws a queue, with a box for each waiting message. All consumers share these messages. */
function drawQueue(role: string, readers: readonly Reader[], getName: (reader: Reader) => string): HTMLElement {
  const waiting = readers[0]?.unread ?? 0;
  const boxes = Array.from({ length: Math.min(waiting, MAX_BOXES) }, () => el("i"));
  const shares = readers.map((reader) => (readers.length > 1 ? `${getName(reader)} took ${formatNumber(reader.position)}` : `${formatNumber(reader.position)} taken`));
  return el("li", {}, el("b", {}, role), el("span", { class: "queue" }, ...boxes),
    el("small", {}, [waiting ? `≈${formatNumber(waiting)} waiting` : "empty", ...shares].join(", ")));
}

export function getPanel(scene: ShopScene): Panel | undefined {
  const isLog = hasLogs(scene);
  const roles = [...new Set(scene.members.map((member) => member.place ?? ""))];
  const sources = roles.map((role) => ({ role, readers: listReaders(scene, role) })).filter((source) => source.readers.length);
  if (!sources.length) return undefined;
  const getName = (reader: Reader): string => stripSystemName(scene.system, reader.name);
  const allReaders = sources.flatMap((source) => source.readers);
  const longest = Math.max(1, ...allReaders.map((reader) => reader.position + reader.unread));
  return {
    key: JSON.stringify(sources),
    draw: () => [el(
      "section", { class: "messages" },
      el("h3", {}, isLog ? "Logs: messages stay, and each reader has its own offset" : "Queues: a message goes to one consumer, and is then gone"),
      el("ul", {}, ...(isLog
        ? allReaders.map((reader) => drawLog(reader, getName(reader), longest))
        : sources.map((source) => drawQueue(source.role, source.readers, getName)))),
    )],
  };
}
