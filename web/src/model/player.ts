/** Which moment is shown, and which stretch of time around it. Pure: the time comes from outside. */

export const SHORTEST_MS = 2000;
/** Room to the right of the moment, as a part of the stretch. */
const AHEAD = 0.04;

export class Player {
  /** Always at the newest moment. */
  following: boolean;
  playing: boolean;
  speed = 1;
  atMs = 0;
  fromMs = 0;
  widthMs = 45_000;
  /** The stretch moves with the moment, until somebody pans. */
  bound = true;

  constructor(readonly live: boolean) {
    this.following = live;
    this.playing = true;
  }

  /** `firstMs` and `endMs`: how far there is anything to show. */
  advance(passedMs: number, firstMs: number, endMs: number): void {
    if (this.following) this.atMs = endMs;
    else if (this.playing) {
      this.atMs += passedMs * this.speed;
      if (this.atMs >= endMs) {
        this.atMs = endMs;
        this.following = this.live;
        this.playing = this.live;
      }
    }
    this.atMs = Math.max(firstMs, Math.min(endMs, this.atMs));
    if (!this.bound) return;
    const latest = this.atMs - this.widthMs * (1 - AHEAD);
    if (this.following || this.fromMs < latest) this.fromMs = latest;
    else if (this.fromMs > this.atMs) this.fromMs = this.atMs - this.widthMs * AHEAD;
  }

  seek(ms: number): void {
    this.atMs = ms;
    this.following = false;
    if (this.live) this.playing = false;
    this.bound = true;
  }

  follow(): void {
    this.following = this.playing = this.bound = true;
  }

  /** A replay that has come to its end begins again. */
  toggle(firstMs: number, endMs: number): void {
    this.playing = !this.playing;
    this.following = false;
    this.bound = true;
    if (this.playing && this.atMs >= endMs) this.atMs = firstMs;
  }

  pan(byMs: number): void {
    this.fromMs += byMs;
    this.bound = false;
  }

  /** `aroundMs` stays where it is on the screen. */
  zoom(factor: number, aroundMs: number, longestMs: number): void {
    const width = Math.max(SHORTEST_MS, Math.min(longestMs, this.widthMs * factor));
    this.fromMs = aroundMs - ((aroundMs - this.fromMs) * width) / this.widthMs;
    this.widthMs = width;
  }

  /** All of it. */
  fit(firstMs: number, endMs: number): void {
    this.widthMs = Math.max(SHORTEST_MS, (endMs - firstMs) / (1 - 2 * AHEAD));
    this.fromMs = firstMs - this.widthMs * AHEAD;
    this.bound = !this.live;
  }
}
