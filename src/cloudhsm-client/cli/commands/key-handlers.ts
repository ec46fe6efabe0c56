import { readInputFile } from '../../../core/text/input-file.js';
import { readPublicKeyPem } from '../../../core/text/input-keys.js';
import { LIMITS } from '../../../core/limits.js';
import { CURVE_NAMES, curveNamed, isCurve } from '../../../core/cryptography/curves.js';
import { ML_DSA_SETS, nameSet } from '../../../core/cryptography/post-quantum.js';
import type { KeyQuorum, PairSpec, HsmSessionResults } from '../../../protocol/hsm/session.js';
import { usageError, type ClusterOptions, type Context } from '../context.js';
import { readAttributes, readFilter } from './key-filter.js';
import { readApprovalParam, withDestination, type ReplicateOptions } from './user-handlers.js';
import { referencePem, type ReferenceEncoding } from '../files/reference-pem.js';
import { writePrivateFile } from '../files/user-files.js';

/**
 * Options of commands that use keys. By default a key must be available on as many HSMs as a new
 * key requires.
 */
export interface KeyOptions extends ClusterOptions {
  readonly disableKeyAvailabilityCheck?: boolean;
}

type Found = HsmSessionResults['KeyFind'];
export type Key = Found['keys'][number];

export const isUncheckedByVariable = (): boolean =>
  process.env['CLOUDHSM_DISABLE_KEY_AVAILABILITY_CHECK'] === 'true';

const availabilityCheckParams = ({ disableKeyAvailabilityCheck }: KeyOptions) =>
  disableKeyAvailabilityCheck || isUncheckedByVariable() ? { availabilityCheck: false } : {};

/**
 * Finds the single key that matches a filter.
 * @throws KeyspanError KeyspanUsage unless exactly one key matches
 */
export async function findKey(
  { session }: Context,
  options: KeyOptions,
  filter: readonly string[],
  cluster = options.clusterId,
): Promise<Key> {
  const asked = {
    filter: readFilter(filter),
    limit: 2,
    verbose: true,
    ...availabilityCheckParams(options),
  };
  const { keys, total } = await session.act('KeyFind', asked, cluster);
  const [key] = keys;
  if (!key) throw usageError('Key not found');
  if (total > 1) throw usageError('More than one key matches the filter');
  return key;
}

/** Finds the reference of the single key that matches a filter. */
export async function findReference(
  context: Context,
  options: KeyOptions,
  filter: readonly string[],
  cluster?: string,
): Promise<string> {
  return (await findKey(context, options, filter, cluster))['key-reference'];
}

const PAGE_MAX = LIMITS.key_page_max;
/** Verbose lists are requested in smaller pages, so that each fits into a response. */
const VERBOSE_MAX = LIMITS.key_page_max / 10;

/** `key list` */
export async function listKeys(
  context: Context,
  options: KeyOptions & {
    readonly filter?: readonly string[];
    readonly maxItems?: string;
    readonly startingToken?: string;
    readonly verbose?: boolean;
  },
): Promise<unknown> {
  const count = readCount('--max-items', options.maxItems ?? '10', 1);
  const start = readCount('--starting-token', options.startingToken ?? '0', 0);
  const { verbose = false } = options;
  const filter = readFilter(options.filter ?? []);
  const common = { filter, ...availabilityCheckParams(options) };
  const keys: Key[] = [];
  let total = 0;
  let seen = 0;
  for (let after: string | undefined, more = true; more && seen < start + count;) {
    // keys before the page are only counted
    const isBefore = seen < start;
    const most = verbose && !isBefore ? VERBOSE_MAX : PAGE_MAX;
    const limit = Math.min(most, isBefore ? start - seen : start + count - seen);
    const page = { ...common, after, limit, verbose: verbose && !isBefore };
    const found = await context.session.act('KeyFind', page, options.clusterId);
    total = found.total;
    if (!isBefore) keys.push(...found.keys);
    seen += found.keys.length;
    after = found.keys.at(-1)?.['key-reference'];
    more = found.more && found.keys.length > 0;
  }
  return {
    matched_keys: keys,
    total_key_count: total,
    returned_key_count: keys.length,
    ...(seen < total && { next_token: String(seen) }),
  };
}

function readCount(name: string, text: string, least: number): number {
  const count = /^\d{1,9}$/.test(text) ? Number(text) : -1;
  if (count < least) throw usageError(`${name} must be a whole number of at least ${least}`);
  return count;
}

/** Options of all commands that create keys. */
export interface KeyCreationOptions extends KeyOptions {
  readonly session?: boolean;
  readonly shareCryptoUsers?: readonly string[];
}

interface Quorum {
  readonly manage?: string | undefined;
  readonly use?: string | undefined;
}

export function commonParams(options: KeyCreationOptions) {
  const { session: sessionKey, shareCryptoUsers: share } = options;
  return { sessionKey, share, ...availabilityCheckParams(options) };
}

/** Requires both quorum values or neither. The HSM validates their range. */
export function parseQuorum({ manage, use }: Quorum): { quorum?: KeyQuorum } {
  if (manage === undefined && use === undefined) return {};
  if (manage === undefined || use === undefined) {
    throw usageError('The manage key and use key quorum values must be given together');
  }
  const read = (text: string): number => readCount('A quorum value', text, 0);
  return { quorum: { manage: read(manage), use: read(use) } };
}

/** `key generate-symmetric aes|generic-secret` */
export async function generateSymmetric(
  context: Context,
  type: 'aes' | 'generic-secret',
  options: KeyCreationOptions & {
    readonly label: string;
    readonly keyLengthBytes: string;
    readonly attributes?: readonly string[];
    readonly manageKeyQuorumValue?: string;
    readonly useKeyQuorumValue?: string;
  },
): Promise<unknown> {
  const { label, manageKeyQuorumValue: manage, useKeyQuorumValue: use } = options;
  const length = readCount('--key-length-bytes', options.keyLengthBytes, 1);
  const params = {
    spec: { type, length },
    key: { label, attributes: readAttributes(options.attributes) },
    ...commonParams(options),
    ...parseQuorum({ manage, use }),
  };
  return await context.session.act('KeyGenerate', params, options.clusterId);
}

/** Options of commands that create key pairs. */
export interface PairOptions extends KeyCreationOptions {
  readonly publicLabel: string;
  readonly privateLabel: string;
  readonly publicAttributes?: readonly string[];
  readonly privateAttributes?: readonly string[];
  readonly managePrivateKeyQuorumValue?: string;
  readonly usePrivateKeyQuorumValue?: string;
}

async function generatePair(
  { session }: Context,
  spec: PairSpec,
  options: PairOptions,
): Promise<unknown> {
  const { managePrivateKeyQuorumValue: manage, usePrivateKeyQuorumValue: use } = options;
  const made = await session.act(
    'KeyGeneratePair',
    {
      spec,
      publicKey: {
        label: options.publicLabel,
        attributes: readAttributes(options.publicAttributes),
      },
      privateKey: {
        label: options.privateLabel,
        attributes: readAttributes(options.privateAttributes),
      },
      ...commonParams(options),
      ...parseQuorum({ manage, use }),
    },
    options.clusterId,
  );
  return { public_key: made.publicKey, private_key: made.privateKey };
}

/** `key generate-asymmetric-pair rsa` */
export async function generateRsa(
  context: Context,
  options: PairOptions & { readonly modulusSizeBits: string; readonly publicExponent: string },
): Promise<unknown> {
  const bits = readCount('--modulus-size-bits', options.modulusSizeBits, 1);
  const exponent = readCount('--public-exponent', options.publicExponent, 1);
  return await generatePair(context, { type: 'rsa', bits, exponent }, options);
}

/** `key generate-asymmetric-pair ec` */
export async function generateEc(
  context: Context,
  options: PairOptions & { readonly curve: string },
): Promise<unknown> {
  const { curve: given } = options;
  const curve = isCurve(given) ? given : curveNamed(given);
  if (!curve) throw usageError(`--curve must be one of: ${CURVE_NAMES.join(', ')}`);
  return await generatePair(context, { type: 'ec', curve }, options);
}

/** `key generate-asymmetric-pair ml-dsa` */
export async function generateMlDsa(
  context: Context,
  options: PairOptions & { readonly mldsaAlgorithm: string },
): Promise<unknown> {
  const parameterSet = ML_DSA_SETS.find((set) => nameSet(set) === options.mldsaAlgorithm);
  return await generatePair(context, { type: 'ml-dsa', parameterSet }, options);
}

/** `key import pem` */
export async function importPem(
  { session }: Context,
  options: KeyCreationOptions & {
    readonly path: string;
    readonly label: string;
    readonly keyTypeClass: 'ec-public' | 'rsa-public';
    readonly attributes?: readonly string[];
  },
): Promise<unknown> {
  const { path, label, clusterId } = options;
  const params = {
    pem: readInputFile(path, LIMITS.pem_file_max_bytes, (bytes) =>
      readPublicKeyPem(bytes, { fromPrivateKey: true }),
    ),
    type: options.keyTypeClass === 'ec-public' ? 'ec' : 'rsa',
    key: { label, attributes: readAttributes(options.attributes) },
    ...commonParams(options),
  } as const;
  const { key } = await session.act('KeyImport', params, clusterId);
  return { key, message: 'Successfully imported key' };
}

/** Options of commands that act on a single key. */
export interface OneKeyOptions extends KeyOptions {
  readonly filter: readonly string[];
}

/** Formats of `key generate-file`: a public key, or a reference to a private one. */
export const FILE_ENCODINGS = ['pem', 'reference-pem', 'cloudhsm-reference-pem'] as const;
type FileEncoding = 'pem' | ReferenceEncoding;

/** `key generate-file` */
export async function generateFile(
  context: Context,
  options: OneKeyOptions & { readonly encoding: FileEncoding; readonly path: string },
): Promise<unknown> {
  const { encoding, path, filter, clusterId } = options;
  const key = await findKey(context, options, filter);
  const { attributes } = key as { attributes: Readonly<Record<string, unknown>> };
  const { class: keyClass, 'key-type': type, curve } = attributes;
  const reference = key['key-reference'];
  if (keyClass !== (encoding === 'pem' ? 'public-key' : 'private-key')) {
    throw usageError(`The encoding ${encoding} cannot be used for a ${String(keyClass)}`);
  }
  const { pem } = await context.session.act('KeyPublic', { key: reference }, clusterId);
  const kind = String(type === 'ec' ? curve : type);
  const content =
    encoding === 'pem' ? pem : referencePem({ reference, kind, publicPem: pem }, encoding);
  if (content === undefined)
    throw usageError(`The encoding ${encoding} cannot be used for ${kind} keys`);
  writePrivateFile(path, content);
  return { message: 'Successfully generated key file' };
}

/** `key delete` */
export async function deleteKey(context: Context, options: OneKeyOptions): Promise<unknown> {
  const key = await findReference(context, options, options.filter);
  await context.session.act('KeyDelete', { key }, options.clusterId);
  return { message: 'Key deleted successfully' };
}

/** `key set-attribute` */
export async function setAttribute(
  context: Context,
  options: OneKeyOptions & {
    readonly name: string;
    readonly value: string;
    readonly approval?: string;
  },
): Promise<unknown> {
  const { name, value, clusterId } = options;
  const key = await findReference(context, options, options.filter);
  const params = { key, name, value, ...readApprovalParam(options) };
  await context.session.act('KeySetAttribute', params, clusterId);
  return { message: 'Attribute set successfully' };
}

/** `key share`, `key unshare` */
export async function shareKey(
  context: Context,
  action: 'KeyShare' | 'KeyUnshare',
  options: OneKeyOptions & { readonly username: string; readonly approval?: string },
): Promise<unknown> {
  const { username, clusterId } = options;
  const key = await findReference(context, options, options.filter);
  await context.session.act(action, { key, username, ...readApprovalParam(options) }, clusterId);
  const done = action === 'KeyShare' ? 'shared' : 'unshared';
  return { message: `Key ${done} successfully` };
}

/** `key replicate`: copies a key to a cluster with the same backup history. */
export async function replicateKey(
  context: Context,
  options: OneKeyOptions & ReplicateOptions,
): Promise<unknown> {
  const { filter, sourceClusterId } = options;
  const key = await findReference(context, options, filter, sourceClusterId);
  return await withDestination(context, options, async (destination) => {
    const params = { destination, key };
    const replicated = await context.session.act('KeyReplicate', params, sourceClusterId);
    return { key: replicated.key, message: 'Successfully replicated key' };
  });
}

/** Converts a 0x-prefixed hex string to base64. */
export function hexBlob(name: string, text: string): string {
  if (!/^0x(?:[0-9a-fA-F]{2})*$/.test(text))
    throw usageError(`${name} must be 0x followed by hex digits`);
  return Buffer.from(text.slice(2), 'hex').toString('base64');
}
