/** The broker's queues or logs, and how far each consumer has come. */

import type { Key, Member } from "../../model/contract.ts";
import { formatNumber } from "../../model/format.ts";
import { el } from "../../ui/dom.ts";
import { stripSystemName } from "../picture.ts";
import type { Appearance, Panel, Scene } from "../picture.ts";
import { getTotals } from "./work.ts";
import type { Consumer } from "./work.ts";

/** A consumer counts as caught up for this long after it says so, because publishers report at other times than it does. */
const CAUGHT_UP_MS = 1600;
const MAX_BOXES = 30;

export const LEGEND: Key[] = [{ text: "unread messages", sign: "box", tone: "warn" }];

type ShopScene = Scene<unknown>;

const hasLogs = ({ system }: ShopScene): boolean => system.drawing?.settings?.messages !== "queue";

const sumPositions = (consumers: Consumer[]): number => consumers.reduce((sum, consumer) => sum + consumer.position, 0);

export interface Reader {
  name: string;
  position: number;
  /** On a queue this is the same for all of its consumers. */
  unread: number;
  rereads: boolean;
}

/** Returns the consumers of a role's log or queue. */
export function listReaders(scene: ShopScene, role: string): Reader[] {
  const { members, atMs } = scene;
  const source = getTotals(scene).sources[role];
  if (!source) return [];
  const keepsUp = (consumer?: Consumer): boolean => !!consumer?.keptUpMs && atMs - consumer.keptUpMs < CAUGHT_UP_MS;
  const consumers = Object.values(source.consumers);
  return members.filter((member) => member.place === role).map(({ name }) => {
    const consumer = source.consumers[name];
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
