import { rootArn } from '../../core/arn.js';
import type { Home } from '../../core/home-paths.js';
import { inlineSh } from '../../core/text/shell-words.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { KmsJsonParams, KmsJsonResult } from '../../protocol/aws/kms-json.js';
import type { KmsAction } from '../../protocol/aws/kms.js';
import type { KeyDetails, KeySummary } from '../../protocol/keyspan/key-actions.js';
import { describeRelatedDeletion } from '../../protocol/keyspan/related-deletion.js';
import { diagnoseProxy } from '../../protocol/keyspan/key-stores.js';
import { callOperator, callLongRunning } from '../../installation/operator-client.js';
import { nameCaller, type CallerOptions } from '../../installation/caller.js';
import { EXIT, note, print, printJson, printResult } from '../../terminal/output.js';
import { refreshHealth } from '../../installation/proxy-health.js';
import { formatDate, formatKey, formatKeyTable, nameKey } from './key-text.js';
import { addHome } from '../../terminal/advised-home.js';

/** Where keys are looked for. */
export interface PlaceOptions extends CallerOptions {
  readonly region?: string | undefined;
  readonly account?: string;
}

export interface KeyOptions extends PlaceOptions {
  /** an id, an ARN, or an alias with or without `alias/` */
  readonly key: string;
}

type ListOptions = PlaceOptions & { readonly search?: string | undefined };

/** Returns keys oldest first, so that the newest are next to the prompt. */
export async function fetchKeys(options: ListOptions): Promise<KeySummary[]> {
  const { region, account, search } = options;
  const home = findHome(options.home);
  let keys: KeySummary[] = [];
  let after: string | undefined;
  do {
    const page = await callOperator(home, 'KeyList', { region, account, search, after });
    [keys, after] = [keys.concat(page.keys), page.next];
  } while (after !== undefined);
  return keys.sort((a, b) => Number(a.created > b.created) - Number(a.created < b.created));
}

export async function listKeys(options: ListOptions): Promise<number> {
  const { region, account, search } = options;
  const keys = await fetchKeys(options);
  const { isTTY, columns } = process.stdout;
  if (options.json) printJson(keys);
  else if (keys.length > 0) print(formatKeyTable(keys, isTTY ? columns || 80 : undefined));
  else if (search ?? region ?? account)
    note(addHome('No key matches. `keyspan key list` shows all keys.'));
  else note(addHome('There are no keys yet. Create one with: keyspan key create --alias app'));
  return EXIT.ok;
}

export const findKey = ({ home, key, region, account }: KeyOptions): Promise<KeyDetails> =>
  callOperator(findHome(home), 'KeyShow', { key, region, account });

export async function showKey(options: KeyOptions): Promise<number> {
  const key = await addProxyTrouble(findHome(options.home), await findKey(options));
  return printResult(options, key, formatKey(key));
}

/** The daemon's diagnosis covers only HSMs, but a key in an external store also needs its proxy. */
async function addProxyTrouble(home: Home, key: KeyDetails): Promise<KeyDetails> {
  if (key.trouble || key.externalKey === undefined) return key;
  const { keyStores = [] } = await refreshHealth(home, await callOperator(home, 'Status'));
  const store = keyStores.find(({ id }) => id === key.keyStore);
  return { ...key, trouble: store && diagnoseProxy(store) };
}

/** Calls KMS as the caller of `--as`, or else as the root of `account`. */
export const callKms = <A extends KmsAction>(
  options: PlaceOptions,
  action: A,
  params: KmsJsonParams<A>,
): Promise<KmsJsonResult<A>> => forwardToKms(options, action, params) as Promise<KmsJsonResult<A>>;

/** Like `callKms`, for a request that is known only at run time, such as one that a user typed. */
export function forwardToKms(
  options: PlaceOptions & { readonly isDirect?: boolean },
  action: string,
  params: object,
): Promise<Readonly<Record<string, unknown>>> {
  const { region, account, isDirect, as = account && rootArn(account) } = options;
  const request = { action, params, region, isDirect, ...nameCaller(as) };
  return callLongRunning(findHome(options.home), 'KmsCall', request);
}

/**
 * Runs an action on a key in the key's own region, and prints the key afterwards. These actions of
 * KMS accept no alias, so the key is looked up first.
 * @param outcome completes a sentence that begins with the key's name
 */
export async function changeKey<A extends KmsAction>(
  options: KeyOptions,
  [action, params]: readonly [A, Omit<KmsJsonParams<A>, 'KeyId'>?],
  outcome: (key: KeyDetails) => string,
): Promise<number> {
  const { arn, region, account } = await findKey(options);
  await forwardToKms({ ...options, region, account }, action, { KeyId: arn, ...params });
  const key = await findKey({ ...options, key: arn });
  return printResult(options, key, line`${nameKey(key)} ${outcome(key)}.`);
}

export const enableKey = (options: KeyOptions): Promise<number> =>
  changeKey(options, ['EnableKey'], () => 'is enabled');

export const disableKey = (options: KeyOptions): Promise<number> =>
  changeKey(options, ['DisableKey'], () => 'is disabled');

export function rotateKey(
  options: KeyOptions & { readonly every?: number; readonly off?: boolean },
): Promise<number> {
  const { every, off } = options;
  if (off)
    return changeKey(options, ['DisableKeyRotation'], () => 'no longer rotates automatically');
  if (every === undefined) {
    return changeKey(options, ['RotateKeyOnDemand'], ({ rotationStarted }) =>
      rotationStarted
        ? 'is being rotated. GetKeyRotationStatus shows when that is complete'
        : 'was rotated. Older ciphertexts still decrypt',
    );
  }
  return changeKey(
    options,
    ['EnableKeyRotation', { RotationPeriodInDays: every }],
    ({ rotation }) =>
      `rotates every ${every} days${rotation ? `, next on ${formatDate(rotation.next)}` : ''}`,
  );
}

export function deleteKey(
  options: KeyOptions & { readonly days?: number; readonly cancel?: boolean },
): Promise<number> {
  if (options.cancel) {
    return changeKey(options, ['CancelKeyDeletion'], ({ state }) => `is kept, and is now ${state}`);
  }
  const params = { PendingWindowInDays: options.days };
  return changeKey(options, ['ScheduleKeyDeletion', params], (key) => {
    const { deletionDate } = key;
    const when = deletionDate ? `on ${formatDate(deletionDate)}` : 'after its replicas';
    // related multi-Region keys have the same id
    const cancel = addHome(
      inlineSh`keyspan key delete ${key.multiRegion ? key.arn : key.id} --cancel`,
    );
    const messages = [`will be deleted ${when}.`, describeRelatedDeletion(key)];
    return `${messages.join(' ').trim()} To keep it, run ${cancel}`;
  });
}
