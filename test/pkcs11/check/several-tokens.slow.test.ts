// A cluster is one token, so a program that is logged in to two at once needs two clusters.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { ProfileFixture } from '../../support/pkcs11/p11-profile.js';

const SO_PIN = 'so-pin';
const fixture = new ProfileFixture();

beforeAll(async () => {
  await fixture.start('softhsm');
  const { daemon, pin } = fixture;
  await callOperator(daemon.home, 'TokenCreate', { label: 'root', pin, soPin: SO_PIN });
});
afterAll(() => fixture[Symbol.asyncDispose]());

/** Each step is an action and the number of its token. */
async function check(steps: string) {
  const { daemon, pin } = fixture;
  await startCheck(daemon.home);
  const client = await P11Client.connect(daemon.home.pkcs11Socket, { offer: P11_DIALECT });
  const slots = await client.slots();
  const sessions: number[] = [];
  for (const step of steps.split(' ')) {
    const [action, token] = [step.slice(0, -1), Number(step.at(-1))];
    if (action === 'open' || action === 'login') sessions[token] = await client.open(slots[token]);
    if (action === 'login') await client.login(sessions[token], pin);
    if (action === 'use') await client.call('C_GenerateRandom', [sessions[token], 1]);
    if (action === 'logout') await client.call('C_Logout', [sessions[token]]);
    if (action === 'close') await client.call('C_CloseSession', [sessions[token]]);
    if (action === 'close-all') await client.call('C_CloseAllSessions', [slots[token]]);
    if (action === 'init') {
      await client.call('C_InitToken', [slots[token], Buffer.from(SO_PIN), 'new'.padEnd(32)]);
      const session = await client.open(slots[token]);
      await client.call('C_Login', [session, 0, Buffer.from(SO_PIN)]);
      await client.call('C_InitPIN', [session, Buffer.from(pin)]);
      await client.call('C_CloseSession', [session]);
    }
  }
  await client.close();
  return (await readCheck(daemon.home)).findings;
}

test.for([
  ['login0 login1', true],
  ['login0 open0 close0 login1', true],
  ['login0 open1 use1', false],
  ['login0 logout0 login1', false],
  ['login0 close0 open0 login1', false],
  ['login0 close-all0 login1', false],
  ['login0 init1 login1 use1', false],
  ['login0 init1 login1 use0', true],
] as const)('"%s" needs two clusters: %s', async ([steps, needsTwo]) => {
  const findings = await check(steps);
  expect(findings.filter(({ kind }) => kind !== 'token')).toEqual([]);
  expect(findings.some(({ rule }) => rule === 'several-tokens')).toBe(needsTwo);
  expect(findings.some(({ advice }) => advice.includes('first slot'))).toBe(!needsTwo);
});
