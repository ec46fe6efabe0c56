import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import type { CallOutcome } from '../../protocol/hsm/partition-frames.js';
import type { P11Attribute, P11AttributeBuffer } from '../../protocol/p11/attributes.js';
import {
  callNamed,
  type P11Arg,
  type P11CallName,
  type P11BufferSize,
} from '../../protocol/p11/calls.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import { NO_POINTER } from '../../protocol/p11/wire.js';
import { clearOpensslErrors } from '../token/ckr.js';
import type { LibraryCopy } from '../token/instances/library-copy.js';
import {
  callMemory,
  NativeMemory,
  WORD_BYTES,
  type Block,
} from '../token/instances/native-memory.js';
import { writeMechanism } from './native-mechanisms.js';
import { AttributeBuffers, writeTemplate } from './native-templates.js';

/** C_GetAttributeValue fills the template despite these errors. */
const PARTIAL: ReadonlySet<number> = new Set([
  CKR.ATTRIBUTE_SENSITIVE,
  CKR.ATTRIBUTE_TYPE_INVALID,
  CKR.BUFFER_TOO_SMALL,
]);

export const refused = (rv: number): CallOutcome => ({ rv, values: [] });

/** Builds the C arguments of a call from its signature in the protocol, and reads its results. */
class NativeCall {
  readonly words: number[] = [];
  readonly #memory: NativeMemory;
  readonly #numbers: Block | undefined;
  readonly #count: number = 0;
  #output: { readonly data: Block | undefined; readonly length: Block } | undefined;
  #attributes: AttributeBuffers | undefined;

  constructor(memory: NativeMemory, name: P11CallName, args: readonly P11Arg[]) {
    this.#memory = memory;
    const { requestFields, reply } = callNamed(name);
    for (let i = 0; i < requestFields.length; i += 1) {
      this.#add(requestFields[i]?.token, args[i] as P11Arg);
    }
    // no callback for notifications
    if (name === 'C_OpenSession') this.words.push(0, 0);
    // C_GenerateRandom takes the length by value, not by pointer
    if (name === 'C_GenerateRandom') this.words[2] = this.#output?.length.word() ?? 0;
    if (this.#attributes) return;
    this.#count = reply.fields.filter(({ token }) => token === 'u').length;
    if (this.#count === 0) return;
    // one handle, two handles, or the fields of CK_SESSION_INFO
    this.#numbers = memory.allocate(this.#count * WORD_BYTES);
    this.words.push(this.#numbers.address);
    if (name === 'C_GenerateKeyPair') this.words.push(this.#numbers.address + WORD_BYTES);
  }

  #add(token: string | undefined, arg: P11Arg): void {
    const memory = this.#memory;
    if (token === 'u') this.words.push(arg as number);
    else if (token === 'M') this.words.push(writeMechanism(memory, arg as P11Mechanism | null));
    else if (arg === NO_POINTER) this.words.push(0, 0);
    else if (token === 'fy') this.#addOutput(arg as P11BufferSize);
    else if (token === 'ay') {
      const bytes = arg as Uint8Array | null;
      this.words.push(memory.copy(bytes), bytes?.length ?? 0);
    } else if (token === 'aA') {
      const template = arg as readonly P11Attribute[];
      this.words.push(writeTemplate(memory, template), template.length);
    } else {
      const capacities = arg as readonly P11AttributeBuffer[];
      this.#attributes = new AttributeBuffers(memory, capacities);
      this.words.push(this.#attributes.address, capacities.length);
    }
  }

  #addOutput(capacity: P11BufferSize): void {
    const size = capacity === 'none' ? 0 : Math.min(capacity, LIMITS.p11_body_max_bytes);
    const data = capacity === 'none' ? undefined : this.#memory.allocate(size);
    this.#output = { data, length: this.#memory.words([size]) };
    this.words.push(data?.address ?? 0, this.#output.length.address);
  }

  /**
   * Reads the results. The protocol reports a buffer that is too small as a success that carries
   * only the required length.
   */
  read(rv: number): CallOutcome {
    if (this.#attributes && (rv === CKR.OK || PARTIAL.has(rv))) {
      return { rv: CKR.OK, values: [this.#attributes.read(), rv] };
    }
    if (this.#output && (rv === CKR.OK || rv === CKR.BUFFER_TOO_SMALL)) {
      const { data, length } = this.#output;
      const value = data && rv === CKR.OK ? data.bytes(length.word()) : length.word();
      return { rv: CKR.OK, values: [value] };
    }
    if (rv === CKR.OK) return { rv, values: this.#numbers?.words(this.#count) ?? [] };
    clearOpensslErrors();
    return refused(rv);
  }
}

/** Runs a protocol call on a copy of SoftHSM2. */
export function callNative(
  library: LibraryCopy,
  name: P11CallName,
  args: readonly P11Arg[],
): CallOutcome {
  using memory = callMemory;
  const call = new NativeCall(memory, name, args);
  return call.read(library.call(name, call.words));
}

/** Like `callNative`, but runs in another thread so that the HSM's main thread is not blocked. */
export async function callNativeInThread(
  library: LibraryCopy,
  name: P11CallName,
  args: readonly P11Arg[],
): Promise<CallOutcome> {
  using memory = new NativeMemory();
  const call = new NativeCall(memory, name, args);
  return call.read(await library.callInThread(name, call.words));
}
