// Advice for a program that looks for AWS's client in its usual place. `--cloudhsm` installs the
// client in a temporary folder, which needs no privileges.
import { realpathSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import { packageFile } from '../../core/package-file.js';

const USUAL_PREFIX = '/opt/cloudhsm';

const isLinked = (prefix: string): boolean =>
  tryOr(() => realpathSync(USUAL_PREFIX) === realpathSync(prefix), false);

const LINK = `sudo ln -sfT "$KEYSPAN_CLOUDHSM_PREFIX" ${USUAL_PREFIX}`;

/** @param prefix the client's folder */
export const adviseOnLink = (prefix: string): string | undefined =>
  isLinked(prefix) ? undefined : `If it names ${USUAL_PREFIX}, begin your script with: ${LINK}`;

/**
 * Returns an item for a list of the reasons why no call has arrived, unless it cannot be one.
 * @param prefix the client's folder, with `--cloudhsm`
 */
export function listClientCauses(prefix: string | undefined): string[] {
  if (prefix === undefined)
    return [`  - it loads AWS's client from ${USUAL_PREFIX}. Add --cloudhsm.`];
  if (isLinked(prefix)) return [];
  return [
    `  - it names ${USUAL_PREFIX}, but Keyspan's client is in $KEYSPAN_CLOUDHSM_PREFIX.
    Give it that folder, or begin your script with:
      ${LINK}
    See "Programs that name ${USUAL_PREFIX}" in ${packageFile('docs/guides/ci.md')}`,
  ];
}
