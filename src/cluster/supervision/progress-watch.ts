import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';

export interface ProgressSource {
  /** how many reads the HSM's main thread has made; undefined if the system does not say */
  readonly countReads: () => number | undefined;
  /** how many files its token has */
  readonly countFiles: () => number;
}

/**
 * Tells a long piece of work from a hang, while an HSM's main thread sends no heartbeats. Such work
 * goes through the token's files, often within one PKCS #11 call, so reads count as progress. CPU
 * time does not, because an HSM that spins uses it too. Callers pass monotonic milliseconds.
 */
export class ProgressWatch {
  readonly #source: ProgressSource;
  readonly #began: number;
  #sampled: number;
  #reads: number | undefined;
  #files: number | undefined;

  constructor(source: ProgressSource, now: number) {
    this.#source = source;
    this.#began = this.#sampled = now;
  }

  /** Whether there is new progress. Call it often: it takes a sample only when one is due. */
  hasAdvanced(now: number): boolean {
    if (now - this.#sampled < LIMITS.hsm_progress_sample_ms) return false;
    this.#sampled = now;
    const before = this.#reads;
    this.#reads = this.#source.countReads();
    const spentMs = now - this.#began;
    if (this.#reads === undefined) return this.#fitsToken(spentMs);
    if (before === undefined || this.#reads === before) return false;
    // an endless loop may read too
    const overtimeMs = spentMs - LIMITS.hsm_step_timeout_ms;
    return overtimeMs < 0 || this.#fitsToken(overtimeMs);
  }

  /** Whether the token is large enough to explain work of this length. */
  #fitsToken(ms: number): boolean {
    this.#files ??= this.#source.countFiles();
    return ms < this.#files * LIMITS.hsm_work_per_file_ms;
  }
}

/** @param directory an HSM's directory */
export function countTokenFiles(directory: string): number {
  const list = (...path: string[]): string[] =>
    tryOr(() => readdirSync(join(directory, 'tokens', ...path)), []);
  return list().reduce((count, token) => count + list(token).length, 0);
}
