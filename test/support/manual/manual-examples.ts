import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../temporary-directory.js';
import { testedCommand } from '../daemon/tested-copy.js';

/** The fenced code blocks of one language in a page of the documentation. */
export function blocks(page: string, language: string): string[] {
  const text = readFileSync(packageFile(page), 'utf8');
  const fence = new RegExp(`^\`\`\`${language}\\n([\\s\\S]*?)^\`\`\`$`, 'gm');
  return [...text.matchAll(fence)].map(([, block = '']) => block);
}

const COMMANDS = ['keyspan', 'cloudhsm-cli'];

/** A PATH that has the tested `keyspan` and `cloudhsm-cli`, as the manual expects. */
export function withoutNpm(): { PATH: string } {
  const folder = temporaryDirectory();
  for (const name of COMMANDS) symlinkSync(testedCommand(name), join(folder, name));
  // outside a project, the real one would download whatever package has the name
  const refusal = '#!/bin/sh\necho "Examples say keyspan, without npx." >&2; exit 1\n';
  writeFileSync(join(folder, 'npx'), refusal, { mode: 0o755 });
  return { PATH: `${folder}${delimiter}${process.env['PATH']}` };
}

/** Links the commands of the package at `root` into a folder. */
export function linkCommands(root: string, folder: string): void {
  for (const name of COMMANDS) {
    symlinkSync(join(root, `dist/cli/${name}.cjs`), join(folder, name));
  }
}
