/** Measures and wraps text, which SVG and canvas do not do by themselves. */

import { getColours } from "./colours.ts";

let context: CanvasRenderingContext2D | undefined;

/** Returns the width of one line in the page's font, in the unit of `size`. */
export function measureText(text: string, size: number, weight = 400): number {
  context ??= document.createElement("canvas").getContext("2d") as CanvasRenderingContext2D;
  context.font = `${weight} ${size}px ${getColours().font}`;
  return context.measureText(text).width;
}

/** Splits the text after the space or hyphen that leaves the narrowest two lines. Joining the lines restores the text. */
export function splitIntoTwoLines(text: string, measure: (line: string) => number): string[] {
  let best = [text];
  for (const { index } of text.matchAll(/[ -](?=[^ ])/g)) {
    const lines = [text.slice(0, index + 1), text.slice(index + 1)];
    if (Math.max(...lines.map(measure)) < Math.max(...best.map(measure))) best = lines;
  }
  return best;
}

/** Replaces the middle of a text that is wider than `room` by an ellipsis. Generated names differ at one end or the other. */
export function shortenInMiddle(text: string, room: number, measure: (line: string) => number): string {
  let short = text;
  for (let kept = text.length >> 1; kept > 0 && measure(short) > room; kept--) short = `${text.slice(0, kept)}…${text.slice(-kept)}`;
  return short;
}
