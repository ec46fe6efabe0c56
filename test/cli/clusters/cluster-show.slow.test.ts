// @module-tag python
// @module-tag aws-cli
// @module-tag long
import { expect, test } from 'vitest';
import { judgeCertificate } from '../../../src/cli/clusters/certificate-findings.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { inShell } from '../../support/daemon/shell.js';
import { MANY_STEPS } from '../../support/step.js';

const { home, run, text, json, failure } = useCommands({ cluster: false });

async function paste(commands: readonly string[]): Promise<void> {
  const script = `set -e\n${commands.join('\n')}\necho done`;
  const { stdout, stderr } = await inShell(script, { env: { KEYSPAN_HOME: home }, cwd: home });
  expect(stdout, stderr).toMatch(/done\n$/);
}

test('cluster show and doctor point out a lax CA, and a near expiry', MANY_STEPS, async () => {
  expect(await failure('cluster show')).toContain('no default cluster');
  const { id, commands } = await json('cluster create --hsms 1');
  expect(await text('cluster show')).toContain('no certificate until it is initialized');
  const steps: string[] = await eventually(async () => {
    const { nextStep } = await json('cluster show');
    return nextStep.step === 'initialize' ? nextStep.commands : undefined;
  }, 'the cluster has a CSR');
  await paste(steps.map((one) => one.replace(/-addext keyUsage\S+/, '').replace('3652', '20')));

  const { certificates, warnings } = await json('cluster show');
  expect(certificates).toMatchObject([
    { role: 'cluster', validity: 'expiring', strictProblems: [] },
    { role: 'ca', validity: 'expiring', strictProblems: ['it has no Key Usage'] },
  ]);
  expect(warnings).toEqual([
    expect.stringMatching(/^the certificate of .* expires at /),
    `the CA of ${id} (CN=operator) expires at ${certificates[1].notAfter}`,
    expect.stringMatching(/Python 3\.13, refuse the CA .*: it has no Key Usage$/),
  ]);
  const [shown, diagnosed] = [await text('cluster show'), (await run('doctor')).stdout];
  for (const warning of warnings) {
    expect(shown).toContain(`Warning: ${warning}.`);
    expect(diagnosed).toContain(`warning ${warning}\n`);
  }
  const expired = { ...certificates[0], validity: 'expired' };
  expect(judgeCertificate(id, expired)).toMatchObject([{ isFine: false }]);

  // the printed command works with whichever AWS CLI is installed
  expect(commands[0]).toContain(' --mode FIPS ');
  await paste([commands[0].replace('FIPS', 'NON_FIPS')]);
  expect((await json('cluster list')).filter(({ fips }: { fips?: true }) => !fips)).toHaveLength(1);
});
