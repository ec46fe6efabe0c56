// What the kits' tests share: the packed kits, and a folder for them outside the checkout.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { outputIn } from '../support/programs/installed-project.js';
import { provideKits, type Kits } from '../support/programs/kits.js';
import { PACK_TIMEOUT_MS } from '../support/programs/release-files.js';
import { sample } from '../support/sample.js';
import { MANY_STEPS } from '../support/step.js';
import { PROTOCOL_SCENARIOS } from './protocol-scenarios.js';
import { IDLE_FAULTS, SCENARIOS, type Runner } from './scenarios.js';

export const PUPPETS = packageFile('test/kits/puppets');
const PAGE = readFileSync(packageFile('docs/guides/test-kits.md'), 'utf8');
export const readExample = (language: string): string =>
  new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'ms').exec(PAGE)?.[1] ?? '';

export function write(path: string, text: string, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode });
}

export const outputOfFailure = (...command: Parameters<typeof outputIn>): Promise<string> =>
  outputIn(...command).catch(String);

/** All kits share the engine of `keyspan/testing`, which runs each of its scenarios. */
const sampleScenarios = () => [
  ...sample(Object.entries(SCENARIOS), 1),
  ...sample(Object.entries(PROTOCOL_SCENARIOS), 1),
  IDLE_FAULTS,
];

/** Call this at the top of a test file, whose tests then find the archive unpacked. */
export function useUnpackedKits() {
  const top = mkdtempSync(join(tmpdir(), 'keyspan-kits-'));
  const keyspan = join(top, 'archive/bin/keyspan');
  let kits: Kits;
  beforeAll(async () => {
    kits = await provideKits();
    write(join(top, 'bin/node'), '#!/bin/sh\nexit 127\n', 0o755);
    mkdirSync(join(top, 'archive'));
    execFileSync('tar', ['-xzf', kits.archive, '-C', join(top, 'archive'), '--strip-components=1']);
  }, PACK_TIMEOUT_MS);
  afterAll(() => rmSync(top, { recursive: true, force: true }));

  function createProject(language: string): string {
    const folder = join(top, language);
    cpSync(join(PUPPETS, language), folder, { recursive: true });
    return folder;
  }

  function runScenarios(runner: Runner, scenarios = sampleScenarios()): void {
    for (const [title, scenario] of scenarios)
      test(title, MANY_STEPS, () => scenario(runner, keyspan));
  }

  /** has a `node` that fails */
  const PATH = [join(top, 'bin'), process.env['PATH']].join(delimiter);
  return { top, keyspan, PATH, kits: (): Kits => kits, createProject, runScenarios };
}
