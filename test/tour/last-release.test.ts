// test/conformance opens the homes of all releases, and checks much more of each.
import { KMS } from '@aws-sdk/client-kms';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { unpackHome } from '../support/daemon/released-home.js';

const FOLDER = packageFile('test/vectors/home-0.18.0');

test("the last release's home opens, and decrypts its ciphertexts", async () => {
  await using daemon = unpackHome(`${FOLDER}/home.tar.gz`);
  const { endpoints } = await daemon.up({ port: 0, xksPort: 0 });
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const kms = new KMS({ endpoint: endpoints.aws, region: 'us-east-1', credentials });
  const { letters } = JSON.parse(readFileSync(`${FOLDER}/expect.json`, 'utf8'));
  const { Plaintext } = await kms.decrypt({
    CiphertextBlob: Buffer.from(letters[0], 'base64'),
    EncryptionContext: { n: '0' },
  });
  expect(Buffer.from(Plaintext).toString()).toBe('letter 0');
});
