import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import type { CallOutcome } from '../../protocol/hsm/partition-frames.js';
import { callNamed, type P11CallName } from '../../protocol/p11/calls.js';
import type { LibraryCopy } from '../token/instances/library-copy.js';
import { callMemory, WORD_BYTES } from '../token/instances/native-memory.js';
import { refused } from './native-calls.js';

/** CK_TOKEN_INFO is the largest */
const INFO_BYTES = 208;
const VERSION_BYTES = 2;

/** Makes a call that fills a struct, whose fields are those of the protocol's reply. */
export function readInfo(
  library: LibraryCopy,
  call: P11CallName,
  args: readonly number[],
): CallOutcome {
  using memory = callMemory;
  // zeroed: for some mechanisms, SoftHSM2 adds to the flags that are already in the struct
  const info = memory.allocate(INFO_BYTES);
  const rv = library.call(call, [...args, info.address]);
  if (rv !== CKR.OK) return refused(rv);
  const bytes = info.bytes(INFO_BYTES);
  let at = 0;
  const values = callNamed(call).reply.fields.map(({ token, size }) => {
    if (token === 'u') {
      const index = Math.ceil(at / WORD_BYTES);
      at = (index + 1) * WORD_BYTES;
      return info.word(index);
    }
    const field = bytes.subarray(at, (at += token === 'v' ? VERSION_BYTES : size));
    if (token === 'v') return { major: field[0], minor: field[1] };
    return field.toString().replace(/ +$/, '');
  });
  return { rv, values };
}

export function listMechanisms(library: LibraryCopy, slot: number): number[] {
  using memory = callMemory;
  const max = LIMITS.p11_mechanisms_max;
  const [list, count] = [memory.allocate(max * WORD_BYTES), memory.words([max])];
  library.require('C_GetMechanismList', [slot, list.address, count.address]);
  return list.words(count.word());
}
