import { equalConstantTime } from '../../core/bytes.js';
import type { XksResponses } from '../../xks/responses.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { integrityValue } from '../../xks/integrity.js';
import { REQUEST, type Clause } from './clause.js';
import { requireThat, type Probe } from './probe.js';

const encryptionAlgorithm = 'AES_GCM';
const common = { requestMetadata: REQUEST, encryptionAlgorithm };
const plaintext = Buffer.from('Hello World!');
const additionalAuthenticatedData = Buffer.from('project=nile,department=marketing');
const INTEGRITY = { ciphertextDataIntegrityValueAlgorithm: 'SHA_256' };

type Encrypted = XksResponses['Encrypt'];

interface Data {
  readonly plaintext: Uint8Array;
  readonly additionalAuthenticatedData?: Uint8Array;
}

const DATA: Data = { plaintext, additionalAuthenticatedData };

/** Encrypts, decrypts and compares. */
async function roundTrip(proxy: Probe, data: Data, requestMetadata = REQUEST): Promise<Encrypted> {
  const content = { ...common, requestMetadata, ...data };
  const encrypted = await proxy.succeed('Encrypt', content);
  const isAsLong = encrypted.ciphertext.length === data.plaintext.length;
  requireThat(isAsLong, 'the ciphertext and the plaintext differ in length');
  const decrypted = await proxy.succeed('Decrypt', decryption(encrypted, data, requestMetadata));
  const isSame = equalConstantTime(decrypted.plaintext, data.plaintext);
  requireThat(isSame, 'Decrypt returns a different plaintext');
  return encrypted;
}

function decryption(
  encrypted: Encrypted,
  { additionalAuthenticatedData: aad }: Pick<Data, 'additionalAuthenticatedData'>,
  requestMetadata = REQUEST,
): Record<string, unknown> & Encrypted {
  const { ciphertextDataIntegrityValue: _, ...parts } = encrypted;
  const bound = aad && { additionalAuthenticatedData: aad };
  return { ...common, requestMetadata, ...parts, ...bound };
}

function flipped(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.from(bytes);
  copy.writeUInt8(copy.readUInt8(0) ^ 1, 0);
  return copy;
}

/** Decrypt must notice that a part was altered. */
const altered = (
  part: 'ciphertext' | 'initializationVector' | 'authenticationTag' | 'ciphertextMetadata',
): Clause => ({
  rule: `an altered ${part} is InvalidCiphertextException`,
  check: async (proxy) => {
    const encrypted = await proxy.succeed('Encrypt', { ...common, ...DATA });
    const given = encrypted[part];
    // a proxy need not have metadata
    if (!given || given.length === 0) return;
    const wrong = { ...decryption(encrypted, DATA), [part]: flipped(given) };
    await proxy.refuse(['InvalidCiphertextException'], 'Decrypt', wrong);
  },
});

const invalid = (what: string, change: object): Clause => ({
  rule: `an Encrypt with ${what} is ValidationException`,
  check: (proxy) =>
    proxy.refuse(['ValidationException'], 'Encrypt', { ...common, ...DATA, ...change }),
});

const longArn = `${REQUEST.awsPrincipalArn}/`.padEnd(XKS_BOUNDS.arn_chars, 'a');

/** From the specification's sections "GetKeyMetadata", "Encrypt", "Decrypt" and "Error codes". */
export const KEY_CLAUSES: readonly Clause[] = [
  {
    rule: 'GetKeyMetadata describes an enabled AES_256 key that encrypts and decrypts',
    check: async (proxy) => {
      const { requestMetadata } = common;
      const key = await proxy.succeed('GetKeyMetadata', { requestMetadata });
      requireThat(key.keySpec === 'AES_256', `keySpec is ${key.keySpec}`);
      requireThat(key.keyStatus === 'ENABLED', `keyStatus is ${key.keyStatus}`);
      for (const usage of ['ENCRYPT', 'DECRYPT']) {
        requireThat(key.keyUsage.includes(usage), `keyUsage lacks ${usage}`);
      }
    },
  },
  {
    rule: 'an unknown key is KeyNotFoundException',
    check: async (proxy) => {
      const keyId = 'keyspan-xks-check.no-such-key';
      const { requestMetadata } = common;
      const names = ['KeyNotFoundException'] as const;
      await proxy.refuse(names, 'GetKeyMetadata', { requestMetadata }, { keyId });
      await proxy.refuse(names, 'Encrypt', { ...common, ...DATA }, { keyId });
    },
  },
  {
    rule: 'Decrypt reverses Encrypt, with and without additional data',
    check: async (proxy) => {
      await roundTrip(proxy, DATA);
      await roundTrip(proxy, { plaintext });
    },
  },
  {
    rule: 'Encrypt returns the correct integrity value when requested',
    check: async (proxy) => {
      const encrypted = await proxy.succeed('Encrypt', { ...common, ...DATA, ...INTEGRITY });
      const { ciphertextDataIntegrityValue: value } = encrypted;
      requireThat(value !== undefined, 'ciphertextDataIntegrityValue is missing');
      const expected = integrityValue({ additionalAuthenticatedData, ...encrypted });
      requireThat(equalConstantTime(value, expected), 'ciphertextDataIntegrityValue is wrong');
    },
  },
  {
    rule: 'an initialization vector is not used twice',
    check: async (proxy) => {
      const seen = new Set<string>();
      for (let count = 0; count < 8; count += 1) {
        const encrypted = await proxy.succeed('Encrypt', { ...common, ...DATA });
        seen.add(Buffer.from(encrypted.initializationVector).toString('hex'));
      }
      requireThat(seen.size === 8, 'an initialization vector was repeated within eight requests');
    },
  },
  {
    rule: 'data of 4,300 bytes is accepted',
    check: async (proxy) => {
      await roundTrip(proxy, { plaintext: Buffer.alloc(XKS_BOUNDS.data_bytes, 'a') });
    },
  },
  {
    rule: 'additional data of 8,192 bytes is accepted',
    check: async (proxy) => {
      const aad = Buffer.alloc(XKS_BOUNDS.aad_bytes, 'a');
      await roundTrip(proxy, { plaintext, additionalAuthenticatedData: aad });
    },
  },
  {
    rule: 'ARNs of 2,048 characters and unknown operations are accepted',
    check: async (proxy) => {
      const odd = { ...REQUEST, awsPrincipalArn: longArn, kmsOperation: 'BulkEncrypt' };
      await roundTrip(proxy, DATA, odd as unknown as typeof REQUEST);
    },
  },
  altered('ciphertext'),
  altered('initializationVector'),
  altered('authenticationTag'),
  altered('ciphertextMetadata'),
  {
    rule: 'different additional data is InvalidCiphertextException',
    check: async (proxy) => {
      const encrypted = await proxy.succeed('Encrypt', { ...common, ...DATA });
      const other = { additionalAuthenticatedData: flipped(additionalAuthenticatedData) };
      const wrong = decryption(encrypted, other);
      await proxy.refuse(['InvalidCiphertextException'], 'Decrypt', wrong);
    },
  },
  {
    rule: 'ciphertext metadata is not accepted as additional data',
    check: async (proxy) => {
      const encrypted = await proxy.succeed('Encrypt', { ...common, plaintext });
      const { ciphertextMetadata, ...parts } = encrypted;
      if (!ciphertextMetadata || ciphertextMetadata.length === 0) return;
      const wrong = decryption(parts, { additionalAuthenticatedData: ciphertextMetadata });
      await proxy.refuse(['InvalidCiphertextException'], 'Decrypt', wrong);
    },
  },
  invalid('no plaintext', { plaintext: undefined }),
  invalid('a plaintext that is not Base64', { plaintext: '!' }),
  {
    rule: 'an algorithm other than AES_GCM is refused',
    check: (proxy) => {
      const names = ['ValidationException', 'UnsupportedOperationException'] as const;
      const other = { ...common, ...DATA, encryptionAlgorithm: 'AES_CBC' };
      return proxy.refuse(names, 'Encrypt', other);
    },
  },
];
