import { InitializeClusterCommand } from '@aws-sdk/client-cloudhsm-v2';
import { expect, test } from 'vitest';
import { CloudHsmAccount, REGION } from '../support/aws/cloudhsm-account.js';
import { OpensslAuthorities } from '../support/cryptography/openssl-authorities.js';
import { cloudhsmCli } from '../support/daemon/command.js';
import { step } from '../support/step.js';

const ADMIN = { CLOUDHSM_ROLE: 'admin', CLOUDHSM_PIN: 'admin:changeme-please' };

test("an operator initializes a cluster with AWS's SDK, OpenSSL and cloudhsm-cli", async () => {
  await using account = await CloudHsmAccount.open();
  const { ClusterId } = await account.create();
  await account.createHsm(ClusterId);
  const getState = async () => (await account.cluster(ClusterId)).State;
  async function cli(command: string, env = {}) {
    const words = [...command.split(' '), '--cluster-id', ClusterId];
    const { stdout } = await cloudhsmCli(words, { home: account.daemon.home.root, env });
    return JSON.parse(stdout.toString());
  }

  await step("the certificate must be the trust anchor's", async () => {
    const { ClusterCsr } = (await account.claimable(ClusterId)).Certificates;
    using authorities = new OpensslAuthorities();
    const same = { key: 'P-256', subject: '/CN=operator' } as const;
    const TrustAnchor = authorities.certify('operator', same);
    authorities.certify('impostor', same);
    const SignedCert = authorities.signRequest(ClusterCsr, 'impostor');
    const command = new InitializeClusterCommand({ ClusterId, SignedCert, TrustAnchor });
    await expect(account.client.send(command)).rejects.toMatchObject({
      name: 'CloudHsmInvalidRequestException',
    });
    expect(await getState()).toBe('UNINITIALIZED');
  });

  await step('the cluster is initialized and activated', async () => {
    await account.initialize(ClusterId);
    await expect.poll(getState).toBe('INITIALIZED');
    expect(await cli('cluster activate --password changeme-please')).toMatchObject({
      error_code: 0,
    });
    await expect.poll(getState).toBe('ACTIVE');
  });

  await step('an HSM in a second zone gets the users', async () => {
    const create = 'user create --username alice --role crypto-user --password first-of-alice';
    expect(await cli(create, ADMIN)).toMatchObject({ error_code: 0 });
    await account.createHsm(ClusterId, { AvailabilityZone: `${REGION}b` });
    await account.active(ClusterId, 2);
    expect((await cli('user list')).data.users).toContainEqual(
      expect.objectContaining({ username: 'alice', 'cluster-coverage': 'full' }),
    );
  });
});
