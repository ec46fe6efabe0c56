import { isHomeInPlace } from '../../core/files/home-guard.js';
import type { Logger } from '../../core/logs/log.js';
import type { Store } from '../../store/store.js';

interface Ending {
  readonly log: Logger;
  readonly ending: AbortController;
  readonly tellOwner: (text: string) => void;
}

/** Stops the daemon when one of its stores cannot go on, so that another daemon can be started. */
export function endWithStore(
  stores: { readonly store: Store; readonly local: Store },
  { log, ending, tellOwner }: Ending,
): void {
  for (const { failed, isShared } of new Set([stores.store, stores.local])) {
    const end = (): void => {
      if (ending.signal.aborted) return;
      const error = failed?.reason as Error;
      log.fatal({ err: error }, 'the store can no longer be used');
      // the daemon of a home that has changed may have the only copy of its keys
      if (!isShared && !isHomeInPlace()) return;
      tellOwner(error.message);
      ending.abort(error);
    };
    if (failed?.aborted) end();
    else failed?.addEventListener('abort', end);
  }
}
