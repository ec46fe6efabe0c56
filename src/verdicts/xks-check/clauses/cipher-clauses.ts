// What can be seen of AES-GCM without the key: it hides the data, and never repeats an IV.
import { asBuffer, formatBase64 } from '../../../core/bytes.js';
import type { Clause } from '../clause.js';
import { checkTogether, createData, encrypt, findSample, toEncrypt } from '../kms-calls.js';
import { requireThat, Untested } from '../outcomes.js';
import type { Probe, Sample } from '../probe.js';
import { readKeyStream } from '../saved-run.js';
import { listServed } from '../variations.js';

const needs = ['decrypt'];
const FURTHER_IVS = 32;
/** Random data of this length has about 251 of the 256 byte values, and never only 200. */
const ZEROS = { bytes: 1_024, values_min: 200 };
const PIECE_BYTES = 8;
/** An IV in which fewer bytes change may be a counter, or may repeat soon. */
const VARYING_BYTES_MIN = 6;

const toHex = (bytes: Uint8Array): string => asBuffer(bytes).toString('hex');

const formatMetadata = ({ ciphertextMetadata }: Sample): string =>
  toHex(ciphertextMetadata ?? new Uint8Array());

/** Whether two ciphertexts have the same IV, and nothing shows that their keys differ. */
export function sharesIv(one: Sample, other: Sample): boolean {
  if (!asBuffer(one.initializationVector).equals(other.initializationVector)) return false;
  // a few bytes of two key streams can match by chance, so then the metadata must match too
  const isShort = Math.min(one.plaintext.length, other.plaintext.length) < PIECE_BYTES;
  if (isShort && formatMetadata(one) !== formatMetadata(other)) return false;
  const stream = readKeyStream(other);
  return readKeyStream(one).every((byte, at) => at >= stream.length || byte === stream[at]);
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
      const variations = [undefined, ...listServed(proxy, 'Encrypt')];
      const requests = Array.from({ length: FURTHER_IVS }, (_, at) => {
        const { caller, lengths } = variations[at % variations.length] ?? {};
        return toEncrypt(proxy, lengths ? createData(lengths) : data, caller);
      });
      await checkTogether(proxy, requests, (request) => encrypt(proxy, request));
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
        proxy.cryptographyNotes.add(
          `Only ${length} of the IV's bytes changed. Make sure that it never repeats.`,
        );
    },
  },
];
