// The lines that scripts may rely on (docs/upgrading.md, "What scripts may rely on").
import { readFileSync } from 'node:fs';
import { packageFile } from '../../../src/core/package-file.js';

interface StableLine {
  readonly pattern: RegExp;
  /** the commands that print the line */
  readonly commands: readonly string[];
}

const ROW = /^\| `([^`]+)` \| (`[^|]+`) \|/gm;

function toPattern(line: string): RegExp {
  const source = line
    .replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&')
    .replaceAll('…', '.*')
    .replaceAll(/\bID\b/g, '[\\w-]+')
    .replaceAll(/\bN\b/g, '\\d+');
  return new RegExp(`^${source}$`, 'm');
}

export function readStableLines(): StableLine[] {
  const sections = readFileSync(packageFile('docs/upgrading.md'), 'utf8').split(/^## /m);
  const section = sections.find((text) => text.startsWith('What scripts may rely on\n'));
  if (section === undefined) throw new Error('docs/upgrading.md lacks the table of lines');
  return [...section.matchAll(ROW)].map(([, line = '', commands = '']) => ({
    pattern: toPattern(line),
    commands: commands.replaceAll('`', '').split(', '),
  }));
}
