/** What the editor computes from text. `before` is the part of a line to the left of the cursor. */

/** Returns the indentation of the next line: deeper after a colon, and less deep after the end of a branch. */
export function getNextIndent(before: string, unit: string): string {
  const indent = /^ */.exec(before)?.[0] ?? "";
  if (/^[^#]*:\s*(#.*)?$/.test(before)) return indent + unit;
  const endsBranch = /^\s*(return|raise|break|continue)\b/.test(before) && !/[([{,\\]\s*$/.test(before);
  // A function's body never ends here, so its own level stays.
  return endsBranch && indent.length > unit.length ? indent.slice(unit.length) : indent;
}

/** Returns how many spaces Backspace deletes to reach the previous indentation level, or 0 outside the indentation. */
export function countSpacesToDelete(before: string, unit: string): number {
  return /^ +$/.test(before) ? before.length % unit.length || unit.length : 0;
}

/** Returns the offsets at which a line's text starts and ends, without its indentation. Lines count from 1. */
export function getLineRange(code: string, line: number): [number, number] {
  const lines = code.split("\n");
  const text = lines[line - 1];
  if (text === undefined) return [code.length, code.length];
  const start = lines.slice(0, line - 1).reduce((sum, previous) => sum + previous.length + 1, 0);
  return [start + text.length - text.trimStart().length, start + text.length];
}
