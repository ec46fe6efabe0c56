// What can be seen of AES-GCM without the key: it hides the data, and notices every change.
import { asBuffer, formatBase64 } from '../../core/bytes.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import type { XksErrorName } from '../../protocol/xks/errors.js';
import type { Clause } from './clause.js';
import {
  createBinary,
  createData,
  decrypt,
  encrypt,
  findSample,
  toDecrypt,
  toEncrypt,
} from './kms-calls.js';
import { checkEach, requireThat, Untested } from './outcomes.js';
import type { Probe, Sample } from './probe.js';
import { readKeyStream } from './saved-run.js';

const needs = ['decrypt'];
const FURTHER_IVS = 32;
/** Random data of this length has about 251 of the 256 byte values, and never only 200. */
const ZEROS = { bytes: 1_024, values_min: 200 };
const PIECE_BYTES = 8;
const CASED_AT = 8;
/** An IV in which fewer bytes change may be a counter, or may repeat soon. */
const VARYING_BYTES_MIN = 6;

type Part =
  | 'ciphertext'
  | 'initializationVector'
  | 'authenticationTag'
  | 'ciphertextMetadata'
  | 'additionalAuthenticatedData';
type Change = Partial<Record<Part, Uint8Array | undefined>>;

const toHex = (bytes: Uint8Array): string => asBuffer(bytes).toString('hex');

/** Whether two ciphertexts have the same IV, and nothing shows that their keys differ. */
function sharesIv(one: Sample, other: Sample): boolean {
  if (!asBuffer(one.initializationVector).equals(other.initializationVector)) return false;
  const stream = readKeyStream(other);
  return readKeyStream(one).every((byte, at) => at >= stream.length || byte === stream[at]);
}

/** A proxy that compares only a prefix or a suffix must not pass. */
const flipEach = (bytes: Uint8Array): Uint8Array[] =>
  [...new Set([0, bytes.length >> 1, bytes.length - 1])].map((at) =>
    bytes.map((byte, i) => (i === at ? byte ^ 1 : byte)),
  );

const INVALID = ['InvalidCiphertextException'] as const;
/** A proxy may look at the form of a part, or look up the version of a key, before it decrypts. */
const MALFORMED = [...INVALID, 'ValidationException'] as const;
const UNKNOWN = [...MALFORMED, 'KeyNotFoundException', 'InvalidStateException'] as const;

const refuseEach = (
  proxy: Probe,
  sample: Sample,
  changes: readonly Change[],
  names: readonly [XksErrorName, ...XksErrorName[]] = INVALID,
): Promise<void> =>
  checkEach(changes, (fields) =>
    proxy.refuse(names, 'Decrypt', toDecrypt(proxy, sample), { fields }),
  );

const altered = (
  id: string,
  part: 'ciphertext' | 'initializationVector' | 'authenticationTag',
): Clause => ({
  id,
  rule: `an altered ${part} is InvalidCiphertextException`,
  needs,
  check: (proxy) => {
    const sample = findSample(proxy);
    return refuseEach(
      proxy,
      sample,
      flipEach(sample[part]).map((bytes) => ({ [part]: bytes })),
    );
  },
});

function requireMetadata({ ciphertextMetadata }: Sample): Uint8Array {
  if (!ciphertextMetadata?.length) throw new Untested('the proxy returns no ciphertextMetadata');
  return ciphertextMetadata;
}

/** Every piece of a ciphertext at every offset. */
const listPieces = (bytes: Uint8Array): string[] =>
  Array.from({ length: bytes.length - PIECE_BYTES + 1 }, (_, at) =>
    toHex(bytes.subarray(at, at + PIECE_BYTES)),
  );

async function checkCipher(proxy: Probe): Promise<void> {
  const first = findSample(proxy);
  requireThat(
    toHex(first.ciphertext) !== toHex(first.plaintext),
    'the ciphertext equals the plaintext',
    { exchange: proxy.exchanges.get(first) },
  );
  const isClear = ({ plaintext, ciphertext }: Sample): boolean =>
    plaintext.length >= 16 && toHex(plaintext.subarray(-16)) === toHex(ciphertext.subarray(-16));
  const clear = proxy.samples.find(isClear);
  requireThat(!clear, 'the end of a ciphertext equals that of its plaintext', {
    exchange: clear && proxy.exchanges.get(clear),
  });
  if (!proxy.passed.has('small-data')) throw new Untested('it needs the clause small-data');
  const request = toEncrypt(proxy, { ...createData(), plaintext: new Uint8Array(ZEROS.bytes) });
  const [one, other] = [await encrypt(proxy, request), await encrypt(proxy, request)];
  const pieces = new Set(listPieces(one.ciphertext));
  const looksRandom =
    new Set(one.ciphertext).size >= ZEROS.values_min && pieces.size > ZEROS.bytes - PIECE_BYTES;
  requireThat(
    looksRandom,
    'the ciphertext of zeros has a pattern, which that of AES-GCM would not',
    { exchange: proxy.exchanges.get(one), expected: 'a ciphertext that looks random' },
  );
  // a repeated IV has a clause of its own
  if (toHex(one.initializationVector) === toHex(other.initializationVector)) return;
  const isShared = listPieces(other.ciphertext).some((piece) => pieces.has(piece));
  requireThat(
    !isShared,
    'two ciphertexts of the same data have parts in common, although their IVs differ',
    {
      expected:
        `nothing in common with "${formatBase64(one.ciphertext)}", the previous ciphertext ` +
        'for the same request',
    },
  );
}

export const CIPHER_CLAUSES: readonly Clause[] = [
  {
    id: 'encryption',
    rule: 'a ciphertext reveals nothing of its plaintext',
    needs,
    check: checkCipher,
  },
  {
    id: 'unique-iv',
    rule: 'an initialization vector is not used twice',
    needs,
    check: async (proxy) => {
      // the same data each time, from which an IV must not be derived either
      const data = createData();
      for (let i = 0; i < FURTHER_IVS; i++) await encrypt(proxy, toEncrypt(proxy, data));
      const { samples } = proxy;
      const repeats = samples.filter((sample, at) =>
        samples.slice(0, at).some((earlier) => sharesIv(earlier, sample)),
      );
      const repeated = repeats.at(-1);
      requireThat(
        !repeated,
        `${samples.length} requests got only ${samples.length - repeats.length} different IVs`,
        {
          exchange: repeated && proxy.exchanges.get(repeated),
          expected: 'a new initializationVector. A previous Encrypt has returned the one below',
        },
      );
      const [first, ...others] = proxy.samples.map((one) => one.initializationVector);
      const { length = 0 } =
        first?.filter((byte, at) => others.some((iv) => iv[at] !== byte)) ?? {};
      if (length < VARYING_BYTES_MIN)
        proxy.notes.add(
          `Only ${length} of the IV's bytes changed. Make sure that it never repeats.`,
        );
    },
  },
  altered('altered-tag', 'authenticationTag'),
  { ...altered('altered-ciphertext', 'ciphertext'), impliedBy: 'altered-tag' },
  { ...altered('altered-iv', 'initializationVector'), impliedBy: 'altered-tag' },
  {
    id: 'always-authenticated',
    rule: 'an altered ciphertext is also refused if it is large, or is for ReEncrypt',
    needs: ['altered-tag', 'altered-ciphertext', 'large-data', 'kms-operations'],
    check: (proxy) => {
      const large = proxy.samples.filter((one) => one.plaintext.length === XKS_BOUNDS.data_bytes);
      return checkEach([findSample(proxy), ...large.slice(0, 1)], (sample) =>
        checkEach(['Decrypt', 'ReEncrypt'], (kmsOperation) =>
          checkEach(flipEach(sample.ciphertext), (ciphertext) =>
            proxy.refuse(INVALID, 'Decrypt', toDecrypt(proxy, sample, { kmsOperation }), {
              fields: { ciphertext },
            }),
          ),
        ),
      );
    },
  },
  {
    id: 'part-lengths',
    rule: 'a tag or an IV that is shortened or extended is refused',
    needs: ['altered-tag', 'altered-iv'],
    check: (proxy) => {
      const sample = findSample(proxy);
      const { authenticationTag: tag, initializationVector: iv } = sample;
      const extend = (bytes: Uint8Array): Buffer => Buffer.concat([bytes, Buffer.of(0)]);
      const changes = [
        ...[tag.subarray(0, 12), tag.subarray(0, 4), extend(tag), undefined].map(
          (authenticationTag) => ({ authenticationTag }),
        ),
        ...[iv.subarray(0, -1), extend(iv)].map((initializationVector) => ({
          initializationVector,
        })),
      ];
      return refuseEach(proxy, sample, changes, MALFORMED);
    },
  },
  {
    id: 'altered-additional-data',
    rule: 'different additional data is InvalidCiphertextException',
    needs: ['altered-tag'],
    check: async (proxy) => {
      const length = proxy.passed.has('large-additional-data') ? XKS_BOUNDS.aad_bytes : 32;
      const aad = createBinary(length).with(CASED_AT, 0x61);
      const sample = await encrypt(
        proxy,
        toEncrypt(proxy, { ...createData(), additionalAuthenticatedData: aad }),
      );
      const none = proxy.passed.has('optional-fields') ? [undefined] : [];
      // as text, or in lower case, these would be the same
      const alike = [aad.with(1, 0xfe), aad.with(CASED_AT, 0x41)];
      const others = [...none, ...flipEach(aad), ...alike, aad.subarray(0, -1)];
      // a proxy that remembers a ciphertext, or its additional data, must still check the request's
      await decrypt(proxy, sample);
      await refuseEach(
        proxy,
        sample,
        others.map((additionalAuthenticatedData) => ({ additionalAuthenticatedData })),
      );
    },
  },
  {
    id: 'altered-metadata',
    rule: 'altered or missing ciphertextMetadata is refused',
    needs: ['altered-tag'],
    check: (proxy) => {
      const sample = findSample(proxy);
      const others = [...flipEach(requireMetadata(sample)), undefined];
      return refuseEach(
        proxy,
        sample,
        others.map((ciphertextMetadata) => ({ ciphertextMetadata })),
        UNKNOWN,
      );
    },
  },
  {
    id: 'metadata-boundary',
    rule: 'ciphertext metadata is not accepted as additional data',
    needs: ['altered-additional-data'],
    check: (proxy) => {
      const sample = findSample(proxy);
      const joined = Buffer.concat([
        sample.additionalAuthenticatedData ?? Buffer.of(),
        requireMetadata(sample),
      ]);
      const boundary = sample.additionalAuthenticatedData?.length ?? 0;
      const changes = [joined.length, boundary + 1, boundary - 1].map((at) => ({
        additionalAuthenticatedData: joined.subarray(0, at),
        ciphertextMetadata: at < joined.length ? joined.subarray(at) : undefined,
      }));
      return refuseEach(proxy, sample, changes, UNKNOWN);
    },
  },
];
