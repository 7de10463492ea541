/** Formats numbers, times and names. */

/** Formats a number with thousands separators, and with one decimal if it is below 10. */
export const formatNumber = (value: number): string =>
  value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });

/** Formats a count with its noun: `1 client`, `1,234 clients`. */
export const formatCount = (value: number, noun: string): string => `${formatNumber(value)} ${noun}${value === 1 ? "" : "s"}`;

/** Formats a duration: `850 ms`, `9.4 s`, `3:05`. */
export function formatDuration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)} s`;
  return `${Math.floor(ms / 60_000)}:${String(Math.floor(ms / 1000) % 60).padStart(2, "0")}`;
}

/** Formats a timestamp as the seconds since `zeroMs`, like the run's story. If `zeroMs` is 0, formats the time of day. */
export function formatTime(ms: number, zeroMs: number, digits = 0): string {
  if (zeroMs) return `${Number(((ms - zeroMs) / 1000).toFixed(digits)).toFixed(digits)} s`;
  return new Date(ms).toTimeString().slice(0, 8) + (digits ? `.${String(Math.floor(ms % 1000)).padStart(3, "0").slice(0, digits)}` : "");
}

/** Turns an identifier into words: `preCandidate` into `pre-candidate`, `LeaderElected` into `leader elected`. */
export const humanize = (name: string): string =>
  name.replace(/([a-z])([A-Z])/g, (_, a: string, b: string) => `${a}${a === "e" && b === "C" ? "-" : " "}${b}`).toLowerCase();

/** Orders names with their numbers by value, so that `node-2` comes before `node-10`. */
export const compareNames = (a: string, b: string): number => a.localeCompare(b, "en", { numeric: true });
