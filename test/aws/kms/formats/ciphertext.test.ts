import * as fc from 'fast-check';
import { createDecipheriv } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { assert, describe, expect, test } from 'vitest';
import {
  newKmsKeyId,
  newMaterialId,
  type KmsKeyId,
  type MaterialId,
} from '../../../../src/core/ids.js';
import {
  authenticatedData,
  encodeContext,
  encodeHeader,
  formatCiphertext,
  parseCiphertext,
} from '../../../../src/aws/kms/formats/ciphertext.js';

interface Vector {
  readonly name: string;
  readonly keyId: string;
  readonly materialId: string;
  readonly context: readonly (readonly [string, string])[];
  readonly iv: string;
  readonly plaintext: string;
  readonly aad: string;
  readonly blob: string;
}
type VersionedVector = Vector & { readonly key: string; readonly version: number };

function readVectors(name: string, version: number): VersionedVector[] {
  const file = new URL(`../../../vectors/${name}`, import.meta.url);
  const { key, vectors } = JSON.parse(readFileSync(file, 'utf8')) as {
    key: string;
    vectors: Vector[];
  };
  return vectors.map((vector) => ({ ...vector, key, version }));
}
const NEWEST = readVectors('ciphertext-v2.json', 2);
const ALL = [...readVectors('ciphertext.json', 1), ...NEWEST];

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const bytes = (text: string): Buffer => Buffer.from(text, 'hex');

/**
 * Decrypts a vector by following docs/reference/formats.md, independently of the code under test.
 */
function decryptIndependently(vector: VersionedVector): string {
  const blob = bytes(vector.blob);
  const isMultiRegion = vector.keyId.startsWith('mrk-');
  const digits = vector.keyId.replace(/^mrk-/, '').split('-').join('');
  const kind = isMultiRegion ? '01' : '00';
  const header = `4b53500${vector.version}${kind}${digits}${vector.materialId}`;
  const length = (text: string): string => Buffer.byteLength(text).toString(16).padStart(8, '0');
  const field = (text: string): string => length(text) + Buffer.from(text).toString('hex');
  const pairs = [...vector.context]
    .sort(([a], [b]) => (hex(Buffer.from(a)) < hex(Buffer.from(b)) ? -1 : 1))
    .map(([name, value]) => field(name) + field(value));
  const count = vector.context.length.toString(16).padStart(8, '0');
  const textAt = vector.version === 1 ? 65 : blob.length - 16 - blob.readUInt16BE(53);
  const iv = blob.subarray(textAt - 12, textAt);
  const cipher = createDecipheriv('aes-256-gcm', bytes(vector.key), iv);
  cipher.setAAD(bytes(header + count + pairs.join('')));
  cipher.setAuthTag(blob.subarray(-16));
  return cipher.update(blob.subarray(textAt, -16), undefined, 'hex') + cipher.final('hex');
}

describe('published vectors', () => {
  test.each(ALL)('version $version, $name: decrypts as the manual describes', (vector) => {
    expect(decryptIndependently(vector)).toBe(vector.plaintext);
  });

  test.each(ALL)('version $version, $name: is read', (vector) => {
    const parsed = parseCiphertext(bytes(vector.blob));
    assert(parsed);
    expect(parsed.keyId).toBe(vector.keyId);
    expect(parsed.materialId).toBe(vector.materialId);
    expect(hex(parsed.iv)).toBe(vector.iv);
    expect(parsed.ciphertext).toHaveLength(vector.plaintext.length / 2);
    expect(hex(authenticatedData(parsed.header, new Map(vector.context)))).toBe(vector.aad);
  });

  test.each(NEWEST)('$name: is written', (vector) => {
    const parsed = parseCiphertext(bytes(vector.blob));
    assert(parsed);
    const header = encodeHeader(vector.keyId as KmsKeyId, vector.materialId as MaterialId);
    expect(hex(formatCiphertext(header, parsed))).toBe(vector.blob);
  });
});

const sealed = (length: number): { iv: Buffer; ciphertext: Buffer; tag: Buffer } => ({
  iv: Buffer.alloc(12, 1),
  ciphertext: Buffer.alloc(length, 2),
  tag: Buffer.alloc(16, 3),
});

/** The length of a DER element with this much content. */
function measureDer(content: number): number {
  if (content < 128) return content + 2;
  return content < 256 ? content + 3 : content + 4;
}

/** AWS's blob is a header and a CMS EncryptedData structure for AES-GCM. */
function measureOnAws(length: number): number {
  const oid = measureDer(9);
  const algorithm = measureDer(oid + measureDer(measureDer(12) + measureDer(1)));
  const contentInfo = measureDer(oid + algorithm + measureDer(length + 27));
  const encryptedData = measureDer(measureDer(1) + contentInfo);
  return 58 + measureDer(oid + measureDer(encryptedData));
}

test('a plaintext of any length gives a blob that is as long as on AWS, and parses', () => {
  expect([5, 32, 96, 256].map(measureOnAws)).toEqual([157, 184, 252, 418]);
  const header = encodeHeader(newKmsKeyId(), newMaterialId());
  const lengths = Array.from({ length: 4_096 }, (_, index) => index + 1);
  const blobs = lengths.map((length) => formatCiphertext(header, sealed(length)));
  expect(blobs.map((blob) => blob.length)).toEqual(lengths.map(measureOnAws));
  expect(blobs.map((blob) => parseCiphertext(blob)?.ciphertext.length)).toEqual(lengths);
});

describe('parseCiphertext', () => {
  const good = formatCiphertext(encodeHeader(newKmsKeyId(), newMaterialId()), sealed(32));

  test('returns the parts that were encoded, for both kinds of key id', () => {
    for (const id of [newKmsKeyId(), 'mrk-0123456789abcdef0123456789abcdef' as KmsKeyId]) {
      const material = newMaterialId();
      const blob = formatCiphertext(encodeHeader(id, material), sealed(5));
      const parsed = parseCiphertext(new Uint8Array(blob));
      expect(parsed).toMatchObject({ keyId: id, materialId: material });
      expect(hex(parsed?.ciphertext ?? Buffer.of())).toBe(hex(sealed(5).ciphertext));
    }
  });

  test('refuses a blob that is truncated anywhere, extended or without data', () => {
    for (let length = 0; length < good.length; length += 1) {
      expect(parseCiphertext(good.subarray(0, length))).toBeUndefined();
    }
    expect(parseCiphertext(Buffer.concat([good, Buffer.of(0)]))).toBeUndefined();
    expect(parseCiphertext(formatCiphertext(good.subarray(0, 53), sealed(0)))).toBeUndefined();
  });

  test('refuses a change in the length or the padding', () => {
    for (let at = 53; at < 55 + 69; at += 1) {
      const changed = Buffer.from(good);
      changed[at] = (changed[at] ?? 0) ^ 0x01;
      expect(parseCiphertext(changed), `byte ${at}`).toBeUndefined();
    }
  });

  test('refuses another magic, another version and another kind of id', () => {
    for (const at of [0, 1, 2, 3]) {
      const changed = Buffer.from(good);
      changed[at] = (changed[at] ?? 0) ^ 0x20;
      expect(parseCiphertext(changed)).toBeUndefined();
    }
    const kind = Buffer.from(good);
    kind[4] = 3;
    expect(parseCiphertext(kind)).toBeUndefined();
  });

  test('refuses a blob over the size limit', () => {
    const header = encodeHeader(newKmsKeyId(), newMaterialId());
    expect(parseCiphertext(formatCiphertext(header, sealed(6144 - 162)))).toBeDefined();
    expect(parseCiphertext(formatCiphertext(header, sealed(6144 - 161)))).toBeUndefined();
  });

  test('never throws on arbitrary bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (blob) => {
        expect(parseCiphertext(blob)).toBeUndefined();
      }),
    );
  });
});

const context = fc.array(
  fc.tuple(fc.string({ unit: 'grapheme', maxLength: 6 }), fc.string({ maxLength: 6 })),
  { maxLength: 4 },
);

describe('encodeContext', () => {
  test('does not depend on the order in which pairs are given', async () => {
    await fc.assert(
      fc.property(context, (pairs) => {
        const map = new Map(pairs);
        const reversed = new Map([...map].reverse());
        expect(hex(encodeContext(map))).toBe(hex(encodeContext(reversed)));
      }),
    );
  });

  test('is injective: it can be read back', async () => {
    await fc.assert(
      fc.property(context, (pairs) => {
        const map = new Map(pairs);
        const encoded = Buffer.from(encodeContext(map));
        const read = new Map<string, string>();
        let at = 4;
        const text = (): string => {
          const end = at + 4 + encoded.readUInt32BE(at);
          const found = encoded.toString('utf8', at + 4, end);
          at = end;
          return found;
        };
        for (let left = encoded.readUInt32BE(0); left > 0; left -= 1) read.set(text(), text());
        expect(at).toBe(encoded.length);
        expect(read).toEqual(map);
      }),
    );
  });

  test('distinguishes contexts that consist of the same characters', () => {
    // different ways to split one string into names and values
    const texts = [
      [['a', 'bc']],
      [['ab', 'c']],
      [['abc', '']],
      [['', 'abc']],
      [
        ['a', 'b'],
        ['c', ''],
      ],
      [
        ['a', ''],
        ['b', 'c'],
      ],
    ].map((pairs) => hex(encodeContext(new Map(pairs as [string, string][]))));
    expect(new Set(texts).size).toBe(texts.length);
  });

  test('has a size limit', () => {
    const fits = new Map([['n', 'x'.repeat(8192 - 4 - 8 - 1)]]);
    expect(encodeContext(fits)).toHaveLength(8192);
    const over = new Map([['n', 'x'.repeat(8192 - 4 - 8)]]);
    expect(() => encodeContext(over)).toThrow(/at most 8192 bytes/);
  });
});
