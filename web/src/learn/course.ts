/** The course's page: it shows what the link names. */

import "./learn.css";
import { el } from "../ui/dom.ts";
import { LessonView } from "./lesson.ts";
import { LAB_SANDBOX_PAGE, makeExerciseLink, parseRoute } from "./link.ts";
import type { Route } from "./link.ts";
import { drawList, findNextLesson, listLessons } from "./list.ts";
import { progress } from "./progress.ts";
import type { Source } from "./source.ts";
import { drawProblem } from "./widgets.ts";

interface Page {
  title: string;
  /** The text above the title. */
  about?: string;
  body: HTMLElement[];
}

export class Course {
  readonly root = el("main", { class: "learn" });
  #navigation = new AbortController();

  constructor(private readonly source: Source) {
    addEventListener("hashchange", () => void this.show());
  }

  async show(): Promise<void> {
    this.#navigation.abort();
    const { signal } = (this.#navigation = new AbortController());
    await progress.sync();
    if (signal.aborted) return;
    let page: Page;
    try {
      page = await this.#loadPage(parseRoute(location.hash), signal);
    } catch (error) {
      page = { title: "This link cannot be opened", body: [drawProblem((error as Error).message)] };
    }
    if (signal.aborted) return;
    const isFirstPage = !this.root.childElementCount;
    const heading = el("h1", { tabindex: -1 }, page.title);
    const back = location.hash.length > 1 && el("p", { class: "crumbs" }, el("a", { href: "#" }, "← All lessons"), page.about && el("span", {}, page.about));
    this.root.replaceChildren(el("div", {}, back, heading), ...page.body);
    document.title = `${page.title} - Faultlab`;
    scrollTo({ top: 0, behavior: "instant" });
    if (!isFirstPage) heading.focus({ preventScroll: true });
  }

  async #loadPage(route: Route, signal: AbortSignal): Promise<Page> {
    const { source } = this;
    if (route.kind === "exercise") return this.#loadExercise(route.name);
    if (route.kind === "sandbox") {
      if (source.openSandbox) return source.openSandbox(route.system, route.challenge, signal);
      location.replace(LAB_SANDBOX_PAGE + location.hash);
      return { title: "The sandbox", body: [] };
    }
    const contents = await source.loadContents();
    if (route.kind === "list") {
      return { title: "Learn distributed systems by breaking them", body: drawList(source, contents, await source.loadExercises?.(), () => void this.show()) };
    }
    if (!listLessons(contents).some(({ name }) => name === route.name)) throw new Error(`There is no lesson “${route.name}”.`);
    const opening = await source.loadOpening(route.name, route.settings);
    if (opening.source === "recorded" && route.seed !== undefined) throw new Error("This lesson runs real servers, so it takes no seed.");
    const onPath = contents.firstPath.indexOf(opening.name) + 1;
    return {
      title: opening.title,
      about: [onPath && `First path, ${onPath} of ${contents.firstPath.length}`, opening.chapter, `${opening.minutes} minutes`].filter(Boolean).join(" · "),
      body: [new LessonView(source, opening, route.seed ?? opening.seed, findNextLesson(contents, opening.name), contents.firstPath, signal).root],
    };
  }

  async #loadExercise(name: string): Promise<Page> {
    const exercises = await this.source.loadExercises?.();
    if (!exercises) throw new Error("Exercises run your code, so they run on your own machine. `faultlab learn --web` opens them.");
    const index = exercises.list.findIndex((exercise) => exercise.name === name);
    const [exercise, next] = [exercises.list[index], exercises.list[index + 1]];
    if (!exercise) throw new Error(`There is no exercise “${name}”.`);
    return {
      title: exercise.title,
      about: `Exercise ${index + 1} of ${exercises.list.length}`,
      body: [exercises.show(name), el("p", {}, next && el("a", { href: makeExerciseLink(next.name) }, `Next exercise: ${next.title}`))],
    };
  }
}
