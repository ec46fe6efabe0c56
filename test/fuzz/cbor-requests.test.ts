import { Encoder } from 'cbor-x';
import { expect, test } from 'vitest';
import { RPC_V2_CBOR } from '../../src/aws/endpoint/cbor-codec.js';
import { parseKmsRequest } from '../../src/aws/kms/action-table.js';
import { decodeCborItem } from '../../src/core/cbor/decode.js';
import { isKeyspanError } from '../../src/core/errors.js';
import { LIMITS } from '../../src/core/limits.js';
import { KMS_ACTIONS, type KmsAction } from '../../src/protocol/aws/kms.js';
import { minimalParams } from '../support/aws/minimal-params.js';
import {
  Dice,
  flippedBytes,
  fuzzFrames,
  fuzzSeed,
  mutatedBytes,
} from '../support/faults/mutation.js';

const HEAD = {
  method: 'POST',
  target: '/',
  headers: new Map([['content-type', ['application/cbor']]]),
};
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

/** @returns the error's code, or the error itself if a caller would get InternalFailure */
function read(action: KmsAction, body: Uint8Array): unknown {
  try {
    parseKmsRequest(action, RPC_V2_CBOR.parse(body, HEAD), RPC_V2_CBOR.encoding);
    return 'accepted';
  } catch (error) {
    return isKeyspanError(error) ? error.code : error;
  }
}

test('a damaged body is either accepted or refused as invalid', () => {
  const dice = new Dice(fuzzSeed());
  const encoder = new Encoder({ useRecords: false, tagUint8Array: false });
  // a time, chunked strings and containers of indefinite length, in a field that is ignored
  const unusual = hex('9f c1fb41d9000000100000 7f616162c3a9ff 5f4101ff bf6161f93c00ff ff');
  const bodies = (Object.keys(KMS_ACTIONS) as KmsAction[]).map((action) => {
    const plain = encoder.encode({ ...minimalParams(action), last: 0 });
    return [action, Buffer.concat([plain.subarray(0, -1), unusual])] as const;
  });
  const outcomes = new Set<unknown>();
  for (let left = fuzzFrames(); left > 0; left -= 1) {
    const [action, body] = dice.pick(bodies);
    outcomes.add(read(action, dice.pick([mutatedBytes, flippedBytes])(dice, body)));
  }
  expect(outcomes, `FUZZ_SEED=${fuzzSeed()}`).toEqual(
    new Set(['accepted', 'SerializationException', 'ValidationException']),
  );
});

const filled = (start: string, repeated: string): Buffer =>
  Buffer.concat([hex(start), Buffer.alloc(LIMITS.request_size_max_bytes, hex(repeated))]);

test.each([
  ['nested lists', filled('', '81'), 'too deep'],
  ['nested maps', filled('', 'bf6161'), 'too deep'],
  ['nested tags', filled('', 'c1'), 'not a number'],
  ['nested chunks', filled('', '7f'), 'length is missing'],
  ['endless empty chunks', filled('5f', '40'), 'too many'],
  ['endless empty strings', filled('9f', '60'), 'too many'],
  ['a chunk of another type', hex('7f 4161 ff'), 'another type'],
  ['a character across chunks', hex('7f 61c3 61a9 ff'), 'not UTF-8'],
  ['a list of 2^64 items', hex('9b ffffffffffffffff 00'), 'truncated'],
  ['a string of 2^64 bytes', hex('5b ffffffffffffffff 00'), 'truncated'],
  ['a huge integer', filled('c2 5a00040000', 'ff'), 'not supported'],
  ['shared values', hex('d81c 81 d81d 00'), 'not supported'],
  ['a string as a time', hex('c1 6131'), 'not a number'],
])('the decoder refuses %s', (_, body, reason) => {
  expect(() => decodeCborItem(body, 'smithy')).toThrow(reason);
});
