// What can be seen of AES-GCM without the key: it notices every change to a ciphertext.
import { XKS_BOUNDS } from '../../../core/key-stores/xks-bounds.js';
import type { XksErrorName } from '../../../protocol/xks/errors.js';
import type { Clause } from '../clause.js';
import {
  checkTogether,
  createBinary,
  createData,
  decrypt,
  encrypt,
  findSample,
  toDecrypt,
  toEncrypt,
  USUAL_LENGTHS,
} from '../kms-calls.js';
import { checkEach, inContext, NotApplicable } from '../outcomes.js';
import type { Probe, Sample } from '../probe.js';
import { describeVariation, listServed, provideSample, type Variation } from '../variations.js';

const needs = ['decrypt'];
const CASED_AT = 8;
/** the lengths of ciphertexts that are altered, besides the usual and the largest one */
const ALTERED_LENGTHS = [1, 16, 17, 256, 1_024, 1_025, 2_048, 4_096];

type Part =
  | 'ciphertext'
  | 'initializationVector'
  | 'authenticationTag'
  | 'ciphertextMetadata'
  | 'additionalAuthenticatedData';
type Change = Partial<Record<Part, Uint8Array | undefined>>;

const flip = (bytes: Uint8Array, at: number): Uint8Array => bytes.with(at, (bytes.at(at) ?? 0) ^ 1);

/** A proxy that compares only a prefix or a suffix must not pass. */
const flipEach = (bytes: Uint8Array): Uint8Array[] =>
  [...new Set([0, bytes.length >> 1, bytes.length - 1])].map((at) => flip(bytes, at));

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

/** Alters a ciphertext for each of these kinds of Decrypt. A policy may deny one first. */
const refuseInEach = (
  proxy: Probe,
  variations: readonly Omit<Variation, 'routes'>[],
  alter: (sample: Sample) => Change[],
): Promise<void> =>
  checkTogether(proxy, variations, (variation) =>
    inContext(describeVariation(variation), async () => {
      const sample = await provideSample(proxy, variation.lengths);
      const request = toDecrypt(proxy, sample, variation.caller);
      await checkEach(alter(sample), (fields) =>
        proxy.refuse([...INVALID, 'AccessDeniedException'], 'Decrypt', request, { fields }),
      );
    }),
  );

/** Changes the first and the last byte, or adds additional data if there was none. */
function alterAad({ additionalAuthenticatedData: aad }: Sample): Change[] {
  const others = aad ? [flip(aad, 0), flip(aad, -1)].slice(0, aad.length) : [createBinary(32)];
  return others.map((additionalAuthenticatedData) => ({ additionalAuthenticatedData }));
}

async function alterAadInAllWays(proxy: Probe, length: number): Promise<void> {
  const aad = createBinary(length).with(CASED_AT, 0x61);
  const sample = await encrypt(
    proxy,
    toEncrypt(proxy, { ...createData(), additionalAuthenticatedData: aad }),
  );
  const none = proxy.passed.has('optional-fields') ? [undefined] : [];
  // as text, in lower case or with padding, these would be the same
  const alike = [aad.with(1, 0xfe), aad.with(CASED_AT, 0x41), aad.subarray(0, -1)];
  const longer = length < XKS_BOUNDS.aad_bytes ? [Buffer.concat([aad, Buffer.of(0)])] : [];
  const others = [...none, ...flipEach(aad), ...alike, ...longer];
  // a proxy that remembers a ciphertext, or its additional data, must still check the request's
  await decrypt(proxy, sample);
  await refuseEach(
    proxy,
    sample,
    others.map((additionalAuthenticatedData) => ({ additionalAuthenticatedData })),
  );
}

async function checkAad(proxy: Probe): Promise<void> {
  const isAnyLength = proxy.passed.has('large-additional-data');
  const thorough = [USUAL_LENGTHS.aad, ...(isAnyLength ? [XKS_BOUNDS.aad_bytes] : [])];
  await checkEach(thorough, (length) => alterAadInAllWays(proxy, length));
  const seen = proxy.samples.map((sample) => sample.additionalAuthenticatedData?.length ?? 0);
  const others = [...new Set(seen)].filter((aad) => isAnyLength && aad && !thorough.includes(aad));
  const variations = [
    ...others.map((aad) => ({ lengths: { aad } })),
    ...listServed(proxy, 'Decrypt'),
  ];
  await refuseInEach(proxy, variations, alterAad);
}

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
  if (!ciphertextMetadata?.length)
    throw new NotApplicable('the proxy returns no ciphertextMetadata');
  return ciphertextMetadata;
}

export const INTEGRITY_CLAUSES: readonly Clause[] = [
  altered('altered-tag', 'authenticationTag'),
  { ...altered('altered-ciphertext', 'ciphertext'), impliedBy: 'altered-tag' },
  { ...altered('altered-iv', 'initializationVector'), impliedBy: 'altered-tag' },
  {
    id: 'always-authenticated',
    rule: 'an altered ciphertext is also refused if it is large, or is for ReEncrypt',
    needs: ['altered-tag', 'altered-ciphertext', 'large-data', 'kms-operations'],
    check: async (proxy) => {
      const large = proxy.samples.filter((one) => one.plaintext.length === XKS_BOUNDS.data_bytes);
      await checkEach([findSample(proxy), ...large.slice(0, 1)], (sample) =>
        checkEach(['Decrypt', 'ReEncrypt'], (kmsOperation) =>
          checkEach(flipEach(sample.ciphertext), (ciphertext) =>
            proxy.refuse(INVALID, 'Decrypt', toDecrypt(proxy, sample, { kmsOperation }), {
              fields: { ciphertext },
            }),
          ),
        ),
      );
      const lengths = ALTERED_LENGTHS.map((data) => ({ lengths: { data } }));
      await refuseInEach(proxy, [...lengths, ...listServed(proxy, 'Decrypt')], (sample) => [
        { ciphertext: flip(sample.ciphertext, -1) },
      ]);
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
    check: checkAad,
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
