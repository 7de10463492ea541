/** Reads what a report draws. It runs before the report's own script. Times are seconds since the load began. */

// Frames are drawn on demand, so that reading the whole replay takes no waiting.
let frames = [];
window.requestAnimationFrame = (callback) => frames.push(callback);

const all = (selector, root = document) => [...root.querySelectorAll(selector)];
const shown = (selector) => all(selector).filter((element) => element.checkVisibility());

function seek(ms) {
  const slider = document.querySelector(".replay input[type=range]");
  slider.value = ms;
  slider.dispatchEvent(new Event("input", { bubbles: true }));
  const due = frames;
  frames = [];
  for (const callback of due) callback(performance.now());
  return Number(slider.value);
}

/** Returns the function that converts a coordinate to a value, from two labelled ticks. */
function makeScale([firstAt, first], [lastAt, last]) {
  return (at) => first + ((at - firstAt) * (last - first)) / (lastAt - firstAt);
}

function getTimeScale(chart) {
  const ticks = all("text.tick[text-anchor=middle]", chart).map((tick) => [Number(tick.getAttribute("x")), Number(tick.textContent)]);
  return makeScale(ticks[0], ticks.at(-1));
}

window.reader = {
  /** Returns the static chart of throughput: the upper edge of the successes, the line of failures, and the marks. */
  readChart() {
    const chart = shown("svg.chart").find((svg) => /^(Operations|Requests) per second/.test(svg.firstChild.textContent));
    const grid = all("line.grid", chart).map((line) => [Number(line.getAttribute("y1")), Number(line.nextSibling.textContent)]);
    const [toTime, toRate] = [getTimeScale(chart), makeScale(grid[0], grid.at(-1))];
    const trace = (name) => {
      const points = [...(chart.querySelector(`path.${name}`)?.getAttribute("d") ?? "").matchAll(/([\d.]+),([\d.]+)/g)]
        .map(([, x, y]) => [toTime(x), toRate(y)]);
      const turn = points.findIndex(([at], index) => index && at < points[index - 1][0]);
      // An area returns along its lower edge, which begins below the last point of the upper one.
      return turn < 0 ? points : points.slice(0, turn - 1);
    };
    const marks = all(".mark-label", chart).map((label) => [toTime(label.previousSibling.getAttribute("x1")), label.textContent]);
    return { ok: trace("writes"), failed: trace("refused"), marks };
  },

  /** Returns the rate of successes that the timeline's tooltip shows, across its width. */
  readTimeline() {
    seek(0);
    const axis = document.querySelector(".replay .axis");
    const { left, right, top } = axis.getBoundingClientRect();
    const points = new Map();
    for (let x = left; x < right; x += 4) {
      axis.dispatchEvent(new PointerEvent("pointermove", { clientX: x, clientY: top }));
      const tip = axis.querySelector(".tip");
      const rate = all("div", tip).map((line) => /^([\d,.]+) ops\/s/.exec(line.textContent)).find(Boolean);
      if (!tip.hidden && rate) points.set(parseFloat(tip.firstChild.textContent), Number(rate[1].replaceAll(",", "")));
    }
    return [...points].filter(([at]) => at >= 0);
  },

  /** Returns the replay's picture at each of these times. `zeroMs` is when the load began. */
  readFrames(zeroMs, times) {
    return times.map((at) => ({
      at: (seek(zeroMs + 1000 * at) - zeroMs) / 1000,
      // A paused holder of a lock keeps its colour, and gets the fault's sign.
      down: all(".replay .member:is(.away, .holds.struck)").map((member) => member.getAttribute("aria-label").split(":")[0]),
      status: document.querySelector(".replay .status").textContent,
      nodes: Object.fromEntries(all(".replay .load-chart .row.node").map((row) => [
        row.firstChild.textContent,
        { served: parseFloat(row.lastChild.textContent) || 0, refused: parseFloat(row.querySelector("strong")?.textContent) || 0 },
      ])),
      sliderTop: document.querySelector(".replay input[type=range]").getBoundingClientRect().top + scrollY,
    }));
  },

  /** Returns the boxes of members that are down in the static lanes, as [member, start, end]. */
  readLanes() {
    const chart = document.querySelector(".still svg.chart");
    if (!chart) return null;
    const toTime = getTimeScale(chart);
    const names = all("text.tick[text-anchor=end]", chart);
    return all("rect.down", chart).map(({ x, y, width }) => [
      names.find((name) => name.getAttribute("y") > y.baseVal.value).textContent,
      toTime(x.baseVal.value), toTime(x.baseVal.value + width.baseVal.value),
    ]);
  },

  /** Returns each lock's waits as [start, end]. */
  readWaits() {
    const ticks = all("#picture .tick").map((tick) => [parseFloat(tick.style.left), parseFloat(tick.title)]);
    const toTime = makeScale(ticks[0], ticks.at(-1));
    return Object.fromEntries(all("#picture [data-lock]").map((lock) => [
      lock.dataset.lock,
      all(".outage", lock).map(({ style }) => [toTime(parseFloat(style.left)), toTime(parseFloat(style.left) + parseFloat(style.width))]),
    ]));
  },

  /** Returns the rows of the table with this heading. */
  readTable(title) {
    const heading = all("h2, h3, summary").find((element) => element.textContent.includes(title));
    return all("tr", heading.closest("section, details").querySelector("table")).map((row) => [...row.cells].map((cell) => cell.textContent));
  },

  /** Returns what is cut off, and the texts of the static charts that are too small or on top of each other. */
  findFlaws() {
    const flaws = document.documentElement.scrollWidth > innerWidth ? ["the page is wider than the window"] : [];
    for (const box of shown(".scroll, pre")) if (box.scrollWidth > box.clientWidth + 1) flaws.push(`"${box.textContent.trim().slice(0, 40)}" is cut off`);
    for (const chart of shown("svg.chart")) {
      const frame = chart.getBoundingClientRect();
      if (frame.right > innerWidth) flaws.push(`${chart.firstChild.textContent} is cut off`);
      const texts = all("text", chart).map((text) => [text.textContent, text.getBoundingClientRect()]);
      if ((12 * frame.width) / chart.viewBox.baseVal.width < 10) flaws.push(`${chart.firstChild.textContent} is too small`);
      texts.forEach(([text, a], index) => {
        if (a.left < frame.left - 1 || a.right > frame.right + 1 || a.bottom > frame.bottom + 2) flaws.push(`"${text}" is cut off`);
        for (const [other, b] of texts.slice(index + 1)) {
          const meet = Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 4;
          if (meet) flaws.push(`"${text}" overlaps "${other}"`);
        }
      });
    }
    return flaws;
  },
};
