import { Option } from 'commander';
import { CLI_ROLES } from '../../protocol/hsm/user-schemas.js';
import type { Command } from '../command.js';
import { clusterOption } from '../shared-options.js';
import { withAdmin, withPasswordFile } from './password-options.js';

const NAME = 'letters, digits and underscores';
const OWN_ROLE = 'the role that the user must have; by default either';
const NEW_PASSWORD = 'file whose first line is the new password; otherwise typed or piped in';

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
    ).option('--approval <file>', 'signed token file, if the change needs a quorum');
  user
    .add('list', 'list the users, with their roles and locks')
    .addOption(clusterOption())
    .handleLazily(async () => (await load()).listUsers);
  withPasswordFile(
    addChange('create', 'create a user', 'by default crypto-user'),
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
    .add('sign-token', "sign a token file of cloudhsm-cli with an approver's key; needs no daemon")
    .argument('<file>', 'from quorum token-sign generate; the signature is added to it')
    .requiredOption('--key <file>', "the approver's private key")
    .option('--username <name>', 'the approver, unless the token registers the key')
    .addOption(new Option('--role <role>', 'by default that of the token').choices(CLI_ROLES))
    .option('--password-file <file>', "file with an encrypted key's password; otherwise typed")
    .handleLazily(async () => (await import('./sign-token.js')).signToken);
}
