// @module-tag long
// @module-tag jq
import { spawnSync } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { fuzzSeed } from '../../support/faults/mutation.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { sample } from '../../support/sample.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { sampleRestarts, writeRestarts } from '../../support/verdicts/generated-restarts.js';
import {
  listRoleOptions,
  sampleScripts,
  writeScript,
} from '../../support/verdicts/generated-scripts.js';

const COUNT = 12 * Number(process.env['FUZZ_SCALE'] ?? 1);

interface Comparison {
  readonly judge: 'run' | 'check' | 'drill' | 'permissions';
  readonly options: readonly string[];
  readonly command: readonly string[];
  /** the script's own exit code */
  readonly exitCode: number;
  readonly variables?: NodeJS.ProcessEnv;
}

/** Runs a script alone and wrapped, and expects the same output and exit code from it. */
async function compare(script: object, comparison: Comparison) {
  const { judge, options, command, exitCode, variables } = comparison;
  const folder = temporaryDirectory();
  symlinkSync(packageFile('dist/cli/keyspan.cjs'), join(folder, 'keyspan'));
  using directory = new RunDirectory(judge);
  const createEnvironment = (transcript: string): NodeJS.ProcessEnv => ({
    ...directory.environment,
    // with SOFTHSM2_CONF, a check expects PKCS #11 calls
    SOFTHSM2_CONF: undefined,
    ...variables,
    PATH: `${folder}:${process.env['PATH']}`,
    KEYSPAN_HOME: join(folder, 'home'),
    TRANSCRIPT: join(folder, transcript),
  });
  const [program = '', ...words] = command;
  const alone = spawnSync(program, words, { env: createEnvironment('alone') });
  expect(alone.status, `${JSON.stringify(script)}\n${alone.stderr.toString()}`).toBe(exitCode);

  const only = judge === 'drill' ? ['--only', 'kms-internal-error'] : [];
  const wrapped = ['--hsms', '1', ...only, ...options, '--', ...command];
  const { code, stdout, stderr } = await directory.run(wrapped, createEnvironment('wrapped'));
  const context = `${JSON.stringify(script)}\n${stdout}\n${stderr}`;
  const read = (transcript: string): string => readFileSync(join(folder, transcript), 'utf8');
  expect(read('wrapped'), context).toBe(read('alone'));
  return { code, context };
}

const JUDGES = ['check', 'run', 'permissions'] as const;
const RESTARTS = (await sampleRestarts(COUNT, fuzzSeed())).map((script, at) => ({
  ...script,
  judge: JUDGES[at % JUDGES.length],
}));

test.each(sample(RESTARTS, 2))(
  'script %# with repeated up has the same keys and settings under $judge',
  async (script) => {
    const { judge, exitCode } = script;
    const folder = temporaryDirectory();
    const command = writeRestarts(script, folder);
    const options = judge === 'run' ? listRoleOptions(folder) : [];
    const { code, context } = await compare(script, { judge, options, command, exitCode });
    expect(code === 0, context).toBe(exitCode === 0);
  },
  300_000,
);

test.each(sample(await sampleScripts(COUNT, fuzzSeed()), 4))(
  'script %# passes its $judge only without a violation',
  async (script) => {
    const folder = temporaryDirectory();
    const { command, keys } = writeScript(script, folder);
    const file = join(folder, 'report.json');
    const { code, context } = await compare(script, {
      judge: script.judge,
      options: ['--report', file, ...(script.hasRole ? listRoleOptions(folder) : [])],
      command,
      exitCode: 0,
      variables: script.door === 'softhsm' ? prepareToken(folder) : {},
    });
    expect(code, context).toBe(script.hasViolation || script.hasOtherUser ? 1 : 0);
    const report = JSON.parse(readFileSync(file, 'utf8'));
    expect(
      report.gaps.some(({ kind }) => kind === 'lost-run'),
      context,
    ).toBe(script.hasOtherUser);
    const seen = report.normal?.calls ?? report.actions;
    expect(seen['kms:CreateAlias'], context).toBe(keys);
    // it must fail for the violation, and not for something else
    const reasons = report.rows?.filter(({ result }) => result === 'failed') ?? report.findings;
    const hasStopped = script.hasOtherUser && script.judge === 'drill';
    expect(reasons.length > 0, context).toBe(script.hasViolation && !hasStopped);
  },
  300_000,
);
