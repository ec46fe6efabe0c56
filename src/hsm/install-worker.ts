// A worker thread that writes token objects. Each write takes milliseconds, during which the main
// thread keeps handling requests. The worker shares the process's login, so it needs no PIN.
import { parentPort, workerData } from 'node:worker_threads';
import { monotonicOfProcess } from '../core/clock.js';
import { KeyspanError } from '../core/errors.js';
import { findMaskingKeys } from './token/keys/masking-keys.js';
import { loadModuleProfile } from './token/softhsm.js';
import { Token } from './token/token.js';
import type { Settings } from './state/installer.js';
import type { GenerateRsa, UnmaskedKey } from './state/hsm.js';
import type { MaskingContext } from './state/masking.js';
import { writeCopy } from './state/write-copy.js';
import { generateWrappedRsa } from './token/keys/key-generation.js';

const { directory, cluster } = workerData as Settings;
const token = Token.attach({ profile: loadModuleProfile(), directory });
const masking = findMaskingKeys(token);
if (!masking) throw new KeyspanError('HsmPhase');
const context: MaskingContext = { token, masking, cluster };

interface Task {
  readonly id: number;
  /** a key to write to the token */
  readonly key?: UnmaskedKey;
  readonly make?: Parameters<GenerateRsa>[0];
  /** the deadline, in the process's monotonic time */
  readonly until: number;
}

parentPort?.on('message', ({ id, key, make, until }: Task) => {
  try {
    if (monotonicOfProcess() >= until) throw new KeyspanError('HsmDeadlineExceeded');
    if (key) parentPort?.postMessage({ id, result: writeCopy(context, key) });
    if (make)
      parentPort?.postMessage({ id, result: generateWrappedRsa(token, masking.wrap, make) });
  } catch (error) {
    const code = error instanceof KeyspanError ? error.code : 'HsmDeviceError';
    const text = error instanceof KeyspanError ? error.message : 'the token failed';
    const detail = error instanceof KeyspanError ? error.detail : undefined;
    parentPort?.postMessage({ id, code, text, detail });
  }
});
// signal that the worker is ready
parentPort?.postMessage({ id: 0 });
