/** The page of a simulated run's space-time diagram. `faultlab/sim/diagram.py` puts it into one file with the run. */

import "./diagram.css";
import type { Side } from "../model/causality.ts";
import { el } from "../ui/dom.ts";
import { Layout } from "./layout.ts";
import { pickNearest, type Order, computeOrder, getSurroundingRange } from "./order.ts";
import { Painter } from "./painter.ts";
import { findMessageAt, findStepAt } from "./pointer.ts";
import { describeMessage, type Filter, isShown, formatMs, decodeRun, type Step, type EncodedRun } from "./run.ts";

const HINT = "Drag to move, wheel or + and - to zoom, hover for words. " +
  "Click an event or a message to see what happened before it, after it and concurrently.";
const SIDES: [side: Side, title: string, meaning: string][] = [
  ["before", "Happened before it", "Messages lead from these to it, so they may have caused it."],
  ["concurrent", "Concurrent with it", "Neither could know of the other, whichever came first."],
  ["after", "Happened after it", "Messages lead from it to these, so it may have caused them."],
];
const MAX_LISTED = 8;
const ZOOM_IN = 0.6;
const ZOOM_OUT = 1.6;
/** A pointer that moves fewer pixels than this clicks rather than drags. */
const CLICK_REACH = 4;

const run = decodeRun(JSON.parse(document.getElementById("run")?.textContent ?? "") as EncodedRun);
const violation = run.marks.findLast(([, , kind]) => kind === "violation");
const layout = new Layout(run);

const canvas = el("canvas", { tabindex: 0, "aria-label": "Space-time diagram: members as lanes, messages as arrows" });
const tip = el("div", { id: "tip" });
const frame = el("div", { id: "frame" }, canvas, tip);
const routineBox = el("input", { type: "checkbox", change: () => choose(order?.chosen) });
const lostBox = el("input", { type: "checkbox", checked: true, change: () => choose(order?.chosen) });
const chosenText = el("h2", { "aria-live": "polite" });
const clocks = el("p", { class: "soft" });
const sides = el("div", { id: "sides" });
const orderTools = el("div", { class: "tools" }, drawButton("Zoom to it", zoomToChosen), drawButton("Clear", () => choose(undefined)));
const orderPanel = el("div", { id: "order", hidden: true }, chosenText, clocks, orderTools, sides);

const painter = new Painter(canvas, run, layout);
let order: Order | undefined;
/** Where a drag began, and what was in view then. */
let drag: { x: number; from: number; to: number } | undefined;

function getFilter(): Filter {
  return { routine: routineBox.checked, lost: lostBox.checked };
}

function draw(): void {
  layout.width = frame.clientWidth;
  painter.draw(getFilter(), order);
}

/** Draws a button that changes the view. */
function drawButton(label: string, change: () => void): HTMLButtonElement {
  const click = (): void => {
    change();
    draw();
  };
  return el("button", { click }, label);
}

function showTheEnd(): void {
  layout.showUpTo(violation ? violation[1] : run.end);
}

function zoomToChosen(): void {
  if (order) layout.show(...getSurroundingRange(order));
}

function choose(step: Step | undefined): void {
  order = step && computeOrder(run, step);
  orderPanel.hidden = !order;
  if (order) explain(order);
  draw();
}

function explain({ chosen, sides: steps }: Order): void {
  const vector = run.lanes.map((name, lane) => `${name} ${chosen.vector[lane]}`).join(", ");
  chosenText.textContent = chosen.text;
  clocks.textContent = `At ${formatMs(chosen.at)} ms. Lamport time ${chosen.lamport}. Vector clock: ${vector}.`;
  sides.replaceChildren();
  for (const [side, title, meaning] of SIDES) {
    const visible = steps[side].filter((step) => isShown(step.message, getFilter()));
    sides.append(el("section", { class: side, style: `--side: var(--${side})` },
      el("h3", {}, `${title}: ${visible.length}`),
      el("p", { class: "soft" }, meaning, visible.length > MAX_LISTED && ` The nearest ${MAX_LISTED}:`),
      ...pickNearest(chosen, visible, MAX_LISTED).map(drawStepButton)));
  }
  if (sides.getBoundingClientRect().top > innerHeight - 80) frame.scrollIntoView({ behavior: "smooth" });
}

function drawStepButton(step: Step): HTMLButtonElement {
  const button = drawButton(step.text, () => {
    choose(step);
    if (!layout.isInView(step.at)) zoomToChosen();
  });
  button.prepend(el("span", { class: "soft" }, `${formatMs(step.at)} ms `));
  return button;
}

function showTip(x: number, y: number): void {
  const message = findMessageAt(run, layout, getFilter(), x, y);
  const text = painter.findTooltip(x, y) ?? (message ? describeMessage(run, message) : "");
  tip.textContent = text;
  tip.style.display = text ? "block" : "none";
  tip.style.left = `${Math.min(x + 14, layout.width - 380)}px`;
  tip.style.top = `${y + 14}px`;
}

function drawLegend(): HTMLElement {
  const colours = { down: "down", paused: "paused", message: "message", "under way at the end": "way", lost: "lost", fault: "fault", operation: "read" };
  const items = [...Object.entries(run.states), ...Object.entries(colours)].map(([label, colour]) => {
    const sample = el("i", colour === "way" ? { class: "way" } : { style: `background: var(--${colour})` });
    return el("span", {}, sample, label);
  });
  return el("span", { class: "legend" }, ...items);
}

canvas.onwheel = (event) => {
  event.preventDefault();
  layout.zoom(event.deltaY > 0 ? 1.25 : 0.8, event.offsetX);
  draw();
};
canvas.onkeydown = ({ key }) => {
  if (key === "ArrowRight") layout.move(0.2);
  else if (key === "ArrowLeft") layout.move(-0.2);
  else if (key === "+") layout.zoom(ZOOM_IN);
  else if (key === "-") layout.zoom(ZOOM_OUT);
  else if (key === "Escape") choose(undefined);
  draw();
};
canvas.onpointerdown = ({ offsetX, pointerId }) => {
  drag = { x: offsetX, from: layout.from, to: layout.to };
  canvas.setPointerCapture(pointerId);
};
canvas.onpointermove = ({ offsetX, offsetY }) => {
  if (drag) {
    const moved = ((drag.x - offsetX) / layout.room) * (drag.to - drag.from);
    layout.show(drag.from + moved, drag.to + moved);
    draw();
  }
  showTip(offsetX, offsetY);
};
canvas.onpointerup = ({ offsetX, offsetY }) => {
  if (drag && Math.abs(drag.x - offsetX) < CLICK_REACH) choose(findStepAt(run, layout, getFilter(), offsetX, offsetY));
  drag = undefined;
};
canvas.onpointerleave = () => {
  tip.style.display = "none";
};
window.onresize = draw;
matchMedia("(prefers-color-scheme: dark)").onchange = draw;

const { title, verdict, facts } = run.headline;
document.title = title;
document.body.append(el("main", {},
  el("h1", {}, title),
  el("p", { class: verdict === "ok" ? "verdict" : "verdict bad" }, verdict),
  el("dl", {}, ...Object.entries(facts).flatMap(([name, value]) => [el("dt", {}, name), el("dd", {}, value)])),
  el("div", { class: "tools" },
    drawButton("Whole run", () => layout.showAll()),
    drawButton("The end", showTheEnd),
    drawButton("Zoom in", () => layout.zoom(ZOOM_IN)),
    drawButton("Zoom out", () => layout.zoom(ZOOM_OUT)),
    el("label", {}, routineBox, " routine messages"),
    el("label", {}, lostBox, " lost messages"),
    drawLegend()),
  frame,
  el("p", { class: "soft" }, HINT, run.leftOut > 0 && ` The first ${run.leftOut} messages are left out.`),
  orderPanel));
if (run.focus) layout.show(...run.focus);
else if (violation) showTheEnd();
else layout.showAll();
draw();
