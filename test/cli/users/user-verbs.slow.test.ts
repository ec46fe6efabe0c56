import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { RealInstallation } from '../../support/histories/real-installation.js';
import { MANY_STEPS } from '../../support/step.js';

const readCredentials = (real: RealInstallation, cluster?: string) =>
  callOperator(real.daemon.home, 'Credentials', { cluster });

test('a restore reverts the shown passwords of only its own clusters', MANY_STEPS, async () => {
  const real = await RealInstallation.start();
  const before = await readCredentials(real);
  await real.run('snapshot take clean');
  const later = await real.text('cluster create --initialize --hsms 1');
  for (const user of ['admin', 'crypto_user', `admin --cluster ${later}`]) {
    await real.run(`user change-password ${user}`, 'new-password');
  }
  await real.run('snapshot restore clean');
  expect(await readCredentials(real)).toEqual(before);
  expect((await readCredentials(real, later)).admin?.password).toBe('new-password');
  await real.run('user create bob', 'bobs-password');
  await real.run(`user create bob --cluster ${later}`, 'bobs-password');
});

test("Keyspan shows a new crypto_user's password, unless that user is an admin", async () => {
  const real = await RealInstallation.start();
  for (const role of ['crypto-user', 'admin']) {
    await real.run('user delete crypto_user --yes');
    await real.run(`user create crypto_user --role ${role}`, `password-of-${role}`);
    expect((await readCredentials(real)).cryptoUser?.password).toBe('password-of-crypto-user');
  }
});
