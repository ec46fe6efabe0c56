import { useState } from 'preact/hooks';
import { CONSOLE_LIMITS } from '../../../core/limits/console.js';
import type { DescribedKey } from '../../../protocol/hsm/session-results.js';
import type { KeyFilter } from '../../../protocol/hsm/session.js';
import { call, type ApiError } from '../state/api.js';
import { useRepeated } from '../state/query.js';

const REFRESH_MS = 3_000;
const BATCH_KEYS = 250;

interface UserKeys {
  readonly keys?: readonly DescribedKey[];
  /** more than the length of `keys` if the user has too many to read them all */
  readonly total?: number;
  readonly error?: ApiError;
}

function toFilter(search: string): KeyFilter | undefined {
  if (/^0x[\da-f]{16}$/i.test(search)) return { reference: search.toLowerCase() };
  return search === '' ? undefined : { attributes: { label: search } };
}

async function readKeys(session: string, search: string): Promise<UserKeys> {
  const query = { session, filter: toFilter(search), verbose: true, availabilityCheck: false };
  const keys: DescribedKey[] = [];
  for (;;) {
    const after = keys.at(-1)?.['key-reference'];
    const page = await call('KeyFind', { ...query, after, limit: BATCH_KEYS });
    const described = page.keys.filter((key) => 'key-info' in key);
    keys.push(...described);
    if (!page.more || described.length === 0) return { keys, total: keys.length };
    if (keys.length >= CONSOLE_LIMITS.console_user_keys_max) return { keys, total: page.total };
  }
}

/** Keeps all keys of a user up to date, because the HSMs can neither sort nor search by words. */
export function useUserKeys(session: string, search: string): UserKeys {
  const [found, setFound] = useState<UserKeys>({});
  useRepeated(REFRESH_MS, [session, search], async (isCurrent) => {
    const next = await readKeys(session, search).catch((error: ApiError): UserKeys => ({ error }));
    if (isCurrent() && next.error?.code !== 'KeyspanConnection') setFound(next);
  });
  return found;
}
