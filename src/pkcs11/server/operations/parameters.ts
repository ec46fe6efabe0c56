import { HASHES, hashNamed, hashOfHmac } from '../../../core/cryptography/hashes.js';
import { LIMITS } from '../../../core/limits.js';
import { CKM } from '../../../core/pkcs11.js';
import type { RuleSet } from '../../../protocol/rules/cloudhsm-rules.js';
import type { HsmFields } from '../../../protocol/hsm/frames.js';
import {
  CKF_MECHANISM,
  MECHANISMS,
  blockBytes,
  isInProfile,
  type MechanismInfo,
  type Profile,
} from '../../../protocol/p11/mechanism-table.js';
import type { KdfInput, P11Mechanism, P11Parameter } from '../../../protocol/p11/mechanism.js';
import {
  GCM_TAG_BITS,
  hsmMechanism,
  isBlank,
  findMechanismInfo,
  macBytes,
  type FrameMechanism,
} from '../../../protocol/p11/hsm-mechanism.js';
import { P11_DIALECT, type P11Version } from '../../../protocol/p11/wire.js';
import type { Program } from '../../../protocol/p11/frames.js';
import { nameMechanism } from '../../../protocol/p11/names.js';
import { findIvLosingClient } from '../../lost-iv.js';
import { fail } from '../failure.js';
import { keyFor } from './key-use.js';
import type { KnownObject } from '../../../cluster/objects/known-object.js';
import { IV_BYTES, type TokenView } from '../token-view.js';

/**
 * Looks up the info for a mechanism and its parameter.
 * @throws P11Failure MECHANISM_INVALID if the mechanism is unknown or not in the profile
 */
export function getMechanismInfo(mechanism: P11Mechanism, profile: Profile): MechanismInfo {
  const mechanismInfo = isInProfile(profile, mechanism.type)
    ? findMechanismInfo(mechanism)
    : undefined;
  if (!mechanismInfo)
    throw fail(
      'MECHANISM_INVALID',
      `the ${profile} profile does not have ${nameMechanism(mechanism.type)}`,
    );
  return mechanismInfo;
}

/**
 * Converts a mechanism to the HSM's format.
 * @throws P11Failure MECHANISM_PARAM_INVALID
 */
export function frameMechanism(
  mechanism: P11Mechanism,
  mechanismInfo: MechanismInfo,
): FrameMechanism {
  const converted = hsmMechanism(mechanism, mechanismInfo);
  if (!converted) throw fail('MECHANISM_PARAM_INVALID', explainParameter(mechanism, mechanismInfo));
  return converted;
}

/** What `hsmMechanism` requires of each kind of parameter. */
const PARAMETER_RULES: { readonly [K in P11Parameter['kind']]?: string } = {
  ctr: 'takes a counter of 1 to 128 bits in a block of 16 bytes',
  gcm: `takes an IV of up to 128 bytes, up to ${LIMITS.p11_aad_max_bytes} bytes of additional data`,
  pss: 'takes its own hash (SHA-1 or SHA-2), MGF1 and a salt of up to 512 bytes',
  oaep: 'takes SHA-1 or SHA-2, MGF1 and a CKZ_DATA_SPECIFIED label of up to 1024 bytes',
  'rsa-aes': 'takes an AES key of 128, 192 or 256 bits and a valid OAEP parameter',
  length: 'takes a length from 1 byte to that of the whole MAC',
  eddsa: 'takes a context of up to 255 bytes',
  'sign-context':
    'takes a CKH_ hedge, a context of up to 255 bytes and, to prehash, SHA-2 or SHA-3',
  bytes: 'takes only the default IV',
};

function explainParameter({ type, parameter }: P11Mechanism, info: MechanismInfo): string {
  const name = nameMechanism(type);
  if (info.parameter === 'none') return `${name} takes no parameter`;
  if (parameter?.kind !== info.parameter) return `the parameter of ${name} is missing or malformed`;
  if (parameter.kind === 'iv') {
    return `the IV has ${parameter.iv.length} bytes; ${name} takes ${blockBytes(info)}`;
  }
  if (parameter.kind === 'gcm' && !GCM_TAG_BITS.has(parameter.tagBits)) {
    return `the tag has ${parameter.tagBits} bits; ${name} takes ${[...GCM_TAG_BITS].join(', ')}`;
  }
  if (parameter.kind === 'gcm' && type === CKM.CLOUDHSM_AES_GCM && !isBlank(parameter.iv)) {
    return `${name} keeps the IV in the ciphertext, so the parameter must have none`;
  }
  return `${name} ${PARAMETER_RULES[parameter.kind] ?? 'does not take this parameter'}`;
}

const BLANK_IV_RULE =
  "an all-zero IV asks the HSM for one, which needs 12 bytes and Keyspan's module";
const OWN_IV_RULE = 'CloudHSM generates the IV of AES-GCM; pass 12 zero bytes, and read it back';

/** @throws P11Failure MECHANISM_PARAM_INVALID */
export function requireIv({ iv }: Pick<FrameMechanism, 'iv'>): Uint8Array {
  if (!iv) throw fail('MECHANISM_PARAM_INVALID', 'AES-GCM needs an IV');
  return iv;
}

/** The part of an application that says whether it can read an IV back. */
interface IvCaller {
  readonly version: P11Version;
  readonly program: Program | undefined;
  readonly starting: { readonly notes?: number | undefined } | undefined;
}

/**
 * Whether an HSM must generate the AES-GCM IV, which an application requests by passing an all-zero
 * IV of the length to generate. Only Keyspan's module can return the generated IV, and the CloudHSM
 * profile encrypts only with generated IVs. That profile also lets a client lose the IV, as
 * CloudHSM does. Call this before the handler's first `await`.
 * @throws P11Failure MECHANISM_PARAM_INVALID
 */
export function needsIv(
  application: IvCaller,
  { rules }: Pick<TokenView, 'rules'>,
  mechanism: Pick<FrameMechanism, 'iv'>,
): boolean {
  const iv = requireIv(mechanism);
  const isOwn = application.version === P11_DIALECT;
  const isMissing = isBlank(iv);
  const isRefused = isMissing ? !isOwn || iv.length !== IV_BYTES : isOwn && rules.has('gcm-iv');
  if (isRefused) throw fail('MECHANISM_PARAM_INVALID', isMissing ? BLANK_IV_RULE : OWN_IV_RULE);
  const client = isMissing && findIvLosingClient(application, application.starting);
  if (client && !rules.has('gcm-lost-iv')) {
    throw fail(
      'MECHANISM_PARAM_INVALID',
      `an all-zero IV asks the HSM for one, which ${client} would lose; pass a random IV`,
    );
  }
  return isMissing;
}

export const CKD_NULL = 1;

/** AWS's clients derive a raw ECDH secret only if their configuration allows it. */
export const explainMissingKdf = (component = 'pkcs11'): string =>
  `ECDH with CKD_NULL needs configure-${component} --enable-ecdh-without-kdf`;

/** The inputs of a derivation other than its parameter. */
interface DerivationNeeds {
  readonly view: TokenView;
  readonly key: KnownObject;
  readonly mechanismInfo: MechanismInfo;
  readonly length: number | undefined;
}

/** The HSM request fields that describe how a key is derived. */
type Derivation = Pick<
  HsmFields<'p11-derive'>,
  'length' | 'counterKdf' | 'hkdf' | 'kdf' | 'sharedData' | 'publicData'
>;

/**
 * Converts the parameter of a key derivation mechanism.
 * @throws P11Failure MECHANISM_PARAM_INVALID
 */
export function derivation(parameter: P11Parameter, of: DerivationNeeds): Derivation {
  switch (parameter.kind) {
    case 'ecdh': {
      const { kdf, sharedData, publicData } = parameter;
      if (!publicData)
        throw fail('MECHANISM_PARAM_INVALID', "ECDH needs the other party's public key");
      if (kdf === CKD_NULL && of.view.rules.has('ecdh-without-kdf'))
        throw fail('MECHANISM_PARAM_INVALID', explainMissingKdf(of.view.cloudHsm?.component));
      return { kdf, ...(sharedData && sharedData.length > 0 && { sharedData }), publicData };
    }
    case 'kdf':
      return counterKdf(parameter, of);
    case 'hkdf':
      return { hkdf: hkdf(parameter, of) };
    default:
      throw fail('MECHANISM_PARAM_INVALID', 'the parameter is not that of a key derivation');
  }
}

/**
 * The length of a PRF's output in bytes.
 * @throws P11Failure MECHANISM_PARAM_INVALID
 */
function prfBytes(prf: number, { key }: DerivationNeeds): number {
  const mechanismInfo = MECHANISMS.get(prf);
  const isMac =
    mechanismInfo?.parameter === 'none' &&
    (mechanismInfo.family === 'aes' || mechanismInfo.family === 'generic-secret') &&
    (mechanismInfo.flags & CKF_MECHANISM.SIGN) !== 0;
  if (!isMac)
    throw fail(
      'MECHANISM_PARAM_INVALID',
      `the PRF must be an HMAC or AES-CMAC, not ${nameMechanism(prf)}`,
    );
  if (mechanismInfo.family === 'aes' && key.family !== 'aes')
    throw fail('KEY_TYPE_INCONSISTENT', 'AES-CMAC as the PRF needs an AES key');
  return macBytes(mechanismInfo);
}

const COUNTER_BITS = [8, 16, 24, 32] as const;
/** the counter widths that CloudHSM supports */
const CLOUDHSM_COUNTER_BITS = [16, 32] as const;

export const listCounterWidths = (rules: RuleSet): readonly (typeof COUNTER_BITS)[number][] =>
  rules.has('kdf-counter') ? CLOUDHSM_COUNTER_BITS : COUNTER_BITS;

/**
 * Converts a counter-mode KDF parameter (PKCS #11 3.0, 2.42). The new key's length is known here,
 * so the input of each round is fixed except for the counter.
 */
function counterKdf(
  { prf, inputs }: Extract<P11Parameter, { kind: 'kdf' }>,
  of: DerivationNeeds,
): Derivation {
  const outputBytes = prfBytes(prf, of);
  const { length = outputBytes, view } = of;
  const [counter, another] = inputs.filter((one) => one.type === 'counter');
  const widths = listCounterWidths(view.rules);
  const bits = widths.find((one) => one === counter?.bits);
  if (!counter || another || !bits)
    throw fail(
      'MECHANISM_PARAM_INVALID',
      `the KDF needs exactly one counter, of ${widths.join(' or ')} bits`,
    );
  if (inputs.filter((one) => one.type === 'length').length > 1)
    throw fail('MECHANISM_PARAM_INVALID', 'the KDF takes at most one length field');
  const fixed = (some: readonly KdfInput[]): Buffer => {
    const data = Buffer.concat(some.map((one) => fixedData(one, { length, outputBytes })));
    if (data.length > LIMITS.p11_kdf_data_max_bytes)
      throw fail(
        'MECHANISM_PARAM_INVALID',
        `the fixed input exceeds ${LIMITS.p11_kdf_data_max_bytes} bytes`,
      );
    return data;
  };
  const at = inputs.indexOf(counter);
  const [before, after] = [fixed(inputs.slice(0, at)), fixed(inputs.slice(at + 1))];
  const littleEndian = counter.isLittleEndian;
  return { length, counterKdf: { prf, before, bits, littleEndian, after } };
}

function fixedData(
  input: KdfInput,
  { length, outputBytes }: { readonly length: number; readonly outputBytes: number },
): Uint8Array {
  if (input.type === 'bytes') return input.value;
  const { bits } = input;
  if (input.type === 'counter' || bits < 8 || bits > 64 || bits % 8 !== 0) {
    throw fail(
      'MECHANISM_PARAM_INVALID',
      `the length field has ${bits} bits; it takes 8 to 64, in whole bytes`,
    );
  }
  const rounds = Math.ceil(length / outputBytes);
  const bytes = input.of === 'keys' ? length : rounds * outputBytes;
  const number = Buffer.alloc(8);
  number.writeBigUInt64LE(BigInt(8 * bytes));
  const encoded = number.subarray(0, bits / 8);
  return input.isLittleEndian ? encoded : encoded.reverse();
}

/** the CKF_HKDF_SALT_ constants */
const SALT = { NULL: 1, DATA: 2, KEY: 4 } as const;

function hkdf(
  parameter: Extract<P11Parameter, { kind: 'hkdf' }>,
  { view, mechanismInfo, length }: DerivationNeeds,
): NonNullable<Derivation['hkdf']> {
  const { extracts, expands, hash, saltType, salt, saltKey, info } = parameter;
  // Java names the hash by its HMAC
  const name = hashNamed(hash) ?? hashOfHmac(hash);
  if (!name || (!extracts && !expands))
    throw fail('MECHANISM_PARAM_INVALID', 'HKDF needs SHA-1 or SHA-2, and must extract or expand');
  if (!expands && length !== undefined && length !== HASHES[name].bytes) {
    throw fail(
      'KEY_SIZE_RANGE',
      `CKA_VALUE_LEN is ${length}; extraction alone gives ${HASHES[name].bytes}`,
    );
  }
  const steps = extracts && expands ? 'both' : extracts ? 'extract' : 'expand';
  const common = { hash: HASHES[name].digest, steps, ...(info && { info }) } as const;
  if (!extracts || saltType === SALT.NULL) return common;
  if (saltType === SALT.KEY) {
    return { ...common, saltId: keyFor(view, saltKey, mechanismInfo, 'derive').id };
  }
  if (saltType !== SALT.DATA || !salt)
    throw fail('MECHANISM_PARAM_INVALID', 'the salt type is unknown, or its salt is missing');
  return { ...common, salt };
}
