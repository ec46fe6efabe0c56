import { createDecipheriv, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { newHsmKeyId } from '../../../../src/core/ids.js';
import { HsmHost, PASSWORDS, type FrameClient } from '../../../support/hsm/hsm-host.js';
import { refused } from '../../../support/refusal.js';

let host: HsmHost;
let client: FrameClient;
const sessions = { alice: 0, bob: 0 };

beforeAll(async () => {
  host = await HsmHost.open();
  const hsm = await host.newHsm().start();
  client = await hsm.connect();
  const session = await host.found(hsm, client);
  for (const username of ['alice', 'bob'] as const) {
    const user = { username, role: 'crypto-user', password: PASSWORDS.user };
    await client.ask('user-create', user, { session });
    sessions[username] = await client.login(username, PASSWORDS.user);
  }
});
afterAll(() => host?.[Symbol.asyncDispose]());

describe('imported key material', () => {
  const material = randomBytes(32);
  const given = { aad: Buffer.from('aad'), data: Buffer.from('text') };

  async function importKey() {
    const as = { session: sessions.alice };
    const fields = { keyId: newHsmKeyId(), material, label: '' };
    const { masked, proof } = await client.ask<'import'>('import', fields, as);
    const inserted = await client.ask<'insert'>('insert', { masked }, as);
    return { fields, masked, proof, inserted };
  }

  test('is returned masked, and belongs to the caller', async () => {
    const as = { session: sessions.alice };
    const { fields, masked, proof, inserted } = await importKey();
    expect(Buffer.from(masked).includes(material)).toBe(false);
    expect(inserted).toEqual({ keyId: fields.keyId, revision: 1, proof });
    const work = { ...given, keyId: fields.keyId };
    const { iv, data } = await client.ask<'encrypt'>('encrypt', work, as);
    const decipher = createDecipheriv('aes-256-gcm', material, iv).setAAD(given.aad);
    decipher.setAuthTag(data.subarray(-16));
    expect(decipher.update(data.subarray(0, -16)).toString()).toBe('text');
    decipher.final();
    const other = client.ask('encrypt', work, { session: sessions.bob });
    await expect(other).rejects.toEqual(refused('HsmKeyNotFound'));
  });

  test('needs a new id', async () => {
    const { fields } = await importKey();
    const again = client.ask('import', fields, { session: sessions.alice });
    await expect(again).rejects.toEqual(refused('HsmAlreadyExists'));
  });

  test('can be copied by its owner, as another key', async () => {
    const { fields } = await importKey();
    const as = { keyId: newHsmKeyId(), reference: '0xf000000000000001' };
    const copied = { keyId: fields.keyId, as };
    const other = client.ask('key-export', copied, { session: sessions.bob });
    await expect(other).rejects.toEqual(refused('HsmKeyNotFound'));
    const session = { session: sessions.alice };
    const { masked, proof } = await client.ask<'key-export'>('key-export', copied, session);
    expect(Buffer.from(masked).includes(material)).toBe(false);
    const inserted = await client.ask<'insert'>('insert', { masked }, session);
    expect(inserted).toEqual({ keyId: as.keyId, revision: 1, proof });
    const sealed = { ...given, keyId: as.keyId };
    const { iv, data } = await client.ask<'encrypt'>('encrypt', sealed, session);
    const decipher = createDecipheriv('aes-256-gcm', material, iv).setAAD(given.aad);
    decipher.setAuthTag(data.subarray(-16));
    expect(decipher.update(data.subarray(0, -16)).toString()).toBe('text');
    decipher.final();
  });

  test('has a different proof for each id', async () => {
    const proofs = await Promise.all(
      [1, 2].map(async () => {
        const one = { keyId: newHsmKeyId(), material, label: '' };
        return (await client.ask<'import'>('import', one, { session: sessions.alice })).proof;
      }),
    );
    expect(Buffer.from(proofs[0] ?? []).equals(Buffer.from(proofs[1] ?? []))).toBe(false);
  });
});
