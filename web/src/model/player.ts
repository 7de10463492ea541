/** The playback position and the visible time range around it. Pure: the caller supplies the time. */

export const MIN_WIDTH_MS = 2000;
/** The space to the right of the position, as a fraction of the visible range. */
const RIGHT_MARGIN = 0.04;

export class Player {
  /** Whether the position stays at the newest time. */
  following: boolean;
  playing: boolean;
  speed = 1;
  atMs = 0;
  fromMs = 0;
  widthMs = 45_000;
  /** Whether the visible range moves with the position. Panning turns this off. */
  autoScroll = true;

  constructor(readonly live: boolean) {
    this.following = live;
    this.playing = true;
  }

  /** Moves the position on by `elapsedMs` of real time. `firstMs` and `endMs` are the limits of the history. */
  advance(elapsedMs: number, firstMs: number, endMs: number): void {
    if (this.following) this.atMs = endMs;
    else if (this.playing) {
      this.atMs += elapsedMs * this.speed;
      if (this.atMs >= endMs) {
        this.atMs = endMs;
        this.following = this.live;
        this.playing = this.live;
      }
    }
    this.atMs = Math.max(firstMs, Math.min(endMs, this.atMs));
    if (!this.autoScroll) return;
    const minFromMs = this.atMs - this.widthMs * (1 - RIGHT_MARGIN);
    if (this.following || this.fromMs < minFromMs) this.fromMs = minFromMs;
    else if (this.fromMs > this.atMs) this.fromMs = this.atMs - this.widthMs * RIGHT_MARGIN;
  }

  seek(ms: number): void {
    this.atMs = ms;
    this.following = false;
    if (this.live) this.playing = false;
    this.autoScroll = true;
  }

  follow(): void {
    this.following = this.playing = this.autoScroll = true;
  }

  /** Plays or pauses. A replay that has reached its end starts again. */
  toggle(firstMs: number, endMs: number): void {
    this.playing = !this.playing;
    this.following = false;
    this.autoScroll = true;
    if (this.playing && this.atMs >= endMs) this.atMs = firstMs;
  }

  pan(byMs: number): void {
    this.fromMs += byMs;
    this.autoScroll = false;
  }

  /** Multiplies the visible range by `factor`. `aroundMs` stays where it is on the screen. */
  zoom(factor: number, aroundMs: number, maxWidthMs: number): void {
    const width = Math.max(MIN_WIDTH_MS, Math.min(maxWidthMs, this.widthMs * factor));
    this.fromMs = aroundMs - ((aroundMs - this.fromMs) * width) / this.widthMs;
    this.widthMs = width;
  }

  /** Makes the whole history visible. */
  fit(firstMs: number, endMs: number): void {
    this.widthMs = Math.max(MIN_WIDTH_MS, (endMs - firstMs) / (1 - 2 * RIGHT_MARGIN));
    this.fromMs = firstMs - this.widthMs * RIGHT_MARGIN;
    this.autoScroll = !this.live;
  }
}
