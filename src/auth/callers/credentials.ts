import { isRegion } from '../../core/arn.js';
import type { RuleBreach } from '../../core/call.js';
import { decodeCborItem } from '../../core/cbor/decode.js';
import { encodeCborItem } from '../../core/cbor/encode.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  deriveSigningKey,
  signWith,
  writeScope,
  type Scope,
  type Sign,
} from '../../protocol/aws/signing.js';
import { readPrincipal, type Principal } from '../principal.js';

/** A key for AWS Signature Version 4. */
export interface SigningKey {
  readonly id: string;
  /** the secret access key, UTF-8 encoded */
  readonly secret: Uint8Array;
}

/** A long-term or temporary credential of a principal. */
export interface AccessKey extends SigningKey {
  readonly principal: Principal;
  /** the rule that a request breaks by the way in which it has presented this key */
  readonly breach?: RuleBreach;
  /** set if `--auth any` has accepted the key without a look at the signature */
  readonly isUnverified?: true;
}

/** A stored long-term credential. */
export interface StoredAccessKey extends AccessKey {
  readonly active: boolean;
  /** simulated time in seconds since 1970 */
  readonly createdAt: number;
}

/** The signer of a request, and the region that the signature names. */
export interface Signer<Key extends SigningKey = AccessKey> {
  readonly key: Key;
  readonly region: string;
  /** the session token that came with the key */
  readonly token: string | undefined;
}

/** Looks up the access key of a signature. This runs for every request, so it must not do I/O. */
export interface AccessKeys<Key extends SigningKey = AccessKey> {
  /**
   * @param token the session token of the request
   * @throws ExpiredTokenException; UnrecognizedClientException for a deactivated key
   */
  find(id: string, token?: string): Key | undefined;
  /**
   * Returns a substitute for an unknown access key, whose signature is then not verified. If
   * absent, unknown keys are rejected.
   */
  unknownKey?(id: string): Key;
  /** The signer assumed for unsigned requests. If absent, they are rejected. */
  readonly unsigned?: Signer<Key>;
  /** whether every request is in the region of `unsigned` */
  readonly isSingleRegion?: boolean;
}

/**
 * The region of a signature, or undefined if it is invalid. Where any credentials are accepted, a
 * made-up region such as `local` stands for the installation's.
 */
export const resolveRegion = (keys: AccessKeys<SigningKey>, signed: string): string | undefined =>
  isRegion(signed) && !keys.isSingleRegion ? signed : keys.unsigned?.region;

export const INVALID_TOKEN = 'The security token included in the request is invalid.';

/** version 1 was only used for the root, and has neither `active` nor `createdAt` */
const VERSION = 2;

/** Encodes an access key for the store. The value contains the secret and must be encrypted. */
export function encodeAccessKey(key: StoredAccessKey): Uint8Array {
  const { secret, principal, active, createdAt } = key;
  return encodeCborItem({ v: VERSION, principal: principal.arn, secret, active, createdAt });
}

/** @throws StoreCorrupt */
export function decodeAccessKey(id: string, value: Uint8Array): StoredAccessKey {
  const fields = decodeCborItem(value) as Record<string, unknown>;
  const { v, principal: arn, secret, active = v === 1, createdAt = 0 } = fields;
  const principal = typeof arn === 'string' ? readPrincipal(arn) : undefined;
  const known = v === 1 || v === VERSION;
  const isValid = typeof active === 'boolean' && typeof createdAt === 'number';
  if (!known || !isValid || !principal || !(secret instanceof Uint8Array)) {
    throw new KeyspanError('StoreCorrupt', `The access key ${id} cannot be read.`);
  }
  return { id, secret, principal, active, createdAt };
}

/** A signing key for one day, region and service. */
export interface ScopeSigner {
  /** the scope in the string to sign */
  readonly text: string;
  readonly sign: Sign;
}

const signers = new WeakMap<SigningKey, Map<string, ScopeSigner>>();

/** Signing keys are cached per access key, because a client signs all day in one scope. */
export function signerFor(key: SigningKey, scope: Scope): ScopeSigner {
  const known = signers.get(key) ?? new Map<string, ScopeSigner>();
  signers.set(key, known);
  const text = writeScope(scope);
  let signer = known.get(text);
  if (signer) return signer;
  signer = { text, sign: signWith(deriveSigningKey(key.secret, scope)) };
  if (known.size >= LIMITS.signing_keys_max) known.clear();
  known.set(text, signer);
  return signer;
}
