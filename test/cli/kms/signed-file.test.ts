import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { readSignedFile } from '../../../src/cli/kms/signed-file.js';
import { OpenSsl } from '../../support/programs/openssl.js';

test('ML-DSA signs the μ of a file of any size, as OpenSSL computes it', async () => {
  using openssl = new OpenSsl();
  const shake = (...parts: readonly Uint8Array[]): Buffer => {
    const file = openssl.file(Buffer.concat(parts));
    return openssl.run('dgst', '-shake256', '-xoflen', '64', '-binary', file);
  };
  // SubjectPublicKeyInfo of an ML-DSA-44 key (RFC 9881)
  const point = randomBytes(1_312);
  const head = Buffer.from('30820532300b06096086480165030403110382052100', 'hex');
  const PublicKey = Buffer.concat([head, point]);
  const kms = {
    describeKey: () => Promise.resolve({ SigningAlgorithms: ['ML_DSA_SHAKE_256'] }),
    getPublicKey: () => Promise.resolve({ PublicKey }),
  };
  for (const length of [0, 10, 100_000]) {
    const file = randomBytes(length);
    const source = (async function* () {
      yield file;
    })();
    expect(await readSignedFile(kms as never, source, { key: 'alias/a' })).toEqual({
      KeyId: 'alias/a',
      Message: shake(shake(point), Buffer.of(0, 0), file),
      MessageType: 'EXTERNAL_MU',
      SigningAlgorithm: 'ML_DSA_SHAKE_256',
    });
  }
});

test('a short file is signed with pure Ed25519, although KMS lists Ed25519ph first', async () => {
  const SigningAlgorithms = ['ED25519_PH_SHA_512', 'ED25519_SHA_512'];
  const kms = { describeKey: () => Promise.resolve({ SigningAlgorithms }) };
  const source = Readable.from([randomBytes(10)]);
  expect(await readSignedFile(kms as never, source, { key: 'alias/a' })).toMatchObject({
    SigningAlgorithm: 'ED25519_SHA_512',
  });
});
