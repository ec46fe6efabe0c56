import type { ProxyExchange } from '../../../protocol/keyspan/key-stores.js';
import { useQuery } from './query.js';

const HEALTH_MAX_AGE_MS = 5_000;

/** While a page shows a proxy, KMS checks its health more often than every two minutes. */
export function useExchanges(id: string | undefined): readonly ProxyExchange[] {
  const request = id === undefined ? undefined : { id, healthMaxAgeMs: HEALTH_MAX_AGE_MS };
  return useQuery('ProxyTrace', request).data?.exchanges ?? [];
}
