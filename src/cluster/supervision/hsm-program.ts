import { existsSync } from 'node:fs';
import { packageFile } from '../../core/package-file.js';
import { ownNode } from '../../core/processes/distribution.js';

/** False once an upgrade or a move has taken Node.js or the HSMs' code from a running daemon. */
export const hasHsmProgram = (): boolean =>
  [ownNode(), packageFile('dist/hsm/program.cjs')].every((path) => existsSync(path));
