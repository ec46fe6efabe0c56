import { Option } from 'commander';
import { KeyspanError } from '../../core/errors.js';
import type { Command } from '../command.js';

/** Adds the options of a command that logs in as an admin. */
export const withAdmin = (command: Command): Command =>
  command
    .option('--admin <name>', 'the admin to log in as; by default the user named "admin"')
    .option(
      '--admin-password-file <file>',
      "read the admin's password from this file's first line; not needed if Keyspan generated it",
    );

/** Adds `--password-file`, and refuses `--password` without repeating its value. */
export const withPasswordFile = (command: Command, help: string): Command =>
  command
    .option('--password-file <file>', help)
    .addOption(new Option('--password <password>').hideHelp().argParser(refusePassword));

function refusePassword(): never {
  const message = 'Other processes could read --password. Use --password-file instead.';
  throw new KeyspanError('KeyspanUsage', message);
}
