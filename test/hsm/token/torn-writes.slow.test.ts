// A limit on the size of files stands for a quota, which `statfs` does not show either.
// @module-tag linux
import { execFileSync } from 'node:child_process';
import { KMS } from '@aws-sdk/client-kms';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { MANY_STEPS } from '../../support/step.js';

test('a key whose file is cut off is refused, and later ones are whole', MANY_STEPS, async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
  const { endpoints, cluster } = await callOperator(daemon.home, 'Status');
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const settings = { endpoint: endpoints.aws, region: 'us-east-1', credentials, maxAttempts: 1 };
  const kms = new KMS(settings);
  const create = () => kms.createKey({ KeySpec: 'RSA_4096', KeyUsage: 'SIGN_VERIFY' });
  const limitFiles = (bytes: string) =>
    execFileSync('prlimit', ['--pid', String(cluster.hsms[0].pid), `--fsize=${bytes}:`]);
  const { KeyId } = (await kms.createKey({})).KeyMetadata;

  limitFiles('4096');
  await expect(create()).rejects.toThrow('a quota may be used up');
  await kms.encrypt({ KeyId, Plaintext: Buffer.from('text') });
  limitFiles('unlimited');
  await expect.poll(() => create().then(() => true, String), { timeout: 60_000 }).toBe(true);
  expect((await kms.listKeys({})).Keys).toHaveLength(2);
});
