import type { Command } from 'commander';
import { findSimilarName } from '../../core/text/similar-name.js';
import { KMS_ACTIONS } from '../../protocol/aws/kms.js';
import { NOUN_SYNONYMS, PHRASES, SYNONYMS } from './vocabulary.js';

const GUESSES_MAX = 5;

/** The words that lead to a command, without the program's name. */
export const listPath = (command: Command): string[] =>
  command.parent ? [...listPath(command.parent), command.name()] : [];

const getProgram = (command: Command): Command =>
  command.parent ? getProgram(command.parent) : command;

export const listCommands = (group: Command): Command[] =>
  group
    .createHelp()
    .visibleCommands(group)
    .filter((command) => command.name() !== 'help');

const findChild = (group: Command, name: string): Command | undefined =>
  listCommands(group).find((one) => one.name() === name);

/** Follows words to a command. Those after the command's name are its arguments. */
export function findCommand(from: Command, words: readonly string[]): Command | undefined {
  const [first, ...rest] = words;
  if (first === undefined || from.commands.length === 0) return from;
  const child = findChild(from, first);
  return child && findCommand(child, rest);
}

/**
 * Finds what a word that is no command of `group` was probably meant to be. Only commands that
 * exist are suggested.
 * @param next the word after it
 * @returns command lines without the program's name, the most likely first
 */
export function guessCommands(group: Command, typed: string, next = ''): string[] {
  const word = toKebabCase(typed);
  const phrases = findPhrases(group, [word, next]) ?? findPhrases(group, [word]);
  if (phrases) return phrases;
  const commands = group.parent ? guessVerb(group, word) : guessAtTop(group, word, next);
  const lines = commands.map((command) => listPath(command).join(' '));
  const actions = findKmsActions(word, { isExact: lines.length > 0 || !!group.parent });
  return [...new Set([...lines, ...actions])].slice(0, GUESSES_MAX);
}

const toKebabCase = (word: string): string =>
  word.replaceAll(/(?<=[a-z])(?=[A-Z])|_/g, '-').toLowerCase();

function findPhrases(group: Command, words: readonly string[]): string[] | undefined {
  const phrase = [...listPath(group), ...words].join(' ');
  const [, ...meant] = PHRASES.find(([typed]) => typed.split('|').includes(phrase)) ?? [];
  const existing = meant.filter((line) => findCommand(getProgram(group), line.split(' ')));
  return existing.length > 0 ? existing : undefined;
}

/** In a group: a synonym, a command one level up or down, or a typo. */
function guessVerb(group: Command, word: string): Command[] {
  const found = findVerb(group, word) ?? findChild(getProgram(group), word);
  if (found) return [found];
  const nested = findInGroups(group, word);
  return nested.length > 0 ? nested : [findTypo(group, word) ?? []].flat();
}

/** At the top: `keys`, `keystore create`, `create key`, `create-key`, a bare verb, or a typo. */
function guessAtTop(program: Command, word: string, next: string): Command[] {
  const noun = findNoun(program, word);
  if (noun) return [findVerb(noun, next || (isPlural(word, noun) ? 'list' : '')) ?? noun];
  const [verb = '', ...parts] = word.split('-');
  const objectWord = parts.join('-') || next;
  const object = findNoun(program, objectWord);
  if (object) {
    const isListing = verb === 'describe' && isPlural(objectWord, object);
    return [findVerb(object, isListing ? 'list' : verb) ?? object];
  }
  const nested = findInGroups(program, word);
  return nested.length > 0 ? nested : [findTypo(program, word) ?? []].flat();
}

const withoutHyphens = (word: string): string => word.replaceAll('-', '');

const isPlural = (word: string, noun: Command): boolean =>
  word.endsWith('s') && !noun.name().endsWith('s');

function findNoun(program: Command, word: string): Command | undefined {
  const joined = withoutHyphens(word);
  const forms = [joined, joined.replace(/s$/, ''), joined.replace(/ies$/, 'y')];
  const own = listCommands(program).find((one) => forms.includes(withoutHyphens(one.name())));
  const [, other] = Object.entries(NOUN_SYNONYMS).find(([name]) => forms.includes(name)) ?? [];
  return own ?? (other === undefined ? undefined : findCommand(program, other.split(' ')));
}

function findVerb(group: Command, word: string): Command | undefined {
  const synonyms = SYNONYMS.filter((row) => row.includes(word)).flat();
  // where one thing cannot be shown, the list has it
  const names = [word, ...synonyms, ...(synonyms.includes('show') ? ['list'] : [])];
  return names.map((name) => findChild(group, name)).find((found) => found !== undefined);
}

/** The verbs of this name in all groups of `parent`; if there are none, those of this meaning. */
function findInGroups(parent: Command, word: string): Command[] {
  const groups = listCommands(parent);
  const exact = groups.flatMap((group) => findChild(group, word) ?? []);
  return exact.length > 0 ? exact : groups.flatMap((group) => findVerb(group, word) ?? []);
}

const sortLetters = (word: string): string => word.split('').sort().join('');

/** Two edits alone would also turn `init` into `invite`, and `kill` into `call`. */
function findTypo(group: Command, word: string): Command | undefined {
  const isClose = (name: string): boolean =>
    name.startsWith(word) || (name[0] === word[0] && Math.abs(name.length - word.length) <= 1);
  const names = listCommands(group).map((command) => command.name());
  const swapped = names.find((name) => sortLetters(name) === sortLetters(word));
  const name = swapped ?? findSimilarName(word, names.filter(isClose));
  return name === undefined ? undefined : findChild(group, name);
}

function findKmsActions(word: string, { isExact }: { readonly isExact: boolean }): string[] {
  const action = findSimilarName(word, Object.keys(KMS_ACTIONS));
  if (action === undefined || (isExact && toKebabCase(action) !== word)) return [];
  return [`call ${action}`];
}
