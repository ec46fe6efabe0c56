import type { Command } from 'commander';
import { findSimilarName } from '../core/text/similar-name.js';
import { KMS_ACTIONS } from '../protocol/aws/kms.js';

/** Words that other tools use for one of our verbs. */
const SYNONYMS: Readonly<Record<string, readonly string[]>> = {
  list: ['ls', 'ps'],
  show: ['describe', 'get', 'inspect', 'info'],
  create: ['add', 'new', 'generate'],
  add: ['create', 'new'],
  delete: ['rm', 'remove', 'destroy'],
  remove: ['rm', 'delete'],
  status: ['ps', 'info'],
};

const listCommands = (parent: Command): Command[] => parent.createHelp().visibleCommands(parent);

export const formatPath = (command: Command): string =>
  command.parent ? `${formatPath(command.parent)} ${command.name()}` : command.name();

/** Finds what a word that is no command of `parent` was probably meant to be. */
export function suggestCommand(parent: Command, word: string): string | undefined {
  const own = listCommands(parent);
  const names = own.flatMap((one) => [one.name(), ...one.aliases()]);
  const synonym = names.find((name) => SYNONYMS[name]?.includes(word));
  const nested = own.flatMap((one) => one.commands).filter((one) => one.name() === word);
  if (!synonym && nested.length > 0) return nested.map(formatPath).join('` or `');
  const name = synonym ?? findSimilarName(word, names);
  if (name) return `${formatPath(parent)} ${name}`;
  const action = parent.parent ? undefined : findSimilarName(word, Object.keys(KMS_ACTIONS));
  return action && `keyspan call ${action}`;
}
