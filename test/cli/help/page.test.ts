import type { Argument, Command, Option } from 'commander';
import { expect, test } from 'vitest';
import { loadProgram } from '../../../src/cli/program.js';
import {
  capitalize,
  expectCurrentPage,
  fillSections,
  formatHelpText,
  wrap,
} from '../../support/manual/generated-page.js';

const PAGE = 'docs/reference/cli.md';
/** A command that shares this many options with `up` or `run` refers to that command for them. */
const SHARED_OPTIONS_MIN = 10;

const program: Command = await loadProgram(['--all']);

const listVerbs = (group: Command): Command[] =>
  group.commands.filter((verb) => group.createHelp().visibleCommands(group).includes(verb));

const listLeaves = (command: Command): Command[] =>
  command.commands.length === 0 ? [command] : listVerbs(command).flatMap(listLeaves);

const findCommands = (name: string): Command[] =>
  program.commands.filter((command) => command.name() === name);

const formatPath = (command: Command): string =>
  command.parent?.parent ? `${formatPath(command.parent)} ${command.name()}` : command.name();

const isSame = (option: Option) => (other: Option) =>
  option.flags === other.flags && option.description === other.description;

/** Leaves out the options that every command has. */
const listOptions = (command: Command): Option[] =>
  command.options.filter((option) => !option.hidden && !program.options.some(isSame(option)));

const quote = (text = ''): string => `\`${text}\``;

function formatArgument(argument: Argument): string {
  const name = argument.name() + (argument.variadic ? '...' : '');
  return argument.required ? `<${name}>` : `[${name}]`;
}

/** Names a command's options, which `--help` explains. */
function listOptionNames(command: Command): string[] {
  const all = listOptions(command);
  const base = ['run', 'restart'].includes(command.name()) ? 'up' : 'run';
  const shared = findCommands(base).flatMap(listOptions);
  const own = all.filter((option) => !shared.some(isSame(option)));
  if (command.name() === 'up' || all.length - own.length < SHARED_OPTIONS_MIN) {
    return all.map(({ long }) => quote(long));
  }
  return [...own.map(({ long }) => quote(long)), `and most options of [${quote(base)}](#${base})`];
}

function formatCommand(command: Command): string {
  const usage = [formatPath(command), ...command.registeredArguments.map(formatArgument)].join(' ');
  const aliases = command.aliases().map((alias) => `, or ${quote(alias)}`);
  const title = `**${quote(usage)}**${aliases.join('')}`;
  const description = capitalize(formatHelpText(command.description()));
  const names = listOptionNames(command);
  const options = names.length > 0 ? ` Takes ${names.join(', ')}.` : '';
  return `- ${wrap(`${title}: ${description}${options}`, { indent: 2, columns: 134 })}`;
}

test('the page of commands is generated from their definitions', async () => {
  const listed: string[] = [];
  const page = fillSections(PAGE, (section) => {
    const names = section.split(' ');
    listed.push(...names);
    return names.flatMap(findCommands).flatMap(listLeaves).map(formatCommand);
  });
  const names = listVerbs(program).map((command) => command.name());
  expect(listed.toSorted(), `name each command in one marker of ${PAGE}`).toEqual(names.toSorted());
  await expectCurrentPage(PAGE, page);
});
