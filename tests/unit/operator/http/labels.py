"""Measures in a browser whether the labels of the systems' diagrams can be read."""

FLAWS = """(() => {
  const flaws = [];
  const SLACK = 1;
  const meet = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > SLACK
    && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > SLACK;
  const outside = (a, b) => a.left < b.left - SLACK || a.right > b.right + SLACK
    || a.top < b.top - SLACK || a.bottom > b.bottom + SLACK;
  for (const card of document.querySelectorAll('.system')) {
    const labels = [];
    const flaw = (text) => flaws.push(`${card.querySelector('h2').textContent}: ${text}`);
    const walker = document.createTreeWalker(card, NodeFilter.SHOW_TEXT);
    while (walker.nextNode()) {
      const owner = walker.currentNode.parentElement;
      const text = walker.currentNode.textContent.trim();
      // What is only spoken is clipped away, but its letters still have boxes.
      if (!text || owner.closest('title, .spoken') || !owner.checkVisibility()) continue;
      const range = document.createRange();
      range.selectNodeContents(walker.currentNode);
      for (const {left, right, top, bottom, height} of range.getClientRects()) {
        // A line's box is higher than its letters.
        labels.push({text, owner, left, right, top: top + height / 6, bottom: bottom - height / 6});
      }
    }
    const shapes = [...card.querySelectorAll('.member .body, .crowned .crown, .badge circle, .clients rect')];
    labels.forEach((label, index) => {
      const {text, owner} = label;
      const frame = owner.closest('svg') ?? card;
      if (outside(label, frame.getBoundingClientRect())) flaw(`"${text}" is cut off`);
      if (owner.closest('svg') && parseFloat(getComputedStyle(owner).fontSize) < 9) {
        flaw(`"${text}" is too small`);
      }
      for (const other of labels.slice(index + 1)) {
        if (meet(label, other)) flaw(`"${text}" overlaps "${other.text}"`);
      }
      for (const shape of shapes) {
        const own = shape.closest('.member, .clients').contains(owner);
        if (!own && meet(label, shape.getBoundingClientRect())) flaw(`"${text}" lies on a member`);
      }
    });
  }
  if (document.documentElement.scrollWidth > innerWidth) flaws.push('the page is wider than the window');
  return flaws;
})()"""
"""A script whose value lists the labels that overlap, are cut off or are too small."""
