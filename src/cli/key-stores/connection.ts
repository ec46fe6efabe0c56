import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { inlineSh } from '../../core/text/shell-words.js';
import { summarizeTrouble } from '../../protocol/keyspan/key-actions.js';
import {
  describeProxyTrouble,
  findRepair,
  findTrouble,
  type KeyStoreSummary,
} from '../../protocol/keyspan/key-stores.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import type { AwsSteps } from '../clusters/aws-steps.js';
import { callOperator } from '../../installation/operator-client.js';
import { withHint } from '../../terminal/error-text.js';

/** @throws KeyspanError KeyspanUsage unless exactly one store has this id or name */
export function findKeyStore(
  { keyStores = [] }: InstallationStatus,
  given: string,
): KeyStoreSummary {
  const named = keyStores.filter(({ name }) => name === given);
  const found = keyStores.find(({ id }) => id === given) ?? (named.length === 1 && named[0]);
  if (found) return found;
  const choices = named.map(({ id, region, account }) => `${id} (${region}, ${account})`);
  const message =
    named.length === 0
      ? `there is no key store ${given}`
      : `Several key stores are named ${given}. Use the id: ${choices.join(', ')}`;
  throw withHint(new KeyspanError('KeyspanUsage', message), '`keyspan key-store list` shows them.');
}

export const fetchKeyStore = async (home: Home, id: string): Promise<KeyStoreSummary> =>
  findKeyStore(await callOperator(home, 'Status'), id);

/** Waits until a key store has finished connecting or disconnecting. */
export const waitUntilSettled = (steps: AwsSteps, id: string): Promise<KeyStoreSummary> =>
  steps.waitFor(`${id} to connect or disconnect`, async () => {
    await steps.pollKeyStore(id);
    const store = await fetchKeyStore(steps.home, id);
    return !store.state.endsWith('CONNECTING') && store;
  });

/** @throws KeyspanError KeyspanRefused, with the repair, if the connection fails */
export async function connect(steps: AwsSteps, id: string): Promise<KeyStoreSummary> {
  try {
    await steps.kms('ConnectCustomKeyStore', { CustomKeyStoreId: id });
  } catch (error) {
    throw withHint(error, await explainMissingHsms(steps.home, id));
  }
  const store = await waitUntilSettled(steps, id);
  if (store.state === 'CONNECTED') return store;
  const repair = findRepair(store);
  const why = [describeProxyTrouble(store), repair?.text].filter(Boolean).join(' ');
  const how = repair && ` with ${store.error}. ${why} Run: ${repair.commands.join('; ')}`;
  const error = new KeyspanError('KeyspanRefused', `${store.name} is ${store.state}${how ?? '.'}`);
  const show = inlineSh`keyspan key-store show ${id}`;
  throw withHint(error, `${show} shows this again.`);
}

/** KMS refuses to connect to a cluster without HSMs, and does not say how to add them. */
async function explainMissingHsms(home: Home, id: string): Promise<string | undefined> {
  const store = await fetchKeyStore(home, id).catch(() => undefined);
  const trouble = store && findTrouble(store, 'not-connected');
  return trouble && summarizeTrouble(trouble);
}

export async function disconnect(steps: AwsSteps, id: string): Promise<KeyStoreSummary> {
  await steps.kms('DisconnectCustomKeyStore', { CustomKeyStoreId: id });
  return await waitUntilSettled(steps, id);
}
