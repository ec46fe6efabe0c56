import { Option } from 'commander';
import { CLI_ROLES } from '../../protocol/hsm/user-schemas.js';
import type { Command } from '../command.js';
import { clusterOption } from '../shared-options.js';
import { withAdmin, withPasswordFile } from './password-options.js';

const NAME = 'letters, digits and underscores';
const OWN_ROLE = 'fail unless the user has this role';
const NEW_PASSWORD =
  'file whose first line is the new password; by default it is read from standard input';

export function define(program: Command): void {
  const user = program.add('user', "a cluster's HSM users");
  const load = () => import('./user-verbs.js');
  const addChange = (verb: string, description: string, role: string): Command =>
    withAdmin(
      user
        .add(verb, description)
        .argument('<name>', NAME)
        .addOption(new Option('--role <role>', role).choices(CLI_ROLES))
        .addOption(clusterOption()),
    ).option('--approval <file>', 'signed quorum token file, if the change needs approval');
  user
    .add('list', 'list the users and their roles, and show who is locked out')
    .addOption(clusterOption())
    .handleLazily(async () => (await load()).listUsers);
  withPasswordFile(
    addChange('create', 'create a user', "the user's role; crypto-user by default"),
    NEW_PASSWORD,
  ).handleLazily(async () => (await load()).createUser);
  withPasswordFile(
    addChange('change-password', "set a user's password, which also unlocks the user", OWN_ROLE),
    NEW_PASSWORD,
  ).handleLazily(async () => (await load()).changePassword);
  addChange('delete', 'delete a user', OWN_ROLE)
    .asksFirst()
    .handleLazily(async () => (await load()).deleteUser);
  user
    .add(
      'sign-token',
      "sign a quorum token file with an approver's key; works without a running installation",
    )
    .argument(
      '<file>',
      'the file from `cloudhsm-cli quorum token-sign generate`; ' +
        'the signature is added to this file',
    )
    .requiredOption('--key <file>', "the approver's private key")
    .option(
      '--username <name>',
      "the approver's name; omit it if the token file is for registering a key or logging in",
    )
    .addOption(
      new Option(
        '--role <role>',
        "the approver's role; the default is admin, " +
          'or crypto-user if the token file refers to a key',
      ).choices(CLI_ROLES),
    )
    .option(
      '--password-file <file>',
      'file with the password of an encrypted key; prompted for by default',
    )
    .handleLazily(async () => (await import('./sign-token.js')).signToken);
}
