// Finds the changes of text that a script may notice, which the reason `wording` cannot excuse.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const OUTPUT_BLOCK = /^```text\n([^]*?)^```$/gm;

/** A line's first word if that ends with a colon, and otherwise its first two words. */
const START = /^[A-Za-z"][^\s…]*?(?::(?=\s|$)| +[^\s\d…]+|$)/;

/** The starts of the lines that a manual shows as output. */
export function listManualStarts(root) {
  const pages = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => join('docs', name));
  const lines = ['README.md', ...pages]
    .flatMap((page) => [...readFileSync(join(root, page), 'utf8').matchAll(OUTPUT_BLOCK)])
    .flatMap(([, block]) => block.split('\n'));
  return [...new Set(lines.flatMap((line) => START.exec(squeeze(line))?.[0] ?? []))];
}

const squeeze = (text) => text.trim().replaceAll(/[ \t]+/g, ' ');

/** vitest prints an expected text in quotes or as a regular expression, also inside an object. */
function listExpectedLines(expected) {
  return expected
    .replaceAll(/\(\?:\.\*(?:\\n|\n)\)\*/g, '')
    .split(/\\n\??|\n|(?:^|String(?:Containing|Matching) )["/]\^?/)
    .map((line) => line.replaceAll(/\\(.)/g, '$1').replace(/\$?["/]m?,?$/, ''));
}

/**
 * @param promised the `stableLines` of today's manual, and the `manualStarts` of the release's
 * @returns a promised line, or the start of one, that the test expected and did not get
 */
export function findLostLine({ expected, actual }, { stableLines, manualStarts }) {
  const lines = listExpectedLines(expected);
  const stable = stableLines.find(
    ({ pattern }) => lines.some((line) => pattern.test(line)) && !pattern.test(actual),
  );
  // vitest escapes the quotes and backslashes of the actual text too
  const squeezed = squeeze(actual.replaceAll(/\\(["\\])/g, '$1'));
  const isLost = (start) =>
    lines.some((line) => squeeze(line).startsWith(start)) && !squeezed.includes(start);
  return stable?.line ?? manualStarts.find(isLost);
}
