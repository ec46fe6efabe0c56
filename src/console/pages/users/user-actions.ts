import type { CliUser } from '../../../protocol/hsm/session-results.js';
import { nameFields, type Action } from '../state/actions.js';
import { call } from '../state/api.js';
import { cloudhsmCli, withLogin } from '../state/callers.js';
import { formatOptions } from '../../../core/text/shell-words.js';

export interface Admin {
  readonly cluster: string;
  readonly username: string;
  readonly password: string;
}

function asAdmin(
  { password, ...admin }: Admin,
  words: string,
  work: (session: string) => Promise<unknown>,
): Action {
  const user = { ...admin, role: 'admin' } as const;
  return { command: cloudhsmCli(user, words), run: () => withLogin(user, password, work) };
}

/** Creates a user or sets its password. */
export function changeUser(
  verb: 'create' | 'change-password',
  admin: Admin,
  { password, ...user }: CliUser & { readonly password: string },
): Action {
  const variable = user.username === 'kmsuser' ? 'KMSUSER_PASSWORD' : 'PASSWORD';
  const action = verb === 'create' ? 'UserCreate' : 'UserChangePassword';
  return asAdmin(admin, `user ${verb}${formatOptions(user)} --password "$${variable}"`, (session) =>
    call(action, { session, ...user, password }).catch(
      nameFields({ username: 'The name', password: 'The password' }),
    ),
  );
}

export const deleteUser = (admin: Admin, user: CliUser): Action =>
  asAdmin(admin, `user delete${formatOptions({ ...user })}`, (session) =>
    call('UserDelete', { session, ...user }),
  );
