import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { callAdmin } from '../../../src/cli/admin-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { dataObject, PIN, SO_PIN } from '../../support/pkcs11/softhsm-fixture.js';

test('the last HSM of a cluster with only tokens can be deleted, and the next has them', async () => {
  await using account = await CloudHsmAccount.open();
  const { home } = account.daemon;
  await account.daemon.down();
  writeFileSync(home.config, 'pkcs11Profile: softhsm\n');
  await account.up({ cluster: true, hsms: 1 });
  const { slot } = await callAdmin(home, 'TokenCreate', { label: 'a', pin: PIN, soPin: SO_PIN });
  await using client = await P11Client.connect(home.pkcs11Socket);
  const session = await client.open(slot);
  await client.login(session, PIN);
  const object = await client.create(session, dataObject('kept'));

  const [{ ClusterId, Hsms: [hsm] = [] } = {}] = await account.clusters();
  await account.deleteHsm(ClusterId, { HsmId: hsm?.HsmId });
  await account.active(ClusterId, 0);
  await account.createHsm(ClusterId, { AvailabilityZone: hsm?.AvailabilityZone });
  await account.active(ClusterId, 1);
  expect(await client.label(session, object)).toBe('kept');
});
