// Passes a real daemon's results on: to the next action, and to the web's APIs.
import { KMS } from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

let daemon: DaemonFixture;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
});
afterAll(() => daemon[Symbol.asyncDispose]());

test.each(['cbor', 'json'])('with %s, results are the input of the next step', async (form) => {
  await using client = await daemon.client({ subprotocol: `keyspan.v1.${form}` });
  const { kms } = client;
  const Message = Buffer.from('text');
  for (const source of [kms, new KMS(client.awsConfig)]) {
    const { KeyMetadata } = await source.createKey({});
    const { KeyId } = KeyMetadata;
    const dataKey = await source.generateDataKey({ KeyId, KeySpec: 'AES_256' });
    const { Plaintext } = await kms.decrypt({ ...dataKey });
    expect(Plaintext.buffer).toStrictEqual(Uint8Array.from(dataKey.Plaintext).buffer);
    await crypto.subtle.importKey('raw', Plaintext, 'AES-GCM', false, ['encrypt']);

    await kms.createAlias({ ...KeyMetadata, AliasName: 'alias/next', TargetKeyId: KeyId });
    await kms.deleteAlias((await source.listAliases({ KeyId })).Aliases[0]);
    const GranteePrincipal = 'arn:aws:iam::123456789012:root';
    await kms.createGrant({ KeyId, GranteePrincipal, Operations: ['Encrypt'] });
    await kms.revokeGrant((await source.listGrants({ KeyId })).Grants[0]);
    await kms.describeKey((await source.listKeys({})).Keys[0]);

    const signer = await kms.createKey({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
    const request = { KeyId: signer.KeyId, Message, SigningAlgorithm: 'ECDSA_SHA_256' };
    const signed: object = await source.sign(request);
    expect(await kms.verify({ ...signed, Message })).toMatchObject({ SignatureValid: true });

    const mac = await kms.createKey({ KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' });
    const tag = await kms.generateMac({ ...mac, Message, MacAlgorithm: 'HMAC_SHA_256' });
    expect(await kms.verifyMac({ ...tag, Message })).toMatchObject({ MacValid: true });
  }
});
