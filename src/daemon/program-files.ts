import { statSync } from 'node:fs';
import { tryOr } from '../core/fallback.js';
import { packageFile } from '../core/package-file.js';
import { ownNode } from '../core/processes/distribution.js';
import type { StatusDocument } from '../protocol/keyspan/operator.js';

const MISSING = 'missing';

/** @returns undefined if the file cannot be examined */
function fingerprint(path: string): string | undefined {
  return tryOr(() => {
    const file = statSync(path, { throwIfNoEntry: false });
    return file ? `${file.size}:${file.mtimeMs}` : MISSING;
  }, undefined);
}

/**
 * Notices when the daemon's program is moved or upgraded. The daemon loads many of its services
 * only when they are first used, and needs Node.js for each start of an HSM.
 */
export class ProgramFiles {
  readonly #node = ownNode();
  readonly #program = packageFile('dist/daemon/program.cjs');
  readonly #atStart = fingerprint(this.#program);

  /** The field that a status gets if the files have changed. */
  describeChange(): Pick<StatusDocument, 'programChange'> {
    const now = fingerprint(this.#program);
    if (now === MISSING || fingerprint(this.#node) === MISSING) return { programChange: 'missing' };
    return now && this.#atStart && now !== this.#atStart ? { programChange: 'replaced' } : {};
  }
}
