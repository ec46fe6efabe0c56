import { readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../temporary-directory.js';

/** The fenced code blocks of one language in a page of the documentation. */
export function blocks(page: string, language: string): string[] {
  const text = readFileSync(packageFile(page), 'utf8');
  const fence = new RegExp(`^\`\`\`${language}\\n([\\s\\S]*?)^\`\`\`$`, 'gm');
  return [...text.matchAll(fence)].map(([, block = '']) => block);
}

/**
 * A PATH that bypasses npm, which takes longer to find one of our programs than the program takes
 * to run.
 */
export function withoutNpm(): { PATH: string } {
  return pathWithFakeNpx('');
}

/** Like `withoutNpm`, but the first use of each program goes through the real npx. */
export function withNpmOnce(): { PATH: string } {
  return pathWithFakeNpx('mkdir "$0-$name" 2> /dev/null && PATH=${PATH#*:} exec npx "$@"');
}

function pathWithFakeNpx(before: string): { PATH: string } {
  const folder = temporaryDirectory();
  const script = [
    '#!/bin/sh',
    'name=$1',
    '[ "$1" != --no ] || name=$2',
    before,
    '[ "$name" = "$1" ] || shift',
    `shift; exec node "${packageFile('dist/cli')}/$name.cjs" "$@"`,
  ];
  writeFileSync(join(folder, 'npx'), `${script.join('\n')}\n`, { mode: 0o755 });
  return { PATH: `${folder}${delimiter}${process.env['PATH']}` };
}
