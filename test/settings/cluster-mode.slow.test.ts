import { KMS } from '@aws-sdk/client-kms';
import { expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { keyspan } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

test('--fips restricts HSM users but not KMS, and the home keeps the mode', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, fips: true });
  await daemon.down();
  const { cluster, endpoints, region } = await daemon.up({});
  expect(cluster?.fips).toBe(true);
  const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
  const { session } = await callOperator(daemon.home, 'UserLogin', {
    ...cryptoUser,
    role: 'crypto-user',
  });
  const pair = {
    spec: { type: 'ec', curve: 'ed25519' },
    publicKey: { label: 'a' },
    privateKey: { label: 'b' },
  };
  await expect(callOperator(daemon.home, 'KeyGeneratePair', { session, ...pair })).rejects.toThrow(
    'FIPS mode',
  );

  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const kms = new KMS({ endpoint: endpoints.aws, region, credentials });
  const KeySpec = 'ECC_NIST_EDWARDS25519';
  const signer = (await kms.createKey({ KeySpec, KeyUsage: 'SIGN_VERIFY' })).KeyMetadata?.KeyId;
  const { Signature } = await kms.sign({
    KeyId: signer,
    Message: Buffer.of(1),
    SigningAlgorithm: 'ED25519_SHA_512',
  });
  expect(Signature).toHaveLength(64);
  const KeyId = (await kms.createKey({})).KeyMetadata?.KeyId;
  expect((await kms.generateDataKeyPair({ KeyId, KeyPairSpec: KeySpec })).PublicKey).toHaveLength(
    44,
  );
});

test('--fips is refused for a home of the other mode, and without a cluster', async () => {
  await using daemon = DaemonFixture.prepare();
  await expect(daemon.up({ cluster: false, fips: true })).rejects.toThrow('--no-cluster');
  await daemon.up({ hsms: 1 });
  await daemon.down();
  const { stderr } = await keyspan(['up', '--detach', '--fips', '--home', daemon.home.root]);
  expect(stderr.trim().split('\n')).toEqual([expect.stringContaining('not in FIPS mode')]);
});
