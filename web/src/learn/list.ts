/** The course's first page: the first path, the chapters and the exercises, with what is done. */

import { drawLabCommand } from "../ui/command.ts";
import { el } from "../ui/dom.ts";
import { drawWaysIn } from "../views/ways-in.ts";
import type { Contents, Entry, Matches } from "./documents.ts";
import { LAB_SANDBOX_PAGE, makeExerciseLink, makeLessonLink, SANDBOX_LINK } from "./link.ts";
import { progress } from "./progress.ts";
import type { Exercises, Source } from "./source.ts";
import { drawInline, drawProblem } from "./widgets.ts";

const MAX_TOPIC_LENGTH = 100;

export const listLessons = ({ chapters }: Contents): Entry[] => chapters.flatMap(({ lessons }) => lessons);

export const listFirstPath = (contents: Contents): Entry[] => contents.firstPath.flatMap((name) => listLessons(contents).filter((lesson) => lesson.name === name));

/** Returns the next lesson of the first path or, outside it, of the guide. After the last lesson, returns the first unfinished one. */
export function findNextLesson(contents: Contents, name: string): Entry | undefined {
  const onPath = contents.firstPath.includes(name);
  const order = onPath ? listFirstPath(contents) : listLessons(contents);
  const next = order[order.findIndex((lesson) => lesson.name === name) + 1];
  return next ?? listLessons(contents).find((lesson) => lesson.name !== name && !isDone(lesson));
}

const isDone = ({ name }: Entry): boolean => progress.isDone("lesson", name);

function drawItem(href: string, title: string, done: boolean, note = ""): HTMLElement {
  return el("li", { class: done && "done" }, el("a", { href }, el("span", {}, title), el("small", {}, done ? "done" : note)));
}

/** Returns the link to a lesson, with the settings that the student has begun it with. */
const findLessonLink = ({ name }: Entry): string => progress.getPlace(name)?.link ?? makeLessonLink(name);

function drawLessonItem(lesson: Entry): HTMLElement {
  const place = progress.getPlace(lesson.name);
  const item = drawItem(findLessonLink(lesson), lesson.title, isDone(lesson), place ? `at step ${place.step}` : `${lesson.minutes} min`);
  item.classList.toggle("begun", !!place && !isDone(lesson));
  return item;
}

const drawExerciseItem = ({ name, title }: Exercises["list"][number]): HTMLElement => drawItem(makeExerciseLink(name), title, progress.isDone("exercise", name));

/** Draws the filter. While it has a topic, its matches take the place of the list. */
function drawFilter(source: Source, contents: Contents): HTMLElement {
  const input = el("input", { type: "search", maxlength: MAX_TOPIC_LENGTH, placeholder: "Redlock, fencing token, 2PC …", input: () => void update() });
  const status = el("p", { role: "status" });
  const results = el("div");
  const draw = (topic: string, matches: Matches): void => {
    const lessons = matches.lessons.flatMap(({ name }) => listLessons(contents).filter((lesson) => lesson.name === name));
    const exercises = source.loadExercises ? matches.exercises : [];
    status.textContent = `${lessons.length || "No"} lesson${lessons.length > 1 ? "s" : ""} on “${topic}”`;
    results.replaceChildren(el("ul", { class: "entries" }, ...lessons.map(drawLessonItem)));
    if (exercises.length) results.append(el("h2", {}, "Exercises"), el("ul", { class: "entries" }, ...exercises.map(drawExerciseItem)));
  };
  let isSearching = false;
  const update = async (): Promise<void> => {
    const topic = input.value.trim();
    card.hidden = !topic;
    // One search at a time, so that a fast typist does not fill the server's queue.
    if (!topic || isSearching) return;
    isSearching = true;
    status.textContent = "Searching …";
    try {
      draw(topic, await source.search(topic));
    } catch (error) {
      status.textContent = "";
      results.replaceChildren(drawProblem((error as Error).message));
    }
    isSearching = false;
    if (input.value.trim() !== topic) await update();
  };
  const card = el("div", { class: "card matches", hidden: true }, status, results);
  return el("div", { class: "filter", role: "search" }, el("label", {}, "Find a topic", input), card);
}

function drawReset(redraw: () => void): HTMLElement {
  const click = async (): Promise<void> => {
    if (!confirm("Forget which lessons, exercises and challenges you have done, and the code that you wrote?")) return;
    await progress.reset();
    redraw();
  };
  const isShared = progress.isConnected() && !progress.getProblem();
  return el("p", { class: "hint reset" }, ...drawInline(isShared ? "Your progress is stored on your machine, and `faultlab learn` shows it too. " : "Your progress stays in this browser. "),
    !progress.isEmpty() && el("button", { type: "button", click }, "Reset progress"));
}

export function drawList(source: Source, contents: Contents, exercises: Exercises | undefined, redraw: () => void): HTMLElement[] {
  const path = listFirstPath(contents);
  const next = path.find((lesson) => !isDone(lesson));
  const drawDoneCount = (lessons: Entry[]): HTMLElement => el("small", {}, ` ${lessons.filter(isDone).length} of ${lessons.length} done`);
  return [
    el("p", { class: "lead" }, `Predict what a fault will do, watch it happen, and learn why. ${source.about}`),
    ...progress.getProblem() ? [el("p", { class: "hint unsaved" }, "For now, only this browser keeps your progress. ", ...drawInline(progress.getProblem()))] : [],
    drawFilter(source, contents),
    el("section", { class: "card path" },
      el("header", {}, el("h2", {}, "The first path: about an hour", drawDoneCount(path)),
        next && el("a", { class: "primary", href: findLessonLink(next) }, `${path.some(isDone) || progress.getPlace(next.name) ? "Continue" : "Start"}: ${next.title}`)),
      el("ol", { class: "entries" }, ...path.map(drawLessonItem))),
    el("section", { class: "card to-sandbox" },
      el("header", {}, el("h2", {}, "The sandbox: cause the faults yourself"),
        el("a", { class: "primary", href: (source.openSandbox ? "" : LAB_SANDBOX_PAGE) + SANDBOX_LINK }, "Open the sandbox")),
      el("p", {}, "Crash members, cut links and drop messages in the lab's own Raft, quorum store and Paxos. Switch a rule off, and try to lose a write.")),
    el("section", {}, el("h2", {}, "All lessons: start anywhere", drawDoneCount(listLessons(contents))),
      el("div", { class: "chapters" }, ...contents.chapters.filter(({ lessons }) => lessons.length).map(({ title, lessons }) =>
        el("div", { class: "card" }, el("h3", {}, title), el("ul", { class: "entries" }, ...lessons.map(drawLessonItem)))))),
    el("section", { class: "card exercises" }, el("h2", {}, "Exercises"),
      el("p", {}, "Write the few missing lines of a real protocol in Python. The simulator then looks for a run in which they break an invariant."),
      ...exercises
        ? [el("ul", { class: "entries" }, ...exercises.list.map(drawExerciseItem))]
        : [el("p", {}, "The lab does not run your code. This command opens them on your own machine:"), drawLabCommand("faultlab learn --web")]),
    el("section", { class: "card" }, el("h2", {}, "Build your own"),
      el("p", {}, "Write a node in any language, and take it ", el("a", { href: `${source.manual}your-own-node.html` }, "from echo to a replicated log"), "."),
      drawLabCommand("faultlab test --init python")),
    el("section", {}, el("h2", {}, "Three ways into the lab"),
      drawWaysIn({ see: source.failover, learn: makeLessonLink((next ?? listLessons(contents)[0])?.name ?? ""), test: `${source.manual}your-own-service.html` })),
    drawReset(redraw),
  ];
}
