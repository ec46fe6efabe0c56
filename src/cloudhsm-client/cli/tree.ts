import { Command, Option } from 'commander';
import { readVersion } from '../../core/package-file.js';
import type { ClusterOptions, Context } from './context.js';
import { CLI_ROLES } from '../../protocol/hsm/user-schemas.js';

/** The outcome of a command line. */
export type Outcome =
  | { readonly data: unknown }
  | { readonly help: string }
  | { readonly begin: ClusterOptions }
  | { readonly quit: true };

/** The dependencies shared by all commands. */
export interface Tree {
  readonly context: Context;
  /**
   * runs a command; in single-command mode it first logs in with the credentials from the
   * environment
   */
  readonly run: (options: ClusterOptions, work: () => Promise<unknown>) => Promise<void>;
  /** like `run`, for a command that needs no login: it leaves out the one from `keyspan env` */
  readonly runPublic: Tree['run'];
  /** like `run`, but never logs in */
  readonly runOpen: (work: () => Promise<unknown>) => Promise<void>;
}

/** A group of commands. */
export const group = (parent: Command, name: string, description: string): Command =>
  parent.command(name).description(description);

/** A command with the option `--cluster-id`. */
export const clusterCommand = (parent: Command, name: string, description: string): Command =>
  parent
    .command(name)
    .description(description)
    .option(
      '--cluster-id <id>',
      'the cluster; otherwise the configured one, or the default cluster',
    );

export const roleOption = (): Option =>
  new Option('--role <role>', 'role of the user').choices(CLI_ROLES).makeOptionMandatory();

export const choiceOption = (flags: string, description: string, of: readonly string[]): Option =>
  new Option(flags, description).choices(of).makeOptionMandatory();

/** Adds the option for quorum approvals. */
export const withApproval = (command: Command): Command =>
  command.option('--approval <file>', 'token file with the signatures of the approvers');

/** Adds the options that name a user. */
export const withUser = (command: Command): Command =>
  command.requiredOption('--username <name>', 'name of the user').addOption(roleOption());

/** Adds the option for the key-availability check. */
export const withAvailabilityCheck = (command: Command): Command =>
  command.option(
    '--disable-key-availability-check',
    'allow this even if fewer HSMs are available than a new key requires (Keyspan only)',
  );

/** Adds the filter for a single key. */
export const withKeyFilter = (command: Command): Command =>
  withAvailabilityCheck(command).requiredOption(
    '--filter <filter...>',
    'key-reference=0x..., attr.NAME=VALUE; exactly one key must match all',
  );

/** Adds `-V` and `--version`, with which setup scripts check that AWS's tools are installed. */
export const addVersion = (program: Command): Command =>
  program.version(
    `${program.name()} ${readVersion()} (Keyspan)`,
    '-V, --version',
    'show the version',
  );
