/** The page's colours, for drawing on a canvas. style.css defines them for the dark and the light scheme. */

const NAMES = [
  "ink", "soft", "line", "page", "card", "leader", "on-leader", "candidate", "follower", "cut", "band", "ok", "fail", "info",
  "accent",
] as const;

export type Colours = Record<(typeof NAMES)[number], string> & { font: string };

let cached: Colours | undefined;

export function getColours(): Colours {
  if (!cached) {
    const style = getComputedStyle(document.documentElement);
    cached = Object.fromEntries(NAMES.map((name) => [name, style.getPropertyValue(`--${name}`).trim()])) as Colours;
    cached.font = style.fontFamily;
  }
  return cached;
}

export function onColourSchemeChange(listener: () => void): void {
  const media = matchMedia("(prefers-color-scheme: dark)");
  media.addEventListener("change", () => {
    cached = undefined;
    listener();
  });
}
