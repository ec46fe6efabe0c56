import type { CliUser } from '../../../protocol/hsm/session-results.js';
import { blameFields, defineAction, type Action, type Request } from '../state/actions.js';
import { cloudhsmCli } from '../state/callers.js';
import { formatOptions } from '../../../core/text/shell-words.js';

export interface Admin {
  readonly cluster: string;
  readonly username: string;
  readonly password: string;
}

export const ADMIN_PASSWORD = 'Password of the admin';

/** Shows a failed login beside the field with that label. */
export const blameAdminPassword = <T>(action: Action<T>): Action<T> =>
  blameFields(action, {
    HsmCredentialsRefused: [
      ADMIN_PASSWORD,
      "This is not the admin's password. Five wrong ones in a row lock the admin.",
    ],
    HsmUserLocked: [
      ADMIN_PASSWORD,
      'Wrong passwords have locked this admin, and only another admin can unlock it. Without ' +
        'one, create a cluster from an earlier backup.',
    ],
  });

function asAdmin(
  admin: Admin,
  words: string,
  action: 'UserCreate' | 'UserChangePassword' | 'UserDelete',
  params: object,
): Request {
  const command = cloudhsmCli({ ...admin, role: 'admin' }, words);
  return defineAction(command, 'AsAdmin', { admin, action, params });
}

/** Creates a user or sets its password. */
export function changeUser(
  verb: 'create' | 'change-password',
  admin: Admin,
  { password, ...user }: CliUser & { readonly password: string },
): Request {
  const variable = user.username === 'kmsuser' ? 'KMSUSER_PASSWORD' : 'PASSWORD';
  const action = verb === 'create' ? 'UserCreate' : 'UserChangePassword';
  const words = `user ${verb}${formatOptions(user)} --password "$${variable}"`;
  return asAdmin(admin, words, action, { ...user, password });
}

export const deleteUser = (admin: Admin, user: CliUser): Request =>
  asAdmin(admin, `user delete${formatOptions({ ...user })}`, 'UserDelete', user);
