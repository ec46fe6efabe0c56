import { constants, publicEncrypt, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ServiceError } from '../../client/service-error.js';
import { parseArn, rootArn } from '../../core/arn.js';
import { formatBase64, wipe } from '../../core/bytes.js';
import { wrapPadded } from '../../core/cryptography/aes-key-wrap.js';
import { importedMaterialId } from '../../core/cryptography/material-ids.js';
import { importPublicKey } from '../../core/cryptography/spki.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError, rewordError } from '../../core/errors.js';
import type { KmsKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { retry } from '../../core/tasks/retry.js';
import { line } from '../../core/text/printable-text.js';
import { inlineSh } from '../../core/text/shell-words.js';
import { requireFreeAliases, withdrawKey } from '../../protocol/aws/key-creation.js';
import type { KeySpec } from '../../protocol/aws/kms-fields.js';
import type { CallKms } from '../../protocol/aws/kms-json.js';
import type { KeyDetails } from '../../protocol/keyspan/key-actions.js';
import { withHint } from '../../terminal/error-text.js';
import { DeferredInterrupt } from '../../terminal/interrupt.js';
import { note } from '../../terminal/output.js';
import {
  detectSpec,
  isBareNumber,
  readMaterial,
  readMaterialFile,
  type MaterialFile,
} from '../files/material-file.js';
import type { MaterialFormat } from '../files/material-formats.js';
import type { Reading } from '../files/secret-file.js';
import {
  buildKeyParams,
  describeCreator,
  locatePolicyMistake,
  printKey,
  type CreateOptions,
} from './key-creation.js';
import { chooseKeyKind, isImportable } from './key-kinds.js';
import { chooseRegion } from './key-region.js';
import { nameKey } from './key-text.js';
import { callKms, findKey, type KeyOptions } from './key-verbs.js';
import { Turns } from '../turns.js';
import { addHome } from '../../terminal/advised-home.js';

interface ImportOptions extends CreateOptions {
  readonly file: string;
  readonly format?: MaterialFormat;
  readonly key?: string;
}

interface Material extends Reading {
  readonly spec: KeySpec;
}

const HIDDEN_KEY_POLL_MS = 200;

/** Imports as AWS's clients do, so the material leaves this process only wrapped for the HSMs. */
export async function importKey(options: ImportOptions): Promise<number> {
  const { key } = options;
  const file = { ...(await readMaterialFile(options.file)), format: options.format };
  try {
    const arn = await (key === undefined
      ? importIntoNewKey(options, file)
      : importIntoWaitingKey({ ...options, key }, file));
    const imported = await findKey({ ...options, key: arn });
    if (imported.state === 'PendingImport') {
      note(line`The key cannot be used yet. ${describeMissing(imported)}`);
    }
    return printKey(options, 'Imported', imported);
  } finally {
    wipe(file.bytes);
  }
}

function useMaterial(file: MaterialFile, spec: KeySpec): Material & Disposable {
  if (!isImportable(spec)) {
    throw new KeyspanError('KeyspanUsage', `Keys of spec ${spec} cannot be imported.`);
  }
  const reading = readMaterial(file, spec);
  return { spec, ...reading, [Symbol.dispose]: () => wipe(reading.bytes) };
}

/** Call it after the import, because with --json an error must be alone on standard error. */
function reportReading({ name }: MaterialFile, { summary }: Reading): void {
  note(line`Read ${name} as ${summary}.`);
}

async function importIntoWaitingKey(options: KeyOptions, file: MaterialFile): Promise<string> {
  const key = await findKey({ ...options, region: chooseRegion(options) });
  requireWaiting(key);
  using material = useMaterial(file, key.spec as KeySpec);
  refusePresentMaterial(key, file, material);
  const caller = { ...options, region: key.region, account: key.account };
  await importMaterial((action, params) => callKms(caller, action, params), key.arn, material);
  reportReading(file, material);
  return key.arn;
}

/** KMS would also take the material that a key already has, and forget when it expires. */
function requireWaiting(key: KeyDetails): void {
  if (key.state === 'PendingImport') return;
  const reason = key.origin === 'EXTERNAL' ? `it is ${key.state}` : `its origin is ${key.origin}`;
  const message = line`${nameKey(key)} does not wait for material: ${reason}.`;
  const hint = 'Without --key, the material goes into a new key.';
  throw withHint(new KeyspanError('KMSInvalidStateException', message), hint);
}

/** A rotated key can lack one version and have another, whose expiry a reimport would remove. */
function refusePresentMaterial(key: KeyDetails, { name }: MaterialFile, { bytes }: Material): void {
  if (listMissing(key).length === 0) return;
  const id = importedMaterialId(key.id as KmsKeyId, bytes);
  if (!key.materials.some((material) => material.id === id && material.hsmKey)) return;
  const message =
    line`${nameKey(key)} already has the material in ${name}. ` +
    `Nothing was imported, and no expiry date was changed. ${describeMissing(key)}`;
  const hint = 'Give the file of that version of the key.';
  throw withHint(new KeyspanError('IncorrectKeyMaterialException', message), hint);
}

const listMissing = ({ materials }: KeyDetails): string[] =>
  materials.flatMap(({ id, hsmKey }, at) =>
    hsmKey ? [] : `version ${at + 1} of ${materials.length} (material ${id})`,
  );

const describeMissing = (key: KeyDetails): string =>
  `It waits for ${listMissing(key).join(' and ') || 'material'}.`;

/** Checks all that it can before it creates the key, because KMS cannot delete a key at once. */
async function importIntoNewKey(options: ImportOptions, file: MaterialFile): Promise<string> {
  const given = options.spec ?? detectSpec(file);
  const { KeySpec: spec } = chooseKeyKind({ ...options, ...(given && { spec: given }) });
  if (!given && spec.startsWith('ECC_') && isBareNumber(file)) {
    const advice = 'Add --spec, which is ECC_SECG_P256K1 for Bitcoin and Ethereum.';
    throw new KeyspanError('KeyspanUsage', line`${file.name} does not name its curve. ${advice}`);
  }
  using material = useMaterial(file, spec);
  const params = await buildKeyParams({ ...options, spec }, 'EXTERNAL');
  const aliases = [...new Set(options.alias)];
  await using turns = new Turns(options);
  await turns.take('alias', ...aliases);
  await requireUnusedAliases(options, aliases);
  using interrupt = new DeferredInterrupt();
  const created = await callKms(options, 'CreateKey', params).catch((error: unknown) => {
    throw withHint(error, locatePolicyMistake(options, params.Policy));
  });
  const arn = created.KeyMetadata.Arn;
  interrupt.leftover = `${arn} was created. ${adviseToFinish(options, arn)}`;
  const send = callOnNewKey({ ...options, key: arn });
  // a request that was sent may still succeed, so an interrupt stops only the next one
  const call: CallKms = (action, request) =>
    interrupt.isPending ? Promise.reject(new Error('interrupted')) : send(action, request);
  const added: string[] = [];
  try {
    // aliases come first, so that a key that must be withdrawn has no material
    for (const alias of aliases) {
      await call('CreateAlias', { AliasName: alias, TargetKeyId: arn });
      added.push(alias);
    }
    await importMaterial(call, arn, material);
    reportReading(file, material);
    if (interrupt.isPending) note(`The import had already finished, so ${arn} is kept.`);
    return arn;
  } catch (error) {
    const isWithdrawn = await withdraw({ ...options, key: arn }, added);
    const cause = interrupt.isPending ? 'The import was interrupted' : 'The import failed';
    const outcome = isWithdrawn
      ? `${cause}, so the new key ${arn} is scheduled for deletion.`
      : `${cause}, and the new key ${arn} could not be deleted.`;
    // the signal ends the process before the error is printed
    if (interrupt.isPending)
      note(isWithdrawn ? outcome : `${outcome} ${adviseToFinish(options, arn)}`);
    rewordError(error, (message) => `${outcome} ${message}`.trimEnd());
    throw isWithdrawn ? error : withHint(error, adviseToFinish(options, arn));
  }
}

function adviseToFinish({ file, format }: ImportOptions, arn: string): string {
  const finish = format
    ? addHome(inlineSh`keyspan key import ${file} --format ${format} --key ${arn}`)
    : addHome(inlineSh`keyspan key import ${file} --key ${arn}`);
  return `If that key still waits for this material, run ${finish}.`;
}

/** An import that was killed leaves a key that has its aliases, but no material. */
async function requireUnusedAliases(
  options: ImportOptions,
  aliases: readonly string[],
): Promise<void> {
  let named: KeyDetails | undefined;
  const find = async (alias: string): Promise<KeyDetails | undefined> => {
    const found = await describeCreator(options).findKey(alias);
    named = found && (await findKey({ ...options, key: found.arn }));
    return named;
  };
  try {
    await requireFreeAliases(find, aliases);
  } catch (error) {
    if (named?.state !== 'PendingImport') throw error;
    throw withHint(error, adviseToFinish(options, named.arn));
  }
}

/** Waits while `kms.newKeyDelayMs` hides the key. */
const callOnNewKey =
  (options: KeyOptions): CallKms =>
  (action, params) =>
    retry(() => callKms(options, action, params), {
      when: (error) =>
        error instanceof ServiceError &&
        error.code === 'NotFoundException' &&
        action !== 'DeleteAlias',
      deadline: deadlineIn(LIMITS.kms_consistency_delay_max_ms),
      // this fails if the key is really gone
      beforeRetry: () => Promise.all([findKey(options), sleep(HIDDEN_KEY_POLL_MS)]),
    });

/**
 * Undoes a creation. The account's root steps in where the caller of `--as` may not.
 * @returns false if the key could not be scheduled for deletion
 */
async function withdraw(options: KeyOptions, aliases: readonly string[]): Promise<boolean> {
  const { key: arn } = options;
  const asCaller = callOnNewKey(options);
  const asRoot = callOnNewKey({ ...options, as: rootArn(parseArn(arn)?.account ?? '') });
  const call: CallKms = (action, params) =>
    asCaller(action, params).catch(() => asRoot(action, params));
  return await withdrawKey(call, arn, aliases);
}

async function importMaterial(call: CallKms, arn: string, material: Material): Promise<void> {
  // a private key can be too long for RSA alone
  const isPair = /^(?:RSA|ECC)_/.test(material.spec);
  const { PublicKey, ImportToken } = await call('GetParametersForImport', {
    KeyId: arn,
    WrappingAlgorithm: isPair ? 'RSA_AES_KEY_WRAP_SHA_256' : 'RSAES_OAEP_SHA_256',
    WrappingKeySpec: 'RSA_2048',
  });
  const wrap = isPair ? wrapWithRsaAndAes : wrapWithRsa;
  const wrapped = wrap(material.bytes, Buffer.from(PublicKey, 'base64'));
  await call('ImportKeyMaterial', {
    KeyId: arn,
    ImportToken,
    EncryptedKeyMaterial: formatBase64(wrapped),
    ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
  });
}

function wrapWithRsa(secret: Uint8Array, spki: Uint8Array): Buffer {
  const padding = constants.RSA_PKCS1_OAEP_PADDING;
  return publicEncrypt({ key: importPublicKey(spki), padding, oaepHash: 'sha256' }, secret);
}

function wrapWithRsaAndAes(secret: Uint8Array, spki: Uint8Array): Buffer {
  const aesKey = randomBytes(32);
  try {
    return Buffer.concat([wrapWithRsa(aesKey, spki), wrapPadded(aesKey, secret)]);
  } finally {
    wipe(aesKey);
  }
}
