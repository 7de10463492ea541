/** Formats numbers and times. */

/** `1234` as `1,234`, `0.25` as it is. */
export const count = (value: number): string =>
  value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });

/** `1 client`, `1,234 clients`. */
export const counted = (value: number, noun: string): string => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;

/** `850 ms`, `9.4 s`, `3:05`. */
export function span(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)} s`;
  return `${Math.floor(ms / 60_000)}:${String(Math.floor(ms / 1000) % 60).padStart(2, "0")}`;
}

/** The time of day or, with `zeroMs`, the seconds since then, as the run's sentences write them. */
export function moment(ms: number, zeroMs: number, digits = 0): string {
  if (zeroMs) return `${Number(((ms - zeroMs) / 1000).toFixed(digits)).toFixed(digits)} s`;
  return new Date(ms).toTimeString().slice(0, 8) + (digits ? `.${String(Math.floor(ms % 1000)).padStart(3, "0").slice(0, digits)}` : "");
}

/** `preCandidate` as `pre-candidate`, `LeaderElected` as `leader elected`. */
export const plain = (name: string): string =>
  name.replace(/([a-z])([A-Z])/g, (_, a: string, b: string) => `${a}${a === "e" && b === "C" ? "-" : " "}${b}`).toLowerCase();
