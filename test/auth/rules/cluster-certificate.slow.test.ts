import { InitializeClusterCommand } from '@aws-sdk/client-cloudhsm-v2';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';

test('a CA that TLS clients refuse is accepted, and the record names its extension', async () => {
  await using account = await CloudHsmAccount.open();
  using authorities = new OpensslAuthorities();
  const { ClusterId } = await account.create();
  await account.createHsm(ClusterId);
  const { Certificates } = await account.claimable(ClusterId);
  const extensions = [...CA, 'extendedKeyUsage=clientAuth'];
  const TrustAnchor = authorities.certify('operator', { extensions });
  const SignedCert = authorities.signRequest(Certificates?.ClusterCsr ?? '', 'operator');
  await account.client.send(new InitializeClusterCommand({ ClusterId, SignedCert, TrustAnchor }));
  const { record } = await callOperator(account.daemon.home, 'OwnRecordRead');
  const advice = expect.stringMatching(/lacks serverAuth.* the same key and subject/);
  expect(record.requests).toMatchObject({
    findings: [],
    notes: [{ rule: 'cluster-certificate', advice }],
  });
});
