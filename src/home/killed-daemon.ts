// Explains a daemon that has vanished from a cgroup in which the kernel has killed for memory.
import type { Home } from '../core/home-paths.js';
import { hasKilledSince, type MemoryKills } from '../core/processes/memory-kills.js';
import { findRunning } from '../core/processes/process-identity.js';
import { isFreshCopy } from './home-processes.js';
import { readRecordedField } from './recorded-field.js';

/** The counter does not name the process, so neither does this message. */
export const MEMORY_KILL =
  'The kernel has killed a process in its cgroup for lack of memory since it started. ' +
  'Raise the memory limit, or use fewer HSMs.';

function readRecordedKills({ daemonRecord }: Home): MemoryKills | undefined {
  const { file, count }: Partial<MemoryKills> =
    readRecordedField(daemonRecord, 'memoryKills') ?? {};
  return typeof file === 'string' && typeof count === 'number' ? { file, count } : undefined;
}

/** A message, if the daemon has left its record behind and its cgroup's counter has risen. */
export function explainKilledDaemon(home: Home): string | undefined {
  if (findRunning(home.daemonRecord) || isFreshCopy(home)) return undefined;
  if (!hasKilledSince(readRecordedKills(home))) return undefined;
  return `The daemon did not stop cleanly. ${MEMORY_KILL}`;
}
