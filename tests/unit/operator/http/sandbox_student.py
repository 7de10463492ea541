"""Uses the sandbox in a real browser, with the mouse and with the keyboard."""

import json

from tests.unit.operator.http.student import TIMEOUT_S, Student

POSITION = "Number(document.querySelector('.sandbox').dataset.position)"


class SandboxStudent(Student):
    async def opens(self, address: str) -> None:
        """Follows a link, and waits until its sandbox has started or refused it."""
        await self._browser.run("document.querySelector('.sandbox')?.remove()")
        await self._browser.send("Page.navigate", url=address)
        await self.waits_for("!!document.querySelector('.who, .problem:not([hidden])')")

    async def follows(self, selector: str) -> None:
        """Clicks a link to another sandbox."""
        await self._browser.run("document.querySelector('.sandbox').classList.add('left')")
        await self.clicks(selector)
        await self.waits_for("!!document.querySelector('.sandbox:not(.left) .who')")

    async def clicks(self, selector: str) -> None:
        """Clicks the middle of an element, and so whatever covers it."""
        exists = await self._browser.run(f"!!document.querySelector({json.dumps(selector)})")
        assert exists, f"there is no {selector} at {await self._browser.run('location.hash')}"
        x, y = await self._browser.run(f"""(async () => {{
            await new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)));
            const element = document.querySelector({json.dumps(selector)});
            await Promise.allSettled(element.getAnimations().map((animation) => animation.finished));
            element.scrollIntoView({{ block: 'nearest', behavior: 'instant' }});
            const {{ x, y, width, height }} = element.getBoundingClientRect();
            return [x + width / 2, y + height / 2];
        }})()""")
        for kind in ("mousePressed", "mouseReleased"):
            await self._browser.send(
                "Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1
            )

    async def moves_by_clicking(self, selector: str) -> None:
        before = await self._browser.run(POSITION)
        await self.clicks(selector)
        await self._browser.until(f"{POSITION} !== {before}", TIMEOUT_S)

    async def types(self, key: str, *, moves: bool = True) -> None:
        before = await self._browser.run(POSITION)
        for kind in ("keyDown", "keyUp"):
            await self._browser.send("Input.dispatchKeyEvent", type=kind, key=key)
        if moves:
            await self._browser.until(f"{POSITION} !== {before}", TIMEOUT_S)

    async def does(self, action: str) -> None:
        """Makes the clicks for one action of a sandbox link.

        A wait lasts at least as long as the action says.
        """
        verb, *words = action.split()
        if verb == "step":
            await self.moves_by_clicking(".step")
        elif verb == "wait":
            end = await self._browser.run(POSITION) + int(words[0]) // 10
            await self.clicks(".play")
            await self.waits_for(f"{POSITION} >= {end}")
            await self.clicks(".play")
        else:
            await self.clicks(f"[data-member='{words[0]}']")
            await self.moves_by_clicking(f"[data-action='{action}']")
