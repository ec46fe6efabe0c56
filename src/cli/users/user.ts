import { Option } from 'commander';
import { CLI_ROLES } from '../../protocol/hsm/user-schemas.js';
import type { Command } from '../command.js';
import { clusterOption } from '../shared-options.js';
import { withAdmin, withPasswordFile } from './password-options.js';

const NAME = 'letters, digits and underscores';
const OWN_ROLE = 'the role that the user must have; by default either';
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
    .add('list', 'list the users, with their roles and locks')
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
      "sign a quorum token file of cloudhsm-cli with an approver's key; needs no daemon",
    )
    .argument(
      '<file>',
      'the file that quorum token-sign generate wrote; the signature is added to it',
    )
    .requiredOption('--key <file>', "the approver's private key")
    .option('--username <name>', "the approver's name; not needed for a registration token")
    .addOption(
      new Option(
        '--role <role>',
        "the approver's role; by default it follows from the token",
      ).choices(CLI_ROLES),
    )
    .option(
      '--password-file <file>',
      'file with the password of an encrypted key; prompted for by default',
    )
    .handleLazily(async () => (await import('./sign-token.js')).signToken);
}
