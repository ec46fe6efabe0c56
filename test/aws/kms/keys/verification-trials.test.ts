// The rarer causes. test/verdicts/runner/usual-mistakes.slow.test.ts has the usual ones.
import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { KeyspanError } from '../../../../src/core/errors.js';
import { findCause } from '../../../../src/aws/kms/keys/verification-trials.js';
import { ClusterFixture } from '../../../support/cluster/cluster-fixture.js';
import { KmsFixture, newCall } from '../../../support/kms/kms-fixture.js';

const Message = Buffer.from('a letter');
const toBase64 = (bytes: Uint8Array): Buffer => Buffer.from(Buffer.from(bytes).toString('base64'));

test('only the audit record says why a signature or a MAC is invalid', async () => {
  await using hsms = await ClusterFixture.start(1);
  await using at = await KmsFixture.onHsms(hsms);
  const sign = async (KeySpec: string, SigningAlgorithm: string) => {
    const { KeyId } = await at.createKey({ KeySpec, KeyUsage: 'SIGN_VERIFY' });
    const request = { KeyId, SigningAlgorithm, Message };
    return { ...request, Signature: (await at.call('Sign', request)).Signature };
  };
  const ec = await sign('ECC_NIST_P521', 'ECDSA_SHA_512');
  const edwards = await sign('ECC_NIST_EDWARDS25519', 'ED25519_SHA_512');
  const lattice = await sign('ML_DSA_44', 'ML_DSA_SHAKE_256');
  const withNewline = Buffer.from('a letter\n');
  const signatures: [object, string][] = [
    [{ ...ec, Message: withNewline }, 'the message ends with a newline'],
    [{ ...ec, Signature: Buffer.from('word') }, 'not an ECDSA signature in DER'],
    [{ ...ec, Signature: Buffer.alloc(132, 1) }, 'not an ECDSA signature in DER'],
    [{ ...edwards, Signature: toBase64(edwards.Signature) }, 'the signature is base64 text'],
    [{ ...edwards, Signature: Buffer.alloc(63) }, 'has 63 bytes, but those of a key of spec'],
    [{ ...lattice, Message: toBase64(Message) }, 'the message is base64 text'],
  ];
  for (const [request] of signatures) {
    expect(await at.refused('Verify', request)).toBe('KMSInvalidSignatureException: ');
  }

  const { KeyId } = await at.createKey({ KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' });
  const hmac = { KeyId, MacAlgorithm: 'HMAC_SHA_256', Message };
  const digest = createHash('sha256').update(Message).digest();
  const { Mac } = await at.call('GenerateMac', { ...hmac, Message: digest });
  const macs: [Uint8Array, string][] = [
    [Mac, "the MAC is that of the message's digest"],
    [Mac.subarray(0, 16), 'the MAC has 16 bytes'],
    [toBase64(Buffer.alloc(32)), 'the MAC has 44 bytes'],
  ];
  for (const [mac] of macs) {
    expect(await at.refused('VerifyMac', { ...hmac, Mac: mac })).toBe('KMSInvalidMacException: ');
  }

  const failures = (await at.auditLines()).filter((line) => line['errorCode']);
  expect(failures.map((line) => line['additionalEventData'])).toMatchObject(
    [...signatures, ...macs].map(([, reason]) => ({
      reason: expect.stringContaining(reason) as string,
    })),
  );
});

test('a vault that fails during a trial leaves the cause unknown', async () => {
  const verify = (): Promise<boolean> => Promise.reject(new KeyspanError('VaultUnavailable'));
  expect(await findCause([{ cause: 'a mistake', input: {} }], verify, newCall())).toBeUndefined();
});
