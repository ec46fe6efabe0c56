import { KMS } from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startKeyspan, type Keyspan, type TestFault } from '../../src/testing/testing.js';
import { runScript, seedRole } from '../support/aws/role-project.js';

let installation: Keyspan;
beforeAll(async () => {
  installation = await startKeyspan({ hsms: 1, seed: { keys: [{ aliases: ['app'] }] } });
});
afterAll(() => installation.stop());

const IN_CALL = { action: 'kms:Encrypt', delay: 1 };
const IN_HSM = { hsm: 'a', operation: 'encrypt', delay: 1 };

const STEPS = {
  encrypt: ({ aws }: Keyspan) =>
    new KMS(aws).encrypt({ KeyId: 'alias/app', Plaintext: Buffer.from('x') }),
  clear: (own: Keyspan) => own.clearFaults(),
  kill: (own: Keyspan) => own.hsm('a').kill(),
  stop: (own: Keyspan) => own.hsm('a').stop(),
  pause: (own: Keyspan) => own.hsm('a').pause(),
  start: (own: Keyspan) => own.hsm('a').start(),
};
type Step = TestFault | keyof typeof STEPS;

async function endAfter(steps: readonly Step[]): Promise<void> {
  const own = await installation.beginTest('own');
  for (const step of steps) await (typeof step === 'string' ? STEPS[step](own) : own.fault(step));
  await own.stop();
}

test.each<[string, Step[]]>([
  ['has fired', [IN_CALL, 'encrypt']],
  ['has fired less often than it may', [{ ...IN_CALL, times: 2 }, 'encrypt']],
  ['has fired in an HSM', [IN_HSM, 'encrypt']],
  ['has fired in an HSM that was then killed', [{ ...IN_HSM, times: 2 }, 'encrypt', 'kill']],
  ['has fired after a pause', [IN_HSM, 'pause', 'start', 'encrypt']],
  [
    'is optional',
    [{ ...IN_CALL, optional: true }, IN_HSM, 'encrypt', { ...IN_HSM, optional: true }],
  ],
  ['was cleared', [IN_CALL, IN_HSM, 'kill', 'clear']],
])('a test passes if its fault %s', async (_, steps) => {
  await expect(endAfter(steps)).resolves.toBeUndefined();
});

test.each<[string, Step[], string]>([
  ['saw no call', [IN_CALL], 'Keyspan saw no such call'],
  ['was not yet due', [{ ...IN_CALL, nth: 2 }, 'encrypt'], 'It was due only for call 2'],
  ['was behind another', [IN_CALL, IN_CALL, 'encrypt'], 'An earlier fault took its calls'],
  ['was behind another in an HSM', [IN_HSM, { ...IN_HSM, times: 2 }, 'encrypt'], 'An earlier'],
  ['came after the clearing', [IN_CALL, 'clear', IN_CALL], 'Keyspan saw no such call'],
  ['was in a killed HSM', [IN_HSM, 'kill', 'start', 'encrypt'], 'It saw no such call'],
  ['was in a stopped HSM', [IN_HSM, 'stop'], 'It saw no such call'],
  ['was in a paused HSM', [IN_HSM, 'pause'], 'It saw no such call'],
  ['was in an HSM that hung and died', [IN_HSM, 'pause', 'kill', 'start'], 'It saw no such call'],
])('a test fails, and is undone, if its fault %s', async (_, steps, reason) => {
  await expect(endAfter(steps)).rejects.toMatchObject({
    code: 'KeyspanFaultNotFired',
    message: expect.stringMatching(
      `^The fault for .* in own never fired. ${reason}.*\\n.*optional`,
    ),
  });
  expect(await installation.faults()).toEqual([]);
  expect((await installation.hsm('a').status()).state).toBe('ACTIVE');
});

/** Drills a test whose code leaves out its second request if it had to repeat the first. */
const drill = (action: string) =>
  runScript(
    'drill --only kms-throttles --call kms:ListKeys',
    seedRole(),
    `cd package && node --input-type=module -e "
import { KMS } from '@aws-sdk/client-kms';
import { connectKeyspan } from 'keyspan/testing';
const own = await (await connectKeyspan()).beginTest('own');
await own.fault({ action: '${action}', delay: 1 });
const kms = new KMS(own.aws);
const { \\$metadata } = await kms.listKeys();
if (\\$metadata.attempts === 1) await kms.listAliases();
await own.stop();"`,
  );

test("a drill's normal run requires the fault, but its own failure may prevent it", async () => {
  const prevented = await drill('kms:ListAliases');
  expect(prevented.code, prevented.stdout + prevented.stderr).toBe(0);
  const { code, stdout, stderr } = await drill('kms:Sign');
  expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('in own never fired')]);
});
