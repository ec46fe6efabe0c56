import { once } from 'node:events';
import { createConnection } from 'node:net';
import type { Duplex } from 'node:stream';
import { CKA, CKF, CKR, CKU } from '../../../src/core/pkcs11.js';
import {
  attributeKind,
  type P11Attribute,
  type P11AttributeBuffer,
} from '../../../src/protocol/p11/attributes.js';
import type { P11Args, P11BufferSize } from '../../../src/protocol/p11/calls.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import type { P11Version } from '../../../src/protocol/p11/wire.js';
import { P11Connection, P11Error } from './p11-connection.js';

export interface P11ClientSettings {
  /** the protocol version to offer; defaults to the newest */
  readonly offer?: P11Version;
  /** if false, the caller must call C_Initialize */
  readonly initialize?: boolean;
}

/** How to run an operation: single-part, or multi-part in pieces of `pieceBytes`. */
export interface P11Pieces {
  readonly pieceBytes?: number;
}

type CipherInput = [
  session: number,
  mechanism: P11Mechanism,
  key: number,
  data: Uint8Array,
  pieces?: P11Pieces,
];

/** larger than any result in the tests */
const BUFFER_BYTES = 65_536;

/** A PKCS #11 client with one method for each common sequence of calls. */
export class P11Client extends P11Connection {
  /** Connects to a unix socket, agrees on a version and calls C_Initialize. */
  static async connect(path: string, settings: P11ClientSettings = {}): Promise<P11Client> {
    const socket = createConnection(path);
    await once(socket, 'connect');
    return P11Client.over(socket, settings);
  }

  /** Like `connect`, but over a stream that is already connected. */
  static async over(stream: Duplex, settings: P11ClientSettings = {}): Promise<P11Client> {
    const client = new P11Client(stream, settings.offer ?? 2);
    if (settings.initialize !== false) await client.initialize();
    return client;
  }

  // Slots and sessions

  async slots(tokenPresent = true): Promise<readonly number[]> {
    const present = tokenPresent ? 1 : 0;
    const [count] = await this.call('C_GetSlotList', [present, 0]);
    const [slots] = await this.call('C_GetSlotList', [present, resultLength(count)]);
    return requireList(slots);
  }

  async mechanisms(slot: number): Promise<readonly number[]> {
    const [count] = await this.call('C_GetMechanismList', [slot, 0]);
    const [types] = await this.call('C_GetMechanismList', [slot, resultLength(count)]);
    return requireList(types);
  }

  /** Opens a session, which is read-write unless `flags` say otherwise. */
  async open(slot: number, flags = CKF.SERIAL_SESSION | CKF.RW_SESSION): Promise<number> {
    return (await this.call('C_OpenSession', [slot, flags]))[0];
  }

  async login(session: number, pin: string, user: number = CKU.USER): Promise<void> {
    await this.call('C_Login', [session, user, Buffer.from(pin)]);
  }

  async logout(session: number): Promise<void> {
    await this.call('C_Logout', [session]);
  }

  // Objects

  async find(
    session: number,
    template: readonly P11Attribute[] = [],
    max = 1_000,
  ): Promise<number[]> {
    await this.call('C_FindObjectsInit', [session, template]);
    const found: number[] = [];
    for (;;) {
      const [some] = await this.call('C_FindObjects', [session, max]);
      const objects = requireList(some);
      found.push(...objects);
      if (objects.length === 0) break;
    }
    await this.call('C_FindObjectsFinal', [session]);
    return found;
  }

  create(session: number, template: readonly P11Attribute[]): Promise<number> {
    return this.call('C_CreateObject', [session, template]).then(first);
  }

  copy(session: number, object: number, template: readonly P11Attribute[]): Promise<number> {
    return this.call('C_CopyObject', [session, object, template]).then(first);
  }

  async destroy(session: number, object: number): Promise<void> {
    await this.call('C_DestroyObject', [session, object]);
  }

  async setAttributes(
    session: number,
    object: number,
    template: readonly P11Attribute[],
  ): Promise<void> {
    await this.call('C_SetAttributeValue', [session, object, template]);
  }

  /** Makes one C_GetAttributeValue call, and returns the attributes and the call's return code. */
  async attributesInto(
    session: number,
    object: number,
    capacities: readonly P11AttributeBuffer[],
  ): Promise<{ attributes: readonly P11Attribute[]; rv: number }> {
    const [attributes, rv] = await this.call('C_GetAttributeValue', [session, object, capacities]);
    return { attributes, rv };
  }

  /**
   * Reads attributes as applications do: first their lengths, then their values. Sensitive or
   * missing attributes have the value `undefined`.
   */
  async getAttributes(
    session: number,
    object: number,
    types: readonly number[],
  ): Promise<P11Attribute[]> {
    const asked = types.map((type) => ({ type, capacity: 0 }));
    const sizes = await this.attributesInto(session, object, asked);
    const capacities = sizes.attributes
      .filter(({ value }) => value !== undefined)
      .map((attribute) => ({ type: attribute.type, capacity: requiredSize(attribute) }));
    const filled = capacities.length === 0 ? [] : await this.#fill(session, object, capacities);
    return types.map(
      (type) => filled.find((one) => one.type === type) ?? { type, value: undefined },
    );
  }

  async #fill(
    session: number,
    object: number,
    capacities: readonly P11AttributeBuffer[],
  ): Promise<readonly P11Attribute[]> {
    const wanted = capacities.filter(({ capacity }) => capacity > 0);
    const empty = capacities.filter(({ capacity }) => capacity === 0);
    const none = empty.map(({ type }) => ({ type, value: new Uint8Array(0) }));
    if (wanted.length === 0) return none;
    const { attributes } = await this.attributesInto(session, object, wanted);
    return [...attributes, ...none];
  }

  /** Reads the value of one attribute in a single call, with a buffer of `room` bytes. */
  async attribute(session: number, object: number, type: number, capacity = BUFFER_BYTES) {
    const fixed = {
      byte: 1,
      ulong: 8,
      date: 8,
      bytes: capacity,
      mechanisms: capacity,
      templates: capacity,
    };
    const capacities = [{ type, capacity: fixed[attributeKind(type)] }];
    return (await this.attributesInto(session, object, capacities)).attributes[0]?.value;
  }

  /** Reads the CKA_VALUE of a key or data object. */
  async readValue(session: number, object: number): Promise<Buffer> {
    return Buffer.from((await this.attribute(session, object, CKA.VALUE)) as Uint8Array);
  }

  label(session: number, object: number): Promise<string> {
    return this.attribute(session, object, CKA.LABEL).then((value) =>
      value instanceof Uint8Array ? Buffer.from(value).toString() : '',
    );
  }

  // Keys

  generateKey(
    session: number,
    mechanism: P11Mechanism,
    template: readonly P11Attribute[],
  ): Promise<number> {
    return this.call('C_GenerateKey', [session, mechanism, template]).then(first);
  }

  async generateKeyPair(
    session: number,
    mechanism: P11Mechanism,
    templates: {
      readonly publicKey: readonly P11Attribute[];
      readonly privateKey: readonly P11Attribute[];
    },
  ): Promise<{ publicKey: number; privateKey: number }> {
    const { publicKey, privateKey } = templates;
    const args: P11Args<'C_GenerateKeyPair'> = [session, mechanism, publicKey, privateKey];
    const [ofPublic, ofPrivate] = await this.call('C_GenerateKeyPair', args);
    return { publicKey: ofPublic, privateKey: ofPrivate };
  }

  async wrap(
    session: number,
    mechanism: P11Mechanism,
    keys: { readonly wrapping: number; readonly key: number },
    capacity: P11BufferSize = BUFFER_BYTES,
  ): Promise<Uint8Array> {
    const { wrapping, key } = keys;
    return requireBytes(
      (await this.call('C_WrapKey', [session, mechanism, wrapping, key, capacity]))[0],
    );
  }

  unwrap(
    session: number,
    mechanism: P11Mechanism,
    given: { readonly unwrapping: number; readonly wrapped: Uint8Array },
    template: readonly P11Attribute[],
  ): Promise<number> {
    const { unwrapping, wrapped } = given;
    const args: P11Args<'C_UnwrapKey'> = [session, mechanism, unwrapping, wrapped, template];
    return this.call('C_UnwrapKey', args).then(first);
  }

  /** Calls C_DeriveKey, or C_DeriveKey2 if the negotiated version has it. */
  async derive(
    session: number,
    mechanism: P11Mechanism,
    baseKey: number,
    template: readonly P11Attribute[],
  ): Promise<number> {
    const args: P11Args<'C_DeriveKey'> = [session, mechanism, baseKey, template];
    if (this.version < 2) return (await this.call('C_DeriveKey', args))[0];
    const [rv, , key] = await this.call('C_DeriveKey2', args);
    if (rv !== CKR.OK) throw new P11Error('C_DeriveKey2', rv);
    return key;
  }

  // Cryptographic operations

  async sign(
    session: number,
    mechanism: P11Mechanism,
    key: number,
    data: Uint8Array,
    pieces: P11Pieces = {},
  ): Promise<Uint8Array> {
    await this.call('C_SignInit', [session, mechanism, key]);
    return await this.#result('C_Sign', session, data, pieces);
  }

  /** @throws P11Error CKR_SIGNATURE_INVALID */
  async verify(
    session: number,
    mechanism: P11Mechanism,
    key: number,
    signed: { readonly data: Uint8Array; readonly signature: Uint8Array },
    { pieceBytes }: P11Pieces = {},
  ): Promise<void> {
    const { data, signature } = signed;
    await this.call('C_VerifyInit', [session, mechanism, key]);
    if (pieceBytes === undefined) {
      await this.call('C_Verify', [session, data, signature]);
      return;
    }
    for (const piece of splitIntoPieces(data, pieceBytes)) {
      await this.call('C_VerifyUpdate', [session, piece]);
    }
    await this.call('C_VerifyFinal', [session, signature]);
  }

  encrypt(...input: CipherInput): Promise<Uint8Array> {
    return this.#cipher('C_Encrypt', ...input);
  }

  decrypt(...input: CipherInput): Promise<Uint8Array> {
    return this.#cipher('C_Decrypt', ...input);
  }

  async digest(
    session: number,
    mechanism: P11Mechanism,
    data: Uint8Array,
    pieces: P11Pieces = {},
  ): Promise<Uint8Array> {
    await this.call('C_DigestInit', [session, mechanism]);
    return await this.#result('C_Digest', session, data, pieces);
  }

  async #result(
    call: 'C_Sign' | 'C_Digest',
    session: number,
    data: Uint8Array,
    { pieceBytes }: P11Pieces,
  ): Promise<Uint8Array> {
    if (pieceBytes === undefined) {
      return requireBytes((await this.call(call, [session, data, BUFFER_BYTES]))[0]);
    }
    for (const piece of splitIntoPieces(data, pieceBytes)) {
      await this.call(`${call}Update`, [session, piece]);
    }
    return requireBytes((await this.call(`${call}Final`, [session, BUFFER_BYTES]))[0]);
  }

  async #cipher(
    call: 'C_Encrypt' | 'C_Decrypt',
    ...[session, mechanism, key, data, { pieceBytes } = {}]: CipherInput
  ): Promise<Uint8Array> {
    await this.call(`${call}Init`, [session, mechanism, key]);
    const capacity = data.length + BUFFER_BYTES;
    if (pieceBytes === undefined) {
      return requireBytes((await this.call(call, [session, data, capacity]))[0]);
    }
    const parts: Uint8Array[] = [];
    for (const piece of splitIntoPieces(data, pieceBytes)) {
      parts.push(requireBytes((await this.call(`${call}Update`, [session, piece, capacity]))[0]));
    }
    parts.push(requireBytes((await this.call(`${call}Final`, [session, capacity]))[0]));
    return Buffer.concat(parts);
  }

  async random(session: number, length: number): Promise<Uint8Array> {
    const capacity = length === 0 ? 'none' : length;
    return requireBytes((await this.call('C_GenerateRandom', [session, capacity]))[0]);
  }
}

const first = ([value]: readonly [number, ...unknown[]]): number => value;

/** Returns the bytes of a result, and throws if the server returned only a length. */
export function requireBytes(value: Uint8Array | number): Uint8Array {
  if (typeof value !== 'number') return value;
  throw new Error(`the response has only a length (${value} bytes) and no data`);
}

function requireList(value: readonly number[] | number): readonly number[] {
  if (typeof value !== 'number') return value;
  throw new Error(`the response has only a count (${value} items) and no list`);
}

const resultLength = (value: readonly number[] | number): number =>
  typeof value === 'number' ? value : value.length;

/** The buffer size that an attribute needs, according to the reply to a length query. */
function requiredSize({ type, value, length }: P11Attribute): number {
  const fixed = { byte: 1, ulong: 8 } as const;
  const kind = attributeKind(type);
  if (kind === 'byte' || kind === 'ulong') return fixed[kind];
  return length ?? (value instanceof Uint8Array ? value.length : 0);
}

function* splitIntoPieces(data: Uint8Array, pieceBytes: number): Generator<Uint8Array> {
  for (let at = 0; at < data.length; at += pieceBytes) yield data.subarray(at, at + pieceBytes);
}
