import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { newClusterId, newHsmKeyId, newMaskingKeyId } from '../../../src/core/ids.js';
import { encodeKeyRecord } from '../../../src/hsm/authority/records.js';
import type { MaskingContext } from '../../../src/hsm/state/masking.js';
import { writeCopy } from '../../../src/hsm/state/write-copy.js';
import { proveKey } from '../../../src/hsm/token/cryptography/mac.js';
import { AES_256 } from '../../../src/hsm/token/key-kind.js';
import { importKey } from '../../../src/hsm/token/keys/key-transport.js';
import { createMaskingKeys } from '../../../src/hsm/token/keys/masking-keys.js';
import { generateSessionKey, wrapKey } from '../../../src/hsm/token/keys/wrapping.js';
import { findObjects } from '../../../src/hsm/token/objects.js';
import { newKeyRecord } from '../../support/hsm/in-process-hsm.js';
import { TokenFixture } from '../../support/hsm/token-fixture.js';
import { listKeys } from '../../support/hsm/token-state.js';
import { refused } from '../../support/refusal.js';

let fixture: TokenFixture;
let context: MaskingContext;
beforeEach(() => {
  fixture = TokenFixture.ready();
  const masking = createMaskingKeys(fixture.token, fixture, newMaskingKeyId());
  context = { token: fixture.token, masking, cluster: newClusterId() };
});
afterEach(() => fixture[Symbol.dispose]());

function newKey() {
  const { token, masking } = context;
  const [id, material] = [newHsmKeyId(), randomBytes(32)];
  const handle = importKey(token, AES_256, Buffer.from(material));
  const [proof, blob] = [proveKey(token, handle, id), wrapKey(token, masking.wrap, handle)];
  token.destroy(handle);
  const record = encodeKeyRecord(newKeyRecord({ id, proof, label: `label of ${id}` }));
  return { id, material, proof, blob, record };
}

const countObjects = (): number => findObjects(fixture.token, []).length;

describe('writeCopy', () => {
  test('stores keys that survive a restart, and are encrypted in their files', () => {
    const keys = [newKey(), newKey()];
    for (const key of keys) expect(writeCopy(context, key).proof).toEqual(key.proof);
    fixture.restart();
    const files = readdirSync(fixture.directory, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.object'))
      .map((name) => readFileSync(join(fixture.directory, name)));
    expect(files.length).toBeGreaterThan(keys.length);
    for (const { id, material, proof, record } of keys) {
      const stored = listKeys(fixture.token).find(({ recordBytes }) => recordBytes.equals(record));
      expect(stored?.label).toBe(`label of ${id}`);
      expect(proveKey(fixture.token, stored?.handle ?? expect.unreachable(), id)).toEqual(proof);
      expect(files.filter((file) => file.includes(material) || file.includes(id))).toEqual([]);
    }
  });

  test('leaves nothing of a key that its record does not describe', () => {
    const mixed = { record: newKey().record, blob: newKey().blob };
    const before = countObjects();
    expect(() => writeCopy(context, mixed)).toThrow(refused('HsmKeyUnproven'));
    expect(countObjects()).toBe(before);
  });

  test('proves the object on the token, not the one in memory', () => {
    const { token } = fixture;
    const [key, other] = [newKey(), generateSessionKey(token)];
    const copy = token.copy.bind(token);
    vi.spyOn(token, 'copy').mockImplementation((_handle, changes) => copy(other, changes));
    const before = countObjects();
    expect(() => writeCopy(context, key)).toThrow(refused('HsmKeyUnproven'));
    expect(countObjects()).toBe(before);
  });
});
