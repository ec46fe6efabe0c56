import { asBuffer } from '../../core/bytes.js';
import { CKA, CKK, CKO } from '../../core/pkcs11.js';
import type { NativeTemplate } from './cryptoki.js';
import type { KeyKind } from './key-kind.js';

/** On the token, or in memory until the session closes. */
export type Place = 'token' | 'session';

export interface KeyPlacement {
  readonly place: Place;
  /** the key's first record, stored in CKA_ID because objects are written once */
  readonly recordBytes?: Uint8Array;
  readonly label?: string;
}

const AES_256_BYTES = 32;

/** What the token must know of a key: its class, type and usage attributes. */
interface TokenKey {
  readonly class: number;
  readonly type: number;
  readonly uses: NativeTemplate;
}

/**
 * The template of a user's key on the token. Regardless of the attributes that users see, the key
 * is sensitive, extractable, and wrappable only by trusted keys, so that only `mask-wrap` can wrap
 * it. The HSM's authority decides what users may do with the key.
 */
function storedTemplate({ class: of, type, uses }: TokenKey, key: KeyPlacement): NativeTemplate {
  const template: NativeTemplate = [
    { type: CKA.CLASS, value: of },
    { type: CKA.KEY_TYPE, value: type },
    { type: CKA.TOKEN, value: key.place === 'token' },
    { type: CKA.PRIVATE, value: true },
    { type: CKA.SENSITIVE, value: true },
    { type: CKA.EXTRACTABLE, value: true },
    { type: CKA.WRAP_WITH_TRUSTED, value: true },
    ...uses,
  ];
  if (key.recordBytes) template.push({ type: CKA.ID, value: asBuffer(key.recordBytes) });
  if (key.label !== undefined) template.push({ type: CKA.LABEL, value: key.label });
  return template;
}

const allowed = (type: number): NativeTemplate[number] => ({ type, value: true });
const forbidden = (type: number): NativeTemplate[number] => ({ type, value: false });

const AES_KEY: TokenKey = {
  class: CKO.SECRET_KEY,
  type: CKK.AES,
  uses: [
    ...[CKA.ENCRYPT, CKA.DECRYPT, CKA.SIGN, CKA.VERIFY].map(allowed),
    ...[CKA.WRAP, CKA.UNWRAP, CKA.DERIVE].map(forbidden),
  ],
};

const PRIVATE_KEYS: Readonly<Record<'rsa' | 'ec', TokenKey>> = {
  rsa: {
    class: CKO.PRIVATE_KEY,
    type: CKK.RSA,
    uses: [CKA.SIGN, CKA.DECRYPT, CKA.UNWRAP].map(allowed),
  },
  ec: { class: CKO.PRIVATE_KEY, type: CKK.EC, uses: [CKA.SIGN, CKA.DERIVE].map(allowed) },
};

export const storedAesKey = (key: KeyPlacement): NativeTemplate => storedTemplate(AES_KEY, key);

/** The template of a user's key on the token. */
export const storedKey = (kind: KeyKind, key: KeyPlacement): NativeTemplate =>
  storedTemplate(kind.class === 'secret-key' ? AES_KEY : PRIVATE_KEYS[kind.type], key);

/** Adds CKA_VALUE_LEN, which AES generation requires and unwrapping forbids. */
export function withAes256Length(template: NativeTemplate): NativeTemplate {
  return withLength(template, AES_256_BYTES);
}

export const withLength = (template: NativeTemplate, lengthBytes: number): NativeTemplate => [
  ...template,
  { type: CKA.VALUE_LEN, value: lengthBytes },
];

/** Adapts a template for a temporary session object that any key may wrap. */
export const withoutTrustedWrapping = (template: NativeTemplate): NativeTemplate =>
  template.filter(({ type }) => type !== CKA.WRAP_WITH_TRUSTED);

/**
 * Adapts a template for a working copy. It is public because SoftHSM encrypts the values of private
 * objects in memory and decrypts them on every use.
 */
export const asPublicObject = (template: NativeTemplate): NativeTemplate =>
  template.map((attribute) =>
    attribute.type === CKA.PRIVATE ? { type: CKA.PRIVATE, value: false } : attribute,
  );

/** The template of a private data object. It is created in memory, then copied to the token. */
export function storedData(data: {
  application: string;
  label: string;
  value: Uint8Array;
}): NativeTemplate {
  return [
    { type: CKA.CLASS, value: CKO.DATA },
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: true },
    { type: CKA.APPLICATION, value: data.application },
    { type: CKA.LABEL, value: data.label },
    { type: CKA.VALUE, value: asBuffer(data.value) },
  ];
}

/** The value of CKA_ALLOWED_MECHANISMS: mechanism numbers as native CK_ULONG. */
export function allowedMechanisms(...mechanisms: number[]): Buffer {
  return Buffer.from(BigUint64Array.from(mechanisms, BigInt).buffer);
}
