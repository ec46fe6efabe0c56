import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { anchorsIn } from '../tidy.js';

/** A `sh` block of a page, and the `text` block directly below it that shows its output. */
export interface Step {
  readonly commands: string;
  readonly output: string | undefined;
}

const STEP = /^```sh\n([^]*?)^```\n(?:\n```text\n([^]*?)^```\n)?/gm;
const END_OF_STEP = '<end of step>\n';
/** An example breaks one of AWS's rules only if its page shows that. */
const FINDING = 'AWS would refuse';

/** Reads a page, or for `PAGE#ANCHOR` only that `##` section with its subsections. */
function readPage(link: string): string {
  const [page = '', anchor] = link.split('#');
  const text = readFileSync(packageFile(page), 'utf8');
  if (anchor === undefined) return text;
  const found = text.split(/^(?=## )/m).find((section) => anchorsIn(section)[0] === anchor);
  if (found === undefined) throw new Error(`${page} has no section ${anchor}`);
  return found;
}

export function readSteps(page: string): Step[] {
  const found = readPage(page).matchAll(STEP);
  return [...found].map(([, commands = '', output]) => ({ commands, output }));
}

/** Ignores the differences that a reader cannot see: tabs, alignment and trailing spaces. */
export const normalize = (text: string): string => text.replace(/[ \t]+/g, ' ').replace(/ $/gm, '');

/** In the output on a page, `…` stands for part of a line, or by itself for any number of lines. */
export function outputPattern(output: string): RegExp {
  const source = normalize(output)
    .replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
    .replace(/^…\n/gm, '(?:.*\n)*')
    .replaceAll('…', '.*');
  return new RegExp(`^\n?${source}$`);
}

/**
 * Runs the `sh` blocks of the pages in one shell, and expects the output that the pages show.
 * @param pages their paths; `PAGE#ANCHOR` selects one section
 * @param run runs a bash script, and rejects if it fails
 */
export async function expectWalkthrough(
  pages: readonly string[],
  run: (script: string) => Promise<string>,
): Promise<void> {
  const steps = pages.flatMap(readSteps);
  expect(steps.some(({ output }) => output !== undefined)).toBe(true);
  const script = steps.map(({ commands }) => `${commands}printf '${END_OF_STEP}'\n`).join('');
  const printed = (await run(`exec 2>&1\n${script}`)).split(END_OF_STEP);
  expect(printed).toHaveLength(steps.length + 1);
  for (const [index, { commands, output }] of steps.entries()) {
    if (!output?.includes(FINDING)) expect.soft(printed[index], commands).not.toContain(FINDING);
    if (output === undefined) continue;
    expect.soft(normalize(printed[index] ?? ''), commands).toMatch(outputPattern(output));
  }
}
