import type { Argument, Command, Option } from 'commander';
import { KMS_ACTIONS } from '../../protocol/aws/kms.js';

/** A word that may come next. */
export interface Candidate {
  readonly value: string;
  readonly description: string;
}

/**
 * How a command line can continue. If there are no candidates, the next word is probably a file
 * name.
 */
export interface Continuation {
  readonly candidates: readonly Candidate[];
  /** further candidates that must be fetched from the installation */
  readonly ids?: 'hsms' | 'keys' | 'clusters' | 'key-stores' | undefined;
  /** the installation that the command line names */
  readonly home?: string | undefined;
}

interface Position {
  readonly command: Command;
  /** the option whose value comes next */
  readonly option?: Option | undefined;
  /** the number of arguments given to the command so far */
  readonly given: number;
  readonly home?: string | undefined;
}

/** @param words the complete words before the cursor, without the program name */
export function findContinuation(program: Command, words: readonly string[]): Continuation {
  const at = words.reduce(follow, { command: program, given: 0 });
  return { ...listNextWords(at), home: at.home };
}

function follow(at: Position, word: string): Position {
  const { command, option, given } = at;
  if (option) return { ...at, option: undefined, ...(option.long === '--home' && { home: word }) };
  if (word.startsWith('-')) {
    const named = command.options.find(({ long, short }) => word === long || word === short);
    return { ...at, option: named?.required ? named : undefined };
  }
  const inner = command.commands.find((one) => one.name() === word);
  return inner ? { ...at, command: inner, given: 0 } : { ...at, given: given + 1 };
}

function listNextWords({ command, option, given }: Position): Continuation {
  if (option) return listValues(option, command);
  const help = command.createHelp();
  const options = help.visibleOptions(command).map(({ long, description }) => [long, description]);
  const commands = help.visibleCommands(command).map((one) => [one.name(), one.description()]);
  const { registeredArguments: all } = command;
  const last = all.at(-1);
  const values = listValues(all[given] ?? (last?.variadic ? last : undefined), command);
  return { ...values, candidates: [...values.candidates, ...listed([...commands, ...options])] };
}

const listed = (all: readonly (readonly (string | undefined)[])[]): Candidate[] =>
  all.map(([value = '', description = '']) => ({ value, description }));

function listValues(one: Option | Argument | undefined, command: Command): Continuation {
  return {
    candidates: listed((one?.argChoices ?? listActions(one)).map((value) => [value])),
    ids: getIdKind(one, command),
  };
}

/** Lists the actions for `call`, and the permissions for `--action`. */
function listActions(one: Option | Argument | undefined): string[] {
  if (one?.name() !== 'action') return [];
  const actions = Object.keys(KMS_ACTIONS);
  if (!('long' in one)) return actions;
  return actions
    .filter((name) => name !== 'RetireGrant')
    .flatMap((name) => (name === 'ReEncrypt' ? [`${name}From`, `${name}To`] : [name]));
}

function getIdKind(one: Option | Argument | undefined, command: Command): Continuation['ids'] {
  if (!one) return undefined;
  const name = 'long' in one ? one.long : one.name();
  if (name === '--hsm' || (name === 'id' && command.parent?.name() === 'hsm')) return 'hsms';
  if (name === '--cluster' || (name === 'id' && command.parent?.name() === 'cluster')) {
    return 'clusters';
  }
  if (name === '--key-store' || name === 'store') return 'key-stores';
  const isInKeyGroup = ['key', 'alias'].includes(command.parent?.name() ?? '');
  const isKey = name === '--key' || (name === 'key' && isInKeyGroup);
  return isKey ? 'keys' : undefined;
}
