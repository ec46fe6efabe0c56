import { isKeyspanError } from '../../core/errors.js';
import { findHome } from '../../home/find-home.js';
import { moveStore } from '../../store/move.js';
import { finishLeaving, leaveEtcd } from './leave-etcd.js';
import { explainStoreError, requireDatabaseOfLog } from './store-folder.js';

/**
 * The program behind `keyspan store move`, whose arguments are the home and the destination. It
 * prints its result, or its error, as JSON.
 */
async function main([root, to = '']: readonly string[]): Promise<object> {
  try {
    const home = findHome(root);
    requireDatabaseOfLog(home);
    const moved = await moveStore({
      directory: home.store,
      to,
      leave: (id, entries) => leaveEtcd(home, id, entries),
      finishLeaving: () => finishLeaving(home, to),
    }).catch((error: unknown) => {
      throw isKeyspanError(error, 'StoreInUse') ? explainStoreError(error, home) : error;
    });
    return { moved };
  } catch (error) {
    const code = isKeyspanError(error) ? error.code : 'StoreFailed';
    return { failed: { code, message: (error as Error).message } };
  }
}

// no top-level await, because scripts/build/pack.mjs builds CommonJS
void main(process.argv.slice(2)).then((result) =>
  process.stdout.write(JSON.stringify(result), () => process.exit(0)),
);
