import type { Worker, WorkerOptions } from 'node:worker_threads';
import { packageFile } from '../package-file.js';

/** Runs a bundle of the package in a thread. Most processes start none, and load no code for it. */
export function startThread(bundle: string, options: WorkerOptions): Worker {
  const threads = process.getBuiltinModule('node:worker_threads');
  return new threads.Worker(packageFile(bundle), options);
}
