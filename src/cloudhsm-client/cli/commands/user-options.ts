import { Option, type Command } from 'commander';
import type { ClusterOptions } from '../context.js';
import { login, loginByToken, logout, type LoginOptions } from './login-handlers.js';
import { addMtls } from './mtls-options.js';
import { withUser, withApproval, group, clusterCommand, roleOption, type Tree } from '../tree.js';
import {
  activate,
  changeMfa,
  changePassword,
  changeQuorum,
  createUser,
  deleteUser,
  hsmInfo,
  replicateUser,
  userList,
  type PasswordOptions,
  type UserOptions,
} from './user-handlers.js';

/** `login`, `logout`. */
export function addLogin(program: Command, { context, run, runOpen }: Tree): void {
  const enter = clusterCommand(program, 'login', 'log in to every HSM of the cluster')
    .requiredOption('--username <name>', 'name of the user')
    .addOption(roleOption())
    .option('--password <password>', 'password; prompted for by default')
    .action((options: LoginOptions) => runOpen(() => login(context, options)));
  const factor = 'log in with a second factor by signing a token from each HSM';
  clusterCommand(enter, 'mfa-token-sign', factor)
    .requiredOption('--token <file>', 'output file for the tokens to sign')
    .action((_options: object, command: Command) =>
      runOpen(() => loginByToken(context, command.optsWithGlobals())),
    );
  clusterCommand(program, 'logout', 'log out').action((options: ClusterOptions) =>
    run(options, () => logout(context, options)),
  );
}

/** `cluster ...` */
export function addCluster(program: Command, tree: Tree): void {
  const { context, runOpen, runPublic } = tree;
  const cluster = group(program, 'cluster', 'manage the cluster');
  clusterCommand(cluster, 'activate', "set the admin's first password (once, without login)")
    .option('--password <password>', 'new password; prompted for by default')
    .action((options: ClusterOptions & { password?: string }) =>
      runOpen(() => activate(context, options)),
    );
  clusterCommand(cluster, 'hsm-info', 'list the active HSMs').action((options: ClusterOptions) =>
    runPublic(options, () => hsmInfo(context, options)),
  );
  addMtls(cluster, tree);
}

const password = ['--password <password>', 'new password; prompted for by default'] as const;

/** `user ...` */
export function addUsers(program: Command, tree: Tree): void {
  const { context, run, runPublic } = tree;
  const user = group(program, 'user', 'manage HSM users');
  clusterCommand(
    user,
    'list',
    'list all users with their roles, and whether the HSMs agree on them',
  ).action((options: ClusterOptions) => runPublic(options, () => userList(context, options)));
  const about = (name: string, description: string): Command =>
    withApproval(withUser(clusterCommand(user, name, description)));
  about('create', 'create a user on every active HSM (admin)')
    .option(...password)
    .action((options: PasswordOptions) => run(options, () => createUser(context, options)));
  about('delete', 'delete a user on every active HSM (admin)').action((options: UserOptions) =>
    run(options, () => deleteUser(context, options)),
  );
  about('change-password', "change your password, or any user's as admin; this unlocks the user")
    .option(...password)
    .option('--deregister-mfa', 'also remove the second factor')
    .option('--deregister-quorum', 'also remove the key for approvals')
    .action((options: PasswordOptions) => run(options, () => changePassword(context, options)));
  addFactors(user, tree);
  withUser(
    user
      .command('replicate')
      .description('copy a user to a cluster with the same backup history (admin)'),
  )
    .requiredOption('--source-cluster-id <id>', 'cluster of the user')
    .requiredOption('--destination-cluster-id <id>', 'cluster to copy the user to')
    .action((options: Parameters<typeof replicateUser>[1]) =>
      run({ clusterId: options.sourceClusterId }, () => replicateUser(context, options)),
    );
}

function addFactors(user: Command, { context, run }: Tree): void {
  const mfa = group(user, 'change-mfa', "change a user's second factor");
  withApproval(
    withUser(clusterCommand(mfa, 'token-sign', 'use a key that signs tokens from the HSMs')),
  )
    .option('--token <file>', 'output file for the tokens to sign')
    .option('--change-password <password>', 'new password; prompted for by default')
    .option('--deregister', 'remove the second factor')
    .addOption(new Option('--disable', 'same as --deregister'))
    .option('--change-quorum', 'use the key for approvals, too')
    .action((options: UserOptions) => run(options, () => changeMfa(context, options)));
  const quorum = group(user, 'change-quorum', 'change the key for approvals');
  const sign = group(quorum, 'token-sign', 'use a key that signs tokens from the HSMs');
  clusterCommand(sign, 'register', 'register a key, with a signed token as proof of possession')
    .requiredOption('--public-key <file>', 'public key in PEM: RSA with 2,048 bits')
    .requiredOption('--signed-token <file>', 'signed token file for the registration service')
    .action((options: Parameters<typeof changeQuorum>[1]) =>
      run(options, () => changeQuorum(context, options)),
    );
}
