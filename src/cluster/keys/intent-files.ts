import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { toUnavailableDetail } from '../../core/errors/unavailable.js';
import { tryOr } from '../../core/fallback.js';
import { flushPath } from '../../core/files/flush.js';
import { isHomeInPlace, requireHomeInPlace } from '../../core/files/home-guard.js';
import { isHsmKeyId, type ClusterId, type HsmKeyId } from '../../core/ids.js';
import { unlessMissing } from '../../core/text/input-file.js';

/**
 * The intents of new keys as empty files beside SQLite's database. Such a file takes one flush,
 * and a commit four (src/cluster/DESIGN.md, "The life of a key").
 */
export class IntentFiles {
  readonly #folder: string;
  readonly #prefix: string;

  constructor(folder: string, cluster: ClusterId) {
    this.#folder = folder;
    this.#prefix = `intent-1.${cluster}.`;
  }

  list(): HsmKeyId[] {
    return (unlessMissing(() => readdirSync(this.#folder)) ?? [])
      .filter((name) => name.startsWith(this.#prefix))
      .map((name) => name.slice(this.#prefix.length))
      .filter(isHsmKeyId);
  }

  /** @throws KeyspanError StoreFailed */
  async add(id: HsmKeyId): Promise<void> {
    requireHomeInPlace();
    try {
      writeFileSync(this.#locate(id), '', { flag: 'wx', mode: 0o600 });
      await flushPath(this.#folder);
    } catch (cause) {
      const { code = '', message } = cause as NodeJS.ErrnoException;
      const isFull = ['ENOSPC', 'EDQUOT'].includes(code);
      const detail = isFull ? toUnavailableDetail('disk-full') : undefined;
      const text = `The store could not use its files: ${message}.`;
      throw new KeyspanError('StoreFailed', text, { cause, detail });
    }
  }

  /** A file that stays is removed by the next start. */
  remove(id: HsmKeyId): void {
    if (isHomeInPlace()) tryOr(() => rmSync(this.#locate(id)), undefined);
  }

  #locate(id: HsmKeyId): string {
    return join(this.#folder, this.#prefix + id);
  }
}
