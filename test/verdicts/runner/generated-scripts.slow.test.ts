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
import { sampleScripts, writeScript } from '../../support/verdicts/generated-scripts.js';

const COUNT = 12 * Number(process.env['FUZZ_SCALE'] ?? 1);

test.each(sample(sampleScripts(COUNT, fuzzSeed()), 4))(
  'script %# passes its $judge only without a violation',
  async (script) => {
    const folder = temporaryDirectory();
    symlinkSync(packageFile('dist/cli/keyspan.cjs'), join(folder, 'keyspan'));
    // with SOFTHSM2_CONF, a check expects PKCS #11 calls
    const token = script.door === 'softhsm' ? prepareToken(folder) : { SOFTHSM2_CONF: undefined };
    const env = {
      ...token,
      PATH: `${folder}:${process.env['PATH']}`,
      KEYSPAN_HOME: join(folder, 'home'),
    };
    const { command, keys } = writeScript(script, join(folder, 'scripts'));
    using directory = new RunDirectory(script.judge);
    const [program = '', ...words] = command;
    const alone = spawnSync(program, words, { env: { ...directory.environment, ...env } });
    expect(alone.status, `${JSON.stringify(script)}\n${alone.stderr.toString()}`).toBe(0);

    const file = join(folder, 'report.json');
    const only = script.judge === 'drill' ? ['--only', 'kms-internal-error'] : [];
    const options = ['--hsms', '1', '--report', file, ...only];
    const { code, stdout, stderr } = await directory.run([...options, '--', ...command], env);
    const context = `${JSON.stringify(script)}\n${stdout}\n${stderr}`;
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
