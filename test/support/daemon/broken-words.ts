import type { Locator } from 'playwright-core';

/** Lists the words of an element that begin on one line and end on another, at a window's width. */
export async function listBrokenWords(element: Locator, width: number): Promise<string[]> {
  const page = element.page();
  const before = page.viewportSize();
  await page.setViewportSize({ width, height: 800 });
  const broken: string[] = await element.evaluate((root) => {
    const words = [];
    const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
    for (let node = walker.nextNode(); node; node = walker.nextNode()) {
      for (const { 0: word, index } of node.textContent.matchAll(/\w+/g)) {
        const range = document.createRange();
        range.setStart(node, index);
        range.setEnd(node, index + word.length);
        const lines = new Set([...range.getClientRects()].map(({ top }) => top));
        if (lines.size > 1) words.push(word);
      }
    }
    return words;
  });
  if (before) await page.setViewportSize(before);
  return broken;
}
