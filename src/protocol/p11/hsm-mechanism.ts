import { HASHES, hashNamed, hashOfMgf } from '../../core/cryptography/hashes.js';
import { findPreHash } from '../../core/cryptography/pre-hashes.js';
import { LIMITS } from '../../core/limits.js';
import { CKM } from '../../core/pkcs11.js';
import type { HsmFields } from '../hsm/frames.js';
import { MECHANISMS, blockBytes, type MechanismInfo } from './mechanism-table.js';
import type { P11Mechanism, P11Parameter } from './mechanism.js';

/** A mechanism and its parameters in the HSM's format. */
export type FrameMechanism = HsmFields<'p11-cipher'>['mechanism'];

const AES_BLOCK_BYTES = 16;
const AES_BITS: ReadonlySet<number> = new Set([128, 192, 256]);
/** the maximum context length for Ed25519 and ML-DSA */
const CONTEXT_MAX_BYTES = 255;
const CKZ_DATA_SPECIFIED = 1;
const LABEL_MAX_BYTES = 1_024;
export const GCM_TAG_BITS: ReadonlySet<number> = new Set([32, 64, 96, 104, 112, 120, 128]);

/** Looks up a mechanism, taking its parameter into account. Undefined for an unknown mechanism. */
export function findMechanismInfo({ type, parameter }: P11Mechanism): MechanismInfo | undefined {
  const info = MECHANISMS.get(type);
  const isPrehashed = parameter?.kind === 'eddsa' && parameter.isPrehashed;
  return info && isPrehashed ? { ...info, pieces: 'hashed', hash: 'sha512' } : info;
}

const OPTIONAL: ReadonlySet<string> = new Set(['none', 'eddsa', 'bytes', 'sign-context']);

/**
 * Whether the parameter may be absent. CKM_HASH_ML_DSA needs its parameter, which names the hash.
 */
const mayLackParameter = ({ type, parameter }: MechanismInfo): boolean =>
  OPTIONAL.has(parameter) && type !== CKM.HASH_ML_DSA;

/** Converts a mechanism to the HSM's format; undefined for an invalid parameter. */
export function hsmMechanism(
  { type, parameter }: P11Mechanism,
  info: MechanismInfo,
): FrameMechanism | undefined {
  const own = { type: info.hsmType ?? type };
  if (mayLackParameter(info) && (!parameter || isEmpty(parameter))) return own;
  if (parameter?.kind !== info.parameter) return undefined;
  const members = convertParameter(parameter, info);
  // an object spread would add 1.5 µs to every operation
  return members && Object.assign(own, members);
}

const isEmpty = (parameter: P11Parameter): boolean =>
  parameter.kind === 'bytes' && parameter.bytes.length === 0;

type Fields = Omit<FrameMechanism, 'type'>;

function convertParameter(parameter: P11Parameter, info: MechanismInfo): Fields | undefined {
  switch (parameter.kind) {
    case 'iv':
      return parameter.iv.length === blockBytes(info) ? { iv: parameter.iv } : undefined;
    case 'ctr':
      return ctr(parameter);
    case 'gcm':
      return gcm(parameter, info);
    case 'pss':
      return pss(parameter, info);
    case 'oaep':
      return oaep(parameter);
    case 'rsa-aes':
      return AES_BITS.has(parameter.aesBits) ? oaep(parameter.oaep) : undefined;
    case 'length':
      return macLength(parameter.length, info);
    case 'eddsa':
      return eddsa(parameter);
    case 'sign-context':
      return signContext(parameter, info);
    case 'bytes':
      return isWrapIv(parameter.bytes, info) ? {} : undefined;
    default:
      return undefined;
  }
}

/** The only IVs that applications may specify for AES key wrap (RFC 3394, RFC 5649). */
const WRAP_IVS = { padded: Buffer.from('a65959a6', 'hex'), other: Buffer.alloc(8, 0xa6) } as const;

const isWrapIv = (iv: Uint8Array, { wraps }: MechanismInfo): boolean =>
  WRAP_IVS[wraps === 'aes-zero-pad' ? 'padded' : 'other'].equals(iv);

/** Ed25519 has no context, and Ed25519ctx needs one (RFC 8032, 8.3). */
function eddsa({
  isPrehashed,
  context,
}: Extract<P11Parameter, { kind: 'eddsa' }>): Fields | undefined {
  const hasContext = context !== null && context.length > 0;
  if (hasContext && context.length > CONTEXT_MAX_BYTES) return undefined;
  if (!isPrehashed && !hasContext) return {};
  return { signs: isPrehashed ? 'hash' : 'data', ...(hasContext && { context }) };
}

const CKH = { HEDGE_PREFERRED: 0, HEDGE_REQUIRED: 1, DETERMINISTIC_REQUIRED: 2 } as const;

function signContext(
  { hedge, context, hash }: Extract<P11Parameter, { kind: 'sign-context' }>,
  { type }: MechanismInfo,
): Fields | undefined {
  const isHashValid = type === CKM.HASH_ML_DSA ? findPreHash(hash) : hash === 0;
  const isHedge = (Object.values(CKH) as readonly number[]).includes(hedge);
  if (!isHashValid || !isHedge || (context?.length ?? 0) > CONTEXT_MAX_BYTES) return undefined;
  return {
    ...(hash !== 0 && { hash }),
    ...(context && { context }),
    ...(hedge === CKH.DETERMINISTIC_REQUIRED && { deterministic: true }),
  };
}

function ctr({ bits, block }: Extract<P11Parameter, { kind: 'ctr' }>): Fields | undefined {
  const fits = bits >= 1 && bits <= 128 && block.length === AES_BLOCK_BYTES;
  return fits ? { counterBits: bits, iv: block } : undefined;
}

function gcm(
  { iv, aad, tagBits }: Extract<P11Parameter, { kind: 'gcm' }>,
  { type }: MechanismInfo,
): Fields | undefined {
  if (iv.length > 128 || !GCM_TAG_BITS.has(tagBits)) return undefined;
  if (aad && aad.length > LIMITS.p11_aad_max_bytes) return undefined;
  const isInData = type === CKM.CLOUDHSM_AES_GCM;
  if (isInData && !isBlank(iv)) return undefined;
  // no object spreads, because an HSM runs this for every operation
  const members: { iv?: Uint8Array; aad?: Uint8Array; tagBits: number } = { tagBits };
  if (iv.length > 0 && !isInData) members.iv = iv;
  if (aad && aad.length > 0) members.aad = aad;
  return members;
}

function pss(
  { hash, mgf, saltLength }: Extract<P11Parameter, { kind: 'pss' }>,
  info: MechanismInfo,
): Fields | undefined {
  const name = hashNamed(hash);
  const fits = name !== undefined && (info.hash === undefined || info.hash === name);
  if (!fits || !hashOfMgf(mgf) || saltLength < 0 || saltLength > 512) return undefined;
  return { hash, mgf, saltLength };
}

function oaep({
  hash,
  mgf,
  source,
  label,
}: Omit<Extract<P11Parameter, { kind: 'oaep' }>, 'kind'>): Fields | undefined {
  const hasLabel = label !== null && label.length > 0;
  const isAllowed = source === CKZ_DATA_SPECIFIED && (label?.length ?? 0) <= LABEL_MAX_BYTES;
  if (hasLabel && !isAllowed) return undefined;
  if (!hashNamed(hash) || !hashOfMgf(mgf)) return undefined;
  return { hash, mgf, ...(hasLabel && { label }) };
}

/** Whether an IV is empty or all zeros, which asks the HSM to generate it. */
export const isBlank = (iv: Uint8Array): boolean => iv.every((byte) => byte === 0);

/** The length of a MAC in bytes. A CMAC is one block long. */
export const macBytes = (info: MechanismInfo): number =>
  info.hash === undefined ? blockBytes(info) : HASHES[info.hash].bytes;

function macLength(length: number, info: MechanismInfo): Fields | undefined {
  return length >= 1 && length <= macBytes(info) ? { macLength: length } : undefined;
}
