import type { KeyDetails, KeySummary, KeyTrouble } from '../../../protocol/keyspan/key-actions.js';
import { diagnoseProxy } from '../../../protocol/keyspan/key-stores.js';
import { Status } from '../components/status.js';
import { useExchanges } from '../state/proxy-exchanges.js';
import { clusters, frame } from '../state/live.js';
import { useQuery } from '../state/query.js';

/** Lists the troubles of all proxies, if any of these keys is in an external key store. */
export function useProxyTroubles(keys: readonly KeySummary[]): KeyTrouble[] {
  const hasExternalKey = keys.some(({ externalKey }) => externalKey !== undefined);
  const { data } = useQuery('KeyStoreList', hasExternalKey ? {} : undefined);
  return data?.stores.flatMap((store) => diagnoseProxy(store) ?? []) ?? [];
}

/** Finds why a key does not work: the daemon's diagnosis, or else its proxy. */
export function useKeyTrouble(key: KeyDetails | undefined): KeyTrouble | undefined {
  // keeps the proxy's health up to date
  useExchanges(key?.externalKey === undefined ? undefined : key.keyStore);
  const ofProxies = useProxyTroubles(key ? [key] : []);
  return key?.trouble ?? ofProxies.find(({ keyStore }) => keyStore === key?.keyStore);
}

/** A key's state in a list, whose rows have no diagnosis of their own. */
export function ListedKeyState(props: { row: KeySummary; ofProxies: readonly KeyTrouble[] }) {
  const troubles = [...(frame.value?.keyTroubles ?? []), ...props.ofProxies];
  const isBroken = troubles.some((trouble) => affectsKey(trouble, props.row));
  return <Status state={props.row.state} isBroken={isBroken} />;
}

function affectsKey({ keys, keyStore }: KeyTrouble, key: KeySummary): boolean {
  if (keys) return keys.some(({ arn }) => arn === key.arn);
  if (keyStore !== undefined) return keyStore === key.keyStore;
  const isInCloudHsmStore = key.keyStore !== undefined && key.externalKey === undefined;
  // if KMS has several clusters, a row does not say which of them holds its key
  return !isInCloudHsmStore && clusters.value.filter(({ isForKms }) => isForKms).length === 1;
}
