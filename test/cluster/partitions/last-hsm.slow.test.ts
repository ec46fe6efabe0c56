import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { PIN, SO_PIN } from '../../support/pkcs11/softhsm-fixture.js';

test('the last HSM that can serve a token is not deleted, and the API says why', async () => {
  await using account = CloudHsmAccount.prepare();
  const { home } = account.daemon;
  writeFileSync(home.config, 'pkcs11Profile: softhsm\n');
  await account.up({ cluster: true, hsms: 2 });
  const [{ ClusterId, Hsms: [first, last] = [] } = {}] = await account.clusters();
  await account.active(ClusterId, 2);
  const { serial } = await callOperator(home, 'TokenCreate', {
    label: 'a',
    pin: PIN,
    soPin: SO_PIN,
  });

  await callOperator(home, 'HsmStop', { id: last?.HsmId });
  await account.deleteHsm(ClusterId, { HsmId: first?.HsmId });
  const describeFirst = async () =>
    (await account.cluster(ClusterId)).Hsms?.find(({ HsmId }) => HsmId === first?.HsmId);
  await expect.poll(describeFirst, { timeout: 10_000 }).toMatchObject({
    State: 'DELETE_IN_PROGRESS',
    StateMessage: expect.stringMatching(/^The HSM cannot be deleted yet\. .*other HSM/) as string,
  });
  await callOperator(home, 'HsmStart', { id: last?.HsmId });
  await expect.poll(describeFirst, { timeout: 30_000 }).toBeUndefined();

  await expect(account.deleteHsm(ClusterId, { HsmId: last?.HsmId })).rejects.toThrow(
    'holds tokens of the softhsm profile: its last HSM cannot be deleted.',
  );
  await callOperator(home, 'TokenDelete', { serial });
  await account.deleteHsm(ClusterId, { HsmId: last?.HsmId });
  await account.active(ClusterId, 0);
});
