import type { Hash } from 'node:crypto';
import { CURVES } from '../../../core/cryptography/curves.js';
import { contentOfPem, ecdsaFromDer } from '../../../core/cryptography/der.js';
import { LIMITS } from '../../../core/limits.js';
import { type HashName, HASH_NAMES } from '../../../core/cryptography/hashes.js';
import { muHash } from '../../../core/cryptography/post-quantum.js';
import { extractPublicKeyBits } from '../../../core/cryptography/spki.js';
import { readSignature } from '../../../core/text/input-pem.js';
import type {
  SignMechanism,
  UNWRAP_KINDS,
  WrapMechanism,
} from '../../../protocol/hsm/mechanisms.js';
import { usageError, type Context } from '../context.js';
import { readAttributes } from './key-filter.js';
import {
  commonParams,
  hexBlob,
  findKey,
  findReference,
  parseQuorum,
  type Key,
  type KeyOptions,
  type KeyCreationOptions,
} from './key-handlers.js';
import { signedData, type SignedData } from '../files/signed-data.js';
import { readApproval } from '../files/token-files.js';
import { readApprovalParam } from './user-handlers.js';
import { readData, writePrivateFile, type DataOptions } from '../files/user-files.js';

/** Options that depend on the mechanism. */
export interface MechanismOptions {
  readonly hashFunction?: string;
  readonly mgf?: string;
  readonly saltLength?: string;
  readonly tagLengthBits?: string;
  readonly aad?: string;
  readonly iv?: string;
}

function parseHash(name: string, text: string): HashName {
  const hash = HASH_NAMES.find((one) => one === text);
  if (!hash) throw usageError(`${name} must be one of: ${HASH_NAMES.join(', ')}`);
  return hash;
}

/** Parses `mgf1-sha256` and the like. */
function parseMgf(text: string): HashName {
  if (!text.startsWith('mgf1-'))
    throw usageError(`--mgf must be mgf1- followed by one of: ${HASH_NAMES.join(', ')}`);
  return parseHash('--mgf', text.slice('mgf1-'.length));
}

function parseNumber(name: string, text: string): number {
  if (!/^\d{1,5}$/.test(text)) throw usageError(`${name} must be a whole number`);
  return Number(text);
}

type SignName = SignMechanism['name'];
type WrapName = WrapMechanism['name'];

function parseMechanism<N extends SignName | WrapName>(
  name: N,
  options: MechanismOptions,
): { readonly name: N; readonly hash?: HashName } {
  // ML-DSA has only one hash, which is built into the mechanism
  if (name === 'ml-dsa') return { name };
  const { hashFunction, mgf, saltLength, tagLengthBits, aad, iv } = options;
  return {
    name,
    ...(hashFunction !== undefined && { hash: parseHash('--hash-function', hashFunction) }),
    ...(mgf !== undefined && { mgf: parseMgf(mgf) }),
    ...(saltLength !== undefined && { saltLength: parseNumber('--salt-length', saltLength) }),
    ...(tagLengthBits !== undefined && {
      tagBits: parseNumber('--tag-length-bits', tagLengthBits),
    }),
    ...(aad !== undefined && { aad: hexBlob('--aad', aad) }),
    ...(iv !== undefined && { iv: hexBlob('--iv', iv) }),
  };
}

/** The data to sign, and the key. */
export interface SignOptions extends KeyOptions, MechanismOptions, DataOptions {
  readonly keyFilter: readonly string[];
  readonly dataType?: 'raw' | 'digest' | 'external-mu';
  readonly approval?: string;
}

/**
 * Resolves the key, the mechanism and its input. The data is read, or starts being read, before any
 * request is sent.
 */
async function signing(
  context: Context,
  name: SignName,
  options: SignOptions,
): Promise<SignedData & { readonly key: Key; readonly mechanism: SignMechanism }> {
  const { dataType = 'raw', keyFilter, clusterId } = options;
  const mechanism = parseMechanism(name, options);
  let found: Key | undefined;
  const find = async (): Promise<Key> => (found ??= await findKey(context, options, keyFilter));
  const startMu = async (): Promise<Hash> => {
    const key = (await find())['key-reference'];
    const { pem } = await context.session.act('KeyPublic', { key }, clusterId);
    return muHash(extractPublicKeyBits(contentOfPem(pem)));
  };
  const data = await signedData(options, {
    mechanism: name,
    hash: mechanism.hash,
    digested: dataType !== 'raw',
    ...(name === 'ml-dsa' && { startMu }),
  });
  return { key: await find(), mechanism, ...data };
}

/** `crypto sign` */
export async function sign(
  context: Context,
  mechanism: SignName,
  options: SignOptions,
): Promise<unknown> {
  const approval = readApprovalParam(options);
  const { key, ...input } = await signing(context, mechanism, options);
  const allowWeakHash =
    mechanism === 'ecdsa' && (await context.session.allowsWeakHash(options.clusterId));
  const params = {
    key: key['key-reference'],
    ...input,
    ...approval,
    ...(allowWeakHash && { allowWeakHash }),
  };
  const { signature } = await context.session.act('KeySign', params, options.clusterId);
  return { 'key-reference': params.key, signature };
}

/** `crypto verify` */
export async function verify(
  context: Context,
  mechanism: SignName,
  options: SignOptions & { readonly signature?: string; readonly signaturePath?: string },
): Promise<unknown> {
  const given = { data: options.signature, dataPath: options.signaturePath };
  const bytes = Buffer.from(
    readData(given, '--signature', LIMITS.cli_data_file_max_bytes),
    'base64',
  );
  const decoded = given.dataPath === undefined ? bytes : readSignature(bytes);
  const signature = decoded.toString('base64');
  const { key, ...input } = await signing(context, mechanism, options);
  const params = { key: key['key-reference'], ...input, signature };
  const { valid } = await context.session.act('KeyVerify', params, options.clusterId);
  if (valid) return { message: 'Signature verified successfully' };
  const isDer = mechanism === 'ecdsa' && ecdsaFromDer(decoded, CURVES.secp521r1.bytes);
  const hint = isDer ? ': the signature is in DER, but CloudHSM takes r and s side by side' : '';
  throw usageError(`Signature verification failed${hint}`);
}

/** `key wrap` */
export async function wrap(
  context: Context,
  mechanism: WrapName,
  options: KeyOptions &
    MechanismOptions & {
      readonly payloadFilter: readonly string[];
      readonly wrappingFilter: readonly string[];
      readonly path?: string;
      readonly payloadApproval?: string;
      readonly wrappingApproval?: string;
    },
): Promise<unknown> {
  const { payloadApproval, wrappingApproval, path } = options;
  const asked = {
    mechanism: parseMechanism(mechanism, options),
    ...(payloadApproval !== undefined && { payloadApproval: readApproval(payloadApproval) }),
    ...(wrappingApproval !== undefined && { wrappingApproval: readApproval(wrappingApproval) }),
  };
  const payload = await findReference(context, options, options.payloadFilter);
  const wrapping = await findReference(context, options, options.wrappingFilter);
  const params = { payload, wrapping, ...asked };
  const { data, iv } = await context.session.act('KeyWrap', params, options.clusterId);
  if (path !== undefined) writePrivateFile(path, Buffer.from(data, 'base64'));
  return {
    payload_key_reference: payload,
    wrapping_key_reference: wrapping,
    ...(iv && { iv: `0x${Buffer.from(iv, 'base64').toString('hex')}` }),
    ...(path === undefined && { wrapped_key_data: data }),
  };
}

/** `key unwrap` */
export async function unwrap(
  context: Context,
  mechanism: WrapName,
  options: KeyCreationOptions &
    MechanismOptions &
    DataOptions & {
      readonly filter: readonly string[];
      readonly label: string;
      readonly keyTypeClass: (typeof UNWRAP_KINDS)[number];
      readonly attributes?: readonly string[];
      readonly manageKeyQuorumValue?: string;
      readonly useKeyQuorumValue?: string;
      readonly approval?: string;
    },
): Promise<unknown> {
  const { label, keyTypeClass: kind } = options;
  const { manageKeyQuorumValue: manage, useKeyQuorumValue: use } = options;
  const asked = {
    mechanism: parseMechanism(mechanism, options),
    data: readData(options, '--data', LIMITS.cli_data_file_max_bytes),
    kind,
    key: { label, attributes: readAttributes(options.attributes) },
    ...commonParams(options),
    ...parseQuorum({ manage, use }),
    ...readApprovalParam(options),
  };
  const wrapping = await findReference(context, options, options.filter);
  return await context.session.act('KeyUnwrap', { wrapping, ...asked }, options.clusterId);
}
