/** Where a run's members, arrows and labels go. Everything is in pixels, so text keeps its size on a phone. */

export interface Point {
  x: number;
  y: number;
}

/** A box whose `x` and `y` are its centre. */
export interface Box extends Point {
  width: number;
  height: number;
}

export interface Layout {
  boxes: Map<string, Box>;
  height: number;
}

const MARGIN = 6;
const GAP = 8;
/** Between two rows: room for an arrow with its label. */
const ROW_GAP = 54;
const MAX_SPAN = 620;
const BENDS = [0, 24, -24, 48, -48, 80, -80, 120, -120, 170, -170];
const SAMPLES = 48;
/** A broadcast with more arrows than this has its label only once. */
const MAX_REPEATS = 2;
/** Text that is squeezed further is hard to read. */
const MIN_SQUEEZE = 0.8;

/**
 * Puts each group, such as the clients, in rows at the top. An empty group between two others leaves more room.
 * The members form a ring below them, so that few arrows have to pass a member.
 */
export function arrange(groups: string[][], members: string[], width: number, size: { width: number; height: number }): Layout {
  const boxes = new Map<string, Box>();
  const reach = Math.max(0, Math.min(width - 2 * MARGIN, MAX_SPAN) - size.width) / 2;
  const put = (name: string | undefined, offset: number, y: number): void => {
    if (name !== undefined) boxes.set(name, { x: width / 2 + offset, y, ...size });
  };
  const rowHeight = size.height + ROW_GAP;
  let y = MARGIN + size.height / 2;

  const maxPerRow = Math.max(1, Math.floor((2 * reach) / (size.width + GAP)) + 1);
  for (const group of groups) {
    if (!group.length && boxes.size) y += ROW_GAP;
    const perRow = Math.ceil(group.length / Math.ceil(group.length / maxPerRow));
    for (let first = 0; first < group.length; first += perRow) {
      const row = group.slice(first, first + perRow);
      const pitch = Math.min(2.6 * size.width, (2 * reach) / Math.max(1, row.length - 1));
      row.forEach((name, index) => put(name, (index - (row.length - 1) / 2) * pitch, y));
      y += rowHeight;
    }
  }

  // In reading order: one member at the top if their number is odd, then pairs.
  const odd = members.length % 2;
  const pairs = Math.floor(members.length / 2);
  if (odd) {
    put(members[0], 0, y);
    y += rowHeight;
  }
  for (let row = 0; row < pairs; row++) {
    const angle = (Math.PI * (2 * row + 1 + odd)) / members.length;
    const offset = Math.min(reach, Math.max(reach * Math.sin(angle), size.width / 2 + ROW_GAP));
    put(members[odd + 2 * row], -offset, y);
    put(members[odd + 2 * row + 1], offset, y);
    y += rowHeight;
  }
  return { boxes, height: Math.max(0, y - rowHeight + size.height / 2 + 3 * MARGIN) };
}

function isInside(point: Point, box: Box, margin: number): boolean {
  return Math.abs(point.x - box.x) < box.width / 2 + margin && Math.abs(point.y - box.y) < box.height / 2 + margin;
}

export function getOverlapArea(first: Box, second: Box): number {
  const overlapX = (first.width + second.width) / 2 - Math.abs(first.x - second.x);
  const overlapY = (first.height + second.height) / 2 - Math.abs(first.y - second.y);
  return Math.max(0, Math.min(overlapX, first.width, second.width)) * Math.max(0, Math.min(overlapY, first.height, second.height));
}

/** Returns the smallest box that has a margin around all of these. */
function enclose(boxes: Box[]): Box {
  const left = Math.min(...boxes.map(({ x, width }) => x - width / 2)) - MARGIN;
  const right = Math.max(...boxes.map(({ x, width }) => x + width / 2)) + MARGIN;
  const top = Math.min(...boxes.map(({ y, height }) => y - height / 2)) - MARGIN;
  const bottom = Math.max(...boxes.map(({ y, height }) => y + height / 2)) + MARGIN;
  return { x: (left + right) / 2, y: (top + bottom) / 2, width: right - left, height: bottom - top };
}

/** Returns a frame for each side, if the cut links separate two groups of several members and no frame would cover an outsider. */
export function frameSides(cut: [string, string][], boxes: Map<string, Box>): [Box, Box] | undefined {
  const listUnreachable = (name?: string): string[] => cut.filter(([source]) => source === name).map(([, target]) => target);
  const far = listUnreachable(cut[0]?.[0]);
  const near = listUnreachable(far[0]);
  const isAcross = ([source, target]: [string, string]): boolean => near.includes(source) ? far.includes(target) : far.includes(source) && near.includes(target);
  if (near.length < 2 || far.length < 2 || cut.length !== 2 * near.length * far.length || !cut.every(isAcross)) return undefined;
  const frames: Box[] = [];
  for (const side of [near, far]) {
    const frame = enclose(side.flatMap((name) => boxes.get(name) ?? []));
    if ([...boxes].some(([name, box]) => !side.includes(name) && getOverlapArea(frame, box) > 0)) return undefined;
    frames.push(frame);
  }
  return frames as [Box, Box];
}

function findCheapest<T>(candidates: T[], cost: (candidate: T, index: number) => number): T {
  const costs = candidates.map(cost);
  return candidates[costs.indexOf(Math.min(...costs))] as T;
}

export const getPointAlong = (points: Point[], share: number): Point => points[Math.round(share * (points.length - 1))] as Point;

/** Returns the messages whose arrows get a label. A large broadcast, and any on a phone, has no room to repeat it. */
export function chooseLabelled<T extends { source: string; label?: string; lost?: boolean }>(messages: T[], isNarrow: boolean): T[] {
  const areAllAlike = messages.every(({ label }) => label === messages[0]?.label);
  return messages.filter((message) => {
    const alike = isNarrow && areAllAlike ? messages : messages.filter(({ source, label }) => source === message.source && label === message.label);
    return (!isNarrow && alike.length <= MAX_REPEATS) || message === (alike.find(({ lost }) => !lost) ?? alike[0]);
  });
}

/** Returns the width of a label. On a level line it is squeezed, so that it fits between the two members. */
export function fitLabel(line: Point[], width: number): number {
  const [start, end] = [getPointAlong(line, 0), getPointAlong(line, 1)];
  if (Math.abs(start.y - end.y) > GAP) return width;
  return Math.max(MIN_SQUEEZE * width, Math.min(width, Math.abs(start.x - end.x)));
}

/** Positions the lines and labels of one picture, each clear of the members and of the earlier lines and labels. */
export class Router {
  readonly #lines: Point[][] = [];
  readonly #taken: Box[];

  constructor(private readonly boxes: Box[], private readonly width: number, private readonly height: number) {
    this.#taken = [...boxes];
  }

  /** Returns a line from the edge of one box to the edge of the other, as straight as possible. */
  routeLine(from: Box, to: Box): Point[] {
    const others = this.boxes.filter((box) => box !== from && box !== to);
    const frame = { x: this.width / 2, y: this.height / 2, width: this.width, height: this.height };
    const line = findCheapest(BENDS.map((bend) => makeCurve(from, to, bend)), (points, index) => {
      const hidden = points.filter((point) => !isInside(point, frame, -2) || others.some((box) => isInside(point, box, 5)));
      const middle = getPointAlong(points, 0.5);
      const doubled = this.#lines.filter((other) => getDistance(getPointAlong(other, 0.5), middle) < 11 && areParallel(other, points));
      return 20 * hidden.length + 30 * doubled.length + index;
    });
    this.#lines.push(line);
    return line;
  }

  /** Returns the box for a label or a mark on the line, and reserves it. */
  placeLabel(line: Point[], width: number, height: number): Box {
    const candidates = [0, -1, 1].flatMap((shift) => [0.5, 0.38, 0.62, 0.26, 0.74, 0.16, 0.84].map((share) => {
      const { x, y } = getPointAlong(line, share);
      const isSteep = Math.abs(getPointAlong(line, 0).x - getPointAlong(line, 1).x) < Math.abs(getPointAlong(line, 0).y - getPointAlong(line, 1).y);
      const preferredX = isSteep ? x + (shift * width) / 2 : x;
      return { x: Math.max(width / 2, Math.min(this.width - width / 2, preferredX)), y: isSteep ? y : y + shift * height * 0.6, width, height };
    }));
    const head = { ...getPointAlong(line, 1), width: 16, height: 16 };
    const best = findCheapest(candidates, (box, index) => [head, ...this.#taken].reduce((sum, other) => sum + getOverlapArea(box, other), index));
    this.#taken.push(best);
    return best;
  }
}

const getDistance = (first: Point, second: Point): number => Math.hypot(first.x - second.x, first.y - second.y);

function areParallel(first: Point[], second: Point[]): boolean {
  const getAngle = (line: Point[]): number => Math.atan2(getPointAlong(line, 1).y - getPointAlong(line, 0).y, getPointAlong(line, 1).x - getPointAlong(line, 0).x);
  return Math.abs(Math.sin(getAngle(first) - getAngle(second))) < 0.3;
}

/** Returns a parabola between the centres whose middle is `bend` off the straight line, without what the boxes cover. */
function makeCurve(from: Box, to: Box, bend: number): Point[] {
  const length = getDistance(from, to) || 1;
  const normal = { x: (from.y - to.y) / length, y: (to.x - from.x) / length };
  const getPoint = (share: number): Point => {
    const offset = 4 * share * (1 - share) * bend;
    return { x: from.x + (to.x - from.x) * share + normal.x * offset, y: from.y + (to.y - from.y) * share + normal.y * offset };
  };
  let [start, end] = [0, 1];
  while (start < 0.48 && isInside(getPoint(start), from, 3)) start += 0.005;
  while (end > 0.52 && isInside(getPoint(end), to, 4)) end -= 0.005;
  return Array.from({ length: SAMPLES + 1 }, (_, index) => getPoint(start + ((end - start) * index) / SAMPLES));
}
