import * as fc from 'fast-check';
import {
  attributeKind,
  type P11Attribute,
  type P11AttributeBuffer,
} from '../../../src/protocol/p11/attributes.js';
import { P11_CALLS, callNamed, type P11CallName } from '../../../src/protocol/p11/calls.js';
import {
  getStockMechanisms,
  PARAMETER_KINDS,
  type P11Mechanism,
} from '../../../src/protocol/p11/mechanism.js';
import type { KdfInput, P11Parameter } from '../../../src/protocol/p11/parameter.js';
import { P11_DIALECT, type P11Version, type StockVersion } from '../../../src/protocol/p11/wire.js';

export const STOCK_VERSIONS: readonly StockVersion[] = [0, 1, 2];
export const P11_VERSIONS: readonly P11Version[] = [...STOCK_VERSIONS, P11_DIALECT];
export const P11_NAMES = Object.keys(P11_CALLS) as P11CallName[];

const bytes = (max = 40): fc.Arbitrary<Buffer> =>
  fc.uint8Array({ maxLength: max }).map((value) => Buffer.from(value));
const bytesOrNull = fc.option(bytes(), { nil: null });
const ulong = fc.oneof(
  fc.nat(),
  fc.constantFrom(-2, -1, 0, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER),
);
const word = fc.integer({ min: 0, max: 0xffff_ffff });
const texts = new Map<number, fc.Arbitrary<string>>();
/**
 * Strings without NULs or trailing blanks. Cached, because creating the arbitrary takes longer than
 * generating all its values.
 */
function text(maxLength: number): fc.Arbitrary<string> {
  const trimmed = (value: string): string => value.replaceAll('\0', '').replace(/ +$/, '');
  const made = texts.get(maxLength) ?? fc.string({ maxLength }).map(trimmed);
  texts.set(maxLength, made);
  return made;
}

const ONE_OF_EACH_KIND = [0x1, 0x162, 0x0, 0x161, 0x3, 0x172, 0x110, 0x4000_0600, 0x8000_1234];
const TEMPLATES = [0x4000_0211, 0x4000_0212, 0x4000_0213];

function attributeValue(type: number, depth: number): fc.Arbitrary<P11Attribute['value']> {
  switch (attributeKind(type)) {
    case 'byte':
      return fc.boolean();
    case 'ulong':
      return ulong;
    case 'bytes':
    case 'date':
      return bytesOrNull;
    case 'mechanisms':
      return fc.array(ulong, { maxLength: 5 });
    case 'templates':
      return attributes(depth - 1);
  }
}

/** A template with nested templates up to this depth. */
export function attributes(depth = 3): fc.Arbitrary<P11Attribute[]> {
  const types = depth > 1 ? [...ONE_OF_EACH_KIND, ...TEMPLATES] : ONE_OF_EACH_KIND;
  const one = fc
    .constantFrom(...types)
    .chain((type) =>
      fc
        .option(attributeValue(type, depth), { nil: undefined })
        .map((value): P11Attribute => ({ type, value, length: undefined })),
    );
  return fc.array(one, { maxLength: 4 });
}

/** The attribute buffers that a client of this version asks the server to fill. */
export function capacities(version: P11Version, depth = 3): fc.Arbitrary<P11AttributeBuffer[]> {
  const types = depth > 1 && version > 0 ? [...ONE_OF_EACH_KIND, ...TEMPLATES] : ONE_OF_EACH_KIND;
  const one = fc.tuple(fc.constantFrom(...types), fc.integer({ min: 0, max: 99 }));
  const filled = one.chain(([type, capacity]) =>
    capacity > 0 && attributeKind(type) === 'templates'
      ? capacities(version, depth - 1).map((nested): P11AttributeBuffer => ({
          type,
          capacity,
          nested,
        }))
      : fc.constant<P11AttributeBuffer>({ type, capacity, nested: undefined }),
  );
  return fc.array(filled, { maxLength: 4 });
}

const oaep = { hash: ulong, mgf: ulong, source: ulong, label: bytesOrNull };

const kdfInput: fc.Arbitrary<KdfInput> = fc.oneof(
  fc.record({ type: fc.constant('counter' as const), isLittleEndian: fc.boolean(), bits: ulong }),
  fc.record({
    type: fc.constant('length' as const),
    of: fc.constantFrom('keys' as const, 'segments' as const),
    isLittleEndian: fc.boolean(),
    bits: ulong,
  }),
  fc.record({ type: fc.constant('bytes' as const), value: bytes() }),
);

const PARAMETERS: { [K in P11Parameter['kind']]: fc.Arbitrary<P11Parameter> } = {
  'sign-context': fc.record({
    kind: fc.constant('sign-context' as const),
    hedge: ulong,
    context: bytesOrNull,
    hash: ulong,
  }),
  pss: fc.record({ kind: fc.constant('pss' as const), hash: ulong, mgf: ulong, saltLength: ulong }),
  oaep: fc.record({
    kind: fc.constant('oaep' as const),
    ...oaep,
  }),
  ecdh: fc.record({
    kind: fc.constant('ecdh' as const),
    kdf: ulong,
    sharedData: bytesOrNull,
    publicData: bytesOrNull,
  }),
  iv: fc.record({ kind: fc.constant('iv' as const), iv: bytes(16) }),
  ctr: fc.record({ kind: fc.constant('ctr' as const), bits: ulong, block: bytes(16) }),
  gcm: fc.record({
    kind: fc.constant('gcm' as const),
    iv: bytes(16),
    ivBits: ulong,
    aad: bytesOrNull,
    tagBits: ulong,
  }),
  length: fc.record({ kind: fc.constant('length' as const), length: ulong }),
  bytes: fc.record({ kind: fc.constant('bytes' as const), bytes: bytes() }),
  'rsa-aes': fc.record({
    kind: fc.constant('rsa-aes' as const),
    aesBits: ulong,
    oaep: fc.record(oaep),
  }),
  eddsa: fc.record({
    kind: fc.constant('eddsa' as const),
    isPrehashed: fc.boolean(),
    context: bytesOrNull,
  }),
  kdf: fc.record({
    kind: fc.constant('kdf' as const),
    prf: ulong,
    inputs: fc.array(kdfInput, { maxLength: 4 }),
  }),
  hkdf: fc.record({
    kind: fc.constant('hkdf' as const),
    extracts: fc.boolean(),
    expands: fc.boolean(),
    hash: ulong,
    saltType: ulong,
    salt: bytesOrNull,
    saltKey: ulong,
    info: bytesOrNull,
  }),
};

/** Keyspan's dialect allows any parameter with any mechanism, including vendor mechanisms. */
const ownMechanisms: fc.Arbitrary<P11Mechanism> = fc.record({
  type: fc.integer({ min: 0, max: 0xffff_fffe }),
  parameter: fc.option(fc.oneof(...Object.values(PARAMETERS)), { nil: undefined }),
});

/** A mechanism that a client of this version may send, or none. */
export function mechanisms(version: P11Version): fc.Arbitrary<P11Mechanism | null> {
  const one = version === P11_DIALECT ? ownMechanisms : stockMechanisms(version);
  return fc.oneof({ weight: 9, arbitrary: one }, { weight: 1, arbitrary: fc.constant(null) });
}

function stockMechanisms(version: StockVersion): fc.Arbitrary<P11Mechanism> {
  return fc.constantFrom(...getStockMechanisms(version)).chain((type) => {
    const kind = PARAMETER_KINDS.get(type);
    const without = fc.constant<P11Mechanism>({ type, parameter: undefined });
    if (kind === undefined) return without;
    const filled = PARAMETERS[kind].map((parameter): P11Mechanism => ({ type, parameter }));
    return version < 2 ? filled : fc.oneof(filled, without);
  });
}

function requestValue(token: string, size: number, version: P11Version): fc.Arbitrary<unknown> {
  const byToken: Readonly<Record<string, () => fc.Arbitrary<unknown>>> = {
    y: () => fc.integer({ min: 0, max: 255 }),
    u: () => ulong,
    s: () => text(size).map((value) => fitting(value, size)),
    z: () => text(40),
    ay: () => bytesOrNull,
    fy: () =>
      fc.oneof(
        fc.constant('none'),
        // before version 1, an empty buffer is indistinguishable from no buffer
        fc.integer({ min: version === 0 ? 1 : 0, max: 0xffff_fffe }),
      ),
    fu: () => word,
    aA: () => attributes(),
    fA: () => capacities(version),
    M: () => mechanisms(version),
  };
  return byToken[token]?.() ?? fc.constant(undefined);
}

function replyValue(token: string, size: number): fc.Arbitrary<unknown> {
  const byte = fc.integer({ min: 0, max: 255 });
  const byToken: Readonly<Record<string, () => fc.Arbitrary<unknown>>> = {
    u: () => ulong,
    v: () => fc.record({ major: byte, minor: byte }),
    s: () => text(size).map((value) => fitting(value, size)),
    ay: () => fc.oneof(bytes(), word),
    au: () => fc.oneof(fc.array(ulong, { maxLength: 9 }), word),
    aA: () => attributes(),
    P: () => fc.constantFrom(null, true, false),
    aP: () => bytesOrNull,
  };
  return byToken[token]?.() ?? fc.constant(undefined);
}

/** Truncates a string to fit a field of `size` bytes. A character takes one to four bytes. */
function fitting(value: string, size: number): string {
  let cut = value;
  while (Buffer.byteLength(cut) > size) cut = cut.slice(0, -1);
  return cut.replace(/ +$/, '');
}

/** Arguments of a call as a client of this version sends them. */
export function requestArgs(call: P11CallName, version: P11Version): fc.Arbitrary<unknown[]> {
  const fields = callNamed(call).requestFields;
  return fc.tuple(...fields.map(({ token, size }) => requestValue(token, size, version)));
}

/** Values of a call's reply. */
export function replyValues(call: P11CallName, version: P11Version = 2): fc.Arbitrary<unknown[]> {
  const { reply, ownReply } = callNamed(call);
  const { fields } = version === P11_DIALECT ? ownReply : reply;
  return fc.tuple(...fields.map(({ token, size }) => replyValue(token, size)));
}
