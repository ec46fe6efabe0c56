import type * as Threads from 'node:worker_threads';
import { packageFile } from '../package-file.js';
import { withoutWatchReports } from './environment.js';

/**
 * Runs one of the package's bundles in a worker thread. `worker_threads` is loaded lazily, because
 * most processes never start one.
 */
export function startThread(bundle: string, options: Threads.WorkerOptions): Threads.Worker {
  const threads = process.getBuiltinModule('node:worker_threads');
  return new threads.Worker(packageFile(bundle), { ...options, env: withoutWatchReports() });
}
