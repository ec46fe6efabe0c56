// Reads how many processes of a cgroup the kernel has killed for lack of memory. To its parent,
// such a kill looks like any other SIGKILL.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { monotonic } from '../clock.js';
import { tryOr } from '../fallback.js';
import { LIMITS } from '../limits.js';

/** A reading of a cgroup's counter. */
export interface MemoryKills {
  readonly file: string;
  readonly count: number;
}

const readText = (file: string): string => tryOr(() => readFileSync(file, 'utf8'), '');

function readCounter(file: string): MemoryKills | undefined {
  const count = /^oom_kill (\d+)$/m.exec(readText(file))?.[1];
  return count === undefined ? undefined : { file, count: Number(count) };
}

/**
 * Reads the counter of this process's cgroup, which its children share.
 * @param root the root of the file system
 * @returns undefined if the system has no such counter
 */
export function readMemoryKills(root = '/'): MemoryKills | undefined {
  const groups = readText(join(root, 'proc/self/cgroup'));
  const version1 = /^\d+:memory:(\/.*)$/m.exec(groups)?.[1];
  const group = version1 ?? /^0::(\/.*)$/m.exec(groups)?.[1];
  if (group === undefined) return undefined;
  const mount = join(root, 'sys/fs/cgroup', version1 ? 'memory' : '');
  const name = version1 ? 'memory.oom_control' : 'memory.events';
  // a cgroup may leave memory to an ancestor, and a container may see its own cgroup at the top
  const path = group.split('/');
  for (let depth = path.length; depth > 0; depth -= 1) {
    const kills = readCounter(join(mount, ...path.slice(0, depth), name));
    if (kills) return kills;
  }
  return undefined;
}

/** Whether the counter has risen since a reading. It does not say which process was killed. */
export const hasKilledSince = (before: MemoryKills | undefined): boolean =>
  before !== undefined && (readCounter(before.file)?.count ?? 0) > before.count;

/** Keeps a recent reading for a child process, so that earlier kills of others are ignored. */
export class MemoryKillWatch {
  /** a reading that the process has outlived */
  #outlived: MemoryKills | undefined;
  #latest: MemoryKills | undefined;
  #readAt = monotonic();

  constructor(first = readMemoryKills()) {
    this.#outlived = this.#latest = first;
  }

  /**
   * Records a sign of life. It may have waited in a pipe while the process was killed, so a new
   * reading is used only after the next one.
   */
  noteAlive(now: number): void {
    this.#outlived = this.#latest;
    if (now - this.#readAt < LIMITS.memory_kills_sample_ms) return;
    this.#readAt = now;
    this.#latest &&= readCounter(this.#latest.file);
  }

  /** Whether the kernel has killed a process for memory since this one was last known to live. */
  get hasKilled(): boolean {
    return hasKilledSince(this.#outlived);
  }
}
