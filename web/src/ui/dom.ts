/** Builds DOM elements without parsing markup, so that data from the lab can never become a script or a style. */

type Child = Node | string | null | undefined | false;
type Attributes = Record<string, string | number | boolean | null | undefined | ((event: never) => void)>;

function populate(element: Element, attributes: Attributes, children: Child[]): void {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name, value as EventListener);
    else setAttribute(element, name, value);
  }
  element.append(...children.filter((child): child is Node | string => !!child));
}

/** Creates an HTML element. A function among `attributes` becomes an event listener, and falsy children are skipped. */
export function el<T extends keyof HTMLElementTagNameMap>(
  tag: T, attributes: Attributes = {}, ...children: Child[]
): HTMLElementTagNameMap[T] {
  const element = document.createElement(tag);
  populate(element, attributes, children);
  return element;
}

/** Creates an SVG element. The arguments are those of `el`. */
export function svg<T extends keyof SVGElementTagNameMap>(
  tag: T, attributes: Attributes = {}, ...children: Child[]
): SVGElementTagNameMap[T] {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  populate(element, attributes, children);
  return element;
}

/** Draws a sentence of the lab, in which backticks enclose code. */
export const drawSentence = (text: string): (Node | string)[] => text.split(/`([^`]+)`/).map((part, index) => (index % 2 ? el("code", {}, part) : part));

/** Sets an attribute, or removes it for null, undefined and false. It writes only changes, so screen readers announce nothing else. */
export function setAttribute(element: Element, name: string, value: string | number | boolean | null | undefined): void {
  if (value === null || value === undefined || value === false) {
    if (element.hasAttribute(name)) element.removeAttribute(name);
  } else {
    const text = value === true ? "" : String(value);
    if (element.getAttribute(name) !== text) element.setAttribute(name, text);
  }
}

/** Sets an element's text, unless it is unchanged. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

const renderedKeys = new WeakMap<Element, string>();

/** Replaces an element's children if `key` differs from the key of the previous call for that element. */
export function renderIfChanged(element: Element, key: string, children: () => Child[]): void {
  if (renderedKeys.get(element) === key) return;
  renderedKeys.set(element, key);
  element.replaceChildren(...children().filter((child): child is Node | string => !!child));
}

/** Returns one rem in pixels. All drawings scale with the font size. */
export const getRemPx = (): number => parseFloat(getComputedStyle(document.documentElement).fontSize) || 16;
