// @module-tag disk
import { expect, onTestFinished, test, vi } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { readPasswordCost } from '../../../src/core/cryptography/password-cost.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { HsmHost } from '../../support/hsm/hsm-host.js';

const at = (cost: string): Record<string, string> => ({ KEYSPAN_PASSWORD_COST: cost });

test('the cost is 14 unless the environment lowers it', () => {
  expect([{}, at(''), at('14'), at('1')].map(readPasswordCost)).toEqual([14, 14, 14, 1]);
});

test.each(['0', '15', '-1', '4.5', '0x4', ' ', 'low'])('%j is refused', (cost) => {
  expect(() => readPasswordCost(at(cost))).toThrow(/^KEYSPAN_PASSWORD_COST must be .* 1 to 14$/);
});

test('a daemon does not start with an invalid cost', async () => {
  const starting = DaemonFixture.ofTest().up({ hsms: 1, env: at('low') });
  await expect(starting).rejects.toMatchObject({ code: 'KeyspanConfig' });
});

test('passwords work, and can be changed, after a start with another cost', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, env: at('1') });
  const { home } = daemon;
  const { admin } = await callOperator(home, 'Credentials');
  const user = { ...admin, role: 'admin' };
  for (const cost of ['', '2', '3']) {
    const { session } = await callOperator(home, 'UserLogin', user);
    user.password = `password-before-${cost}`;
    await callOperator(home, 'UserChangePassword', { session, ...user });
    await daemon.down();
    await daemon.up({ env: at(cost) });
    const wrong = callOperator(home, 'UserLogin', { ...user, password: 'another-password' });
    await expect(wrong).rejects.toMatchObject({ code: 'HsmCredentialsRefused' });
  }
  expect(await callOperator(home, 'UserLogin', user)).toHaveProperty('session');
});

test('an HSM process stores the cost in the records of new users', async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  await using host = await HsmHost.open();
  const recordBytes = async (cost: string): Promise<number> => {
    vi.stubEnv('KEYSPAN_PASSWORD_COST', cost);
    const hsm = await host.newHsm().start();
    const client = await hsm.connect();
    const session = await host.found(hsm, client);
    const user = { username: 'alice', role: 'crypto-user' };
    await client.ask('user-create', { ...user, password: 'a chosen password' }, { session });
    return (await client.ask('user-extract', user, { session })).sealed.length;
  };
  // records leave an HSM only encrypted, so compare their sizes: `cost: 4` takes six bytes in CBOR
  expect((await recordBytes('4')) - (await recordBytes(''))).toBe(6);
});
