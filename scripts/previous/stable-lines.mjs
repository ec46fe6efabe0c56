// The lines that scripts may rely on (docs/upgrading.md, "What scripts may rely on").
import { read } from '../testing/test-files.mjs';

const ROW = /^\| `([^`]+)` \| (`[^|]+`) \|/gm;

function toPattern(line) {
  const source = line
    .replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&')
    .replaceAll('…', '.*')
    .replaceAll(/\bID\b/g, '[\\w-]+')
    .replaceAll(/\bN\b/g, '\\d+');
  return new RegExp(`^${source}$`, 'm');
}

/** @returns each `line` as the manual shows it, its `pattern`, and the `commands` that print it */
export function readStableLines() {
  const sections = read('docs/upgrading.md').split(/^## /m);
  const section = sections.find((text) => text.startsWith('What scripts may rely on\n'));
  return [...section.matchAll(ROW)].map(([, line, commands]) => ({
    line,
    pattern: toPattern(line),
    commands: commands.replaceAll('`', '').split(', '),
  }));
}
