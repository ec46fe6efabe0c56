import type { Argument, Command, Option } from 'commander';
import { readVersion } from '../../core/package-file.js';

/** Generates a program's man(1) page from its commands. */
export function manPage(program: Command): string {
  const name = program.name();
  return [
    `.TH ${name.toUpperCase()} 1 "" "${name} ${readVersion()}" "User Commands"`,
    '.SH NAME',
    `${name} \\- ${text(program.description())}`,
    '.SH SYNOPSIS',
    `.B ${name}`,
    '.I COMMAND',
    '[options]',
    '.SH OPTIONS',
    ...formatOptions(program),
    '.SH COMMANDS',
    ...program.commands.flatMap((one) => formatSections(one, [name])),
    '.SH SEE ALSO',
    `The manual is in the package's folder`,
    '.IR docs .',
    '',
  ].join('\n');
}

/** Formats the section of a leaf command, or the sections of a group's subcommands. */
function formatSections(command: Command, path: readonly string[]): string[] {
  if (!isVisible(command)) return [];
  const words = [...path, command.name()];
  if (command.commands.length > 0)
    return command.commands.flatMap((one) => formatSections(one, words));
  const { registeredArguments: all } = command;
  return [
    `.SS ${text([...words, ...all.map(placeholder)].join(' '))}`,
    capitalized(command.description()),
    ...all.flatMap((one) => entry(placeholder(one), one.description)),
    ...formatOptions(command),
  ];
}

const isVisible = (command: Command): boolean =>
  command.parent?.createHelp().visibleCommands(command.parent).includes(command) === true;

const formatOptions = (command: Command): string[] =>
  command
    .createHelp()
    .visibleOptions(command)
    .flatMap((one: Option) => entry(one.flags, one.description));

const placeholder = (one: Argument): string => {
  const name = one.name() + (one.variadic ? '...' : '');
  return one.required ? `<${name}>` : `[${name}]`;
};

const entry = (term: string, description: string): string[] =>
  description === '' ? [] : ['.TP', `.B ${text(term)}`, capitalized(description)];

const capitalized = (words: string): string => text(words.charAt(0).toUpperCase() + words.slice(1));

/** Escapes plain text for roff, where a line must not begin with a control character. */
const text = (plain: string): string =>
  plain
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replaceAll('…', '...')
    .replaceAll(/^(?=[.'])/gm, '\\&');
