// An inner installation has copied the role under test, and its own seed must not replace that.
import type { Directory } from '../../auth/directory/directory.js';
import type { Seeded } from '../../auth/directory/principal-seed.js';
import { readVariable } from '../../core/processes/environment.js';
import { line } from '../../core/text/printable-text.js';
import { isLayerMode } from '../../protocol/seed-rule.js';
import type { SeededAccounts } from './account-schema.js';
import type { Seed } from './seed-file.js';

function isOuterRole(directory: Directory, kind: 'role' | 'user', entry: Seeded): boolean {
  const outer = readVariable('KEYSPAN_OUTER_ROLE');
  return !!outer && directory[kind](entry.account, entry.name)?.arn === outer;
}

export const spareOuterRole = (accounts: SeededAccounts, directory: Directory): SeededAccounts => ({
  ...accounts,
  roles: accounts.roles.filter((role) => !isOuterRole(directory, 'role', role)),
  users: accounts.users.filter((user) => !isOuterRole(directory, 'user', user)),
});

/** A layer that only names the role asks for nothing, and so gets no warning. */
export function warnOfOuterRole({ accounts, mode }: Seed, directory: Directory): string[] {
  if (!isLayerMode(mode)) return [];
  return (['role', 'user'] as const).flatMap((kind) =>
    accounts[`${kind}s`]
      .filter((entry) => isOuterRole(directory, kind, entry))
      .filter(
        ({ policies, attached, boundary }) => (policies ?? attached ?? boundary) !== undefined,
      )
      .map(
        ({ name }) =>
          line`Warning: this seed's policies for ${kind}/${name} are not applied, ` +
          'because the outer command tests its own.',
      ),
  );
}
