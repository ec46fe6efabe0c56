import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import { TOKEN_LABEL_BYTES, type CallOutcome } from '../../protocol/hsm/partition-frames.js';
import { callNamed, type P11CallName } from '../../protocol/p11/calls.js';
import type { LibraryCopy } from '../../token/instances/library-copy.js';
import { callMemory, NativeMemory, WORD_BYTES } from '../../token/instances/native-memory.js';
import { refused } from './native-calls.js';

/** the position of the serial number among the values of C_GetTokenInfo */
export const TOKEN_SERIAL = 3;
/** CK_TOKEN_INFO is the largest */
const INFO_BYTES = 208;
const VERSION_BYTES = 2;

/** Makes a call that fills a struct, whose fields are those of the protocol's reply. */
function readInfo(library: LibraryCopy, call: P11CallName, args: readonly number[]): CallOutcome {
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

/** @param capacity 0 requests the count */
function readList(
  library: LibraryCopy,
  call: P11CallName,
  { slot, capacity }: { slot: number; capacity: number },
): CallOutcome {
  using memory = callMemory;
  const size = Math.min(capacity, LIMITS.directory_slots_max);
  const [list, count] = [memory.allocate(size * WORD_BYTES), memory.words([size])];
  const rv = library.call(call, [slot, size > 0 ? list.address : 0, count.address]);
  if (rv !== CKR.OK && rv !== CKR.BUFFER_TOO_SMALL) return refused(rv);
  const isFilled = rv === CKR.OK && size > 0;
  return { rv: CKR.OK, values: [isFilled ? list.words(count.word()) : count.word()] };
}

/**
 * Runs a call about the library, its slots or their tokens on a copy of SoftHSM2. The value of
 * C_InitToken is the token's serial number.
 */
export function callSlots(
  library: LibraryCopy,
  fields: Omit<HsmFields<'directory-call'>, 'mount'>,
): CallOutcome {
  const { call, slot, number = 0, pin = null, label } = fields;
  switch (call) {
    case 'C_GetInfo':
      return readInfo(library, call, []);
    case 'C_GetSlotInfo':
    case 'C_GetTokenInfo':
      return readInfo(library, call, [slot]);
    case 'C_GetMechanismInfo':
      return readInfo(library, call, [slot, number]);
    case 'C_GetSlotList':
    case 'C_GetMechanismList':
      return readList(library, call, { slot, capacity: number });
    case 'C_InitToken': {
      using memory = new NativeMemory();
      const name = memory.copy(label ?? Buffer.alloc(TOKEN_LABEL_BYTES));
      const rv = library.call(call, [slot, memory.copy(pin), pin?.length ?? 0, name]);
      if (rv !== CKR.OK) return refused(rv);
      return { rv, values: [readInfo(library, 'C_GetTokenInfo', [slot]).values[TOKEN_SERIAL]] };
    }
  }
}
