import type { Argument, Command, Option } from 'commander';
import { expect, test } from 'vitest';
import { loadProgram } from '../../../src/cli/program.js';
import { ALL_SETTINGS } from '../../../src/settings/settings.js';
import {
  capitalize,
  expectCurrentPage,
  fillSections,
  formatHelpText,
  wrap,
} from '../../support/manual/generated-page.js';

const PAGE = 'docs/reference/cli.md';

const program: Command = await loadProgram(['--all']);

const listVerbs = (group: Command): Command[] =>
  group.commands.filter((one) => group.createHelp().visibleCommands(group).includes(one));

const listLeaves = (command: Command): Command[] =>
  command.commands.length === 0 ? [command] : listVerbs(command).flatMap(listLeaves);

const formatPath = (command: Command): string =>
  command.parent?.parent ? `${formatPath(command.parent)} ${command.name()}` : command.name();

const isSame = (one: Option) => (other: Option) =>
  one.flags === other.flags && one.description === other.description;

/** Leaves out the options that every command has. */
const listOptions = (command: Command): Option[] =>
  command.options.filter((one) => !one.hidden && !program.options.some(isSame(one)));

const START_OPTIONS = program.commands.filter((one) => one.name() === 'up').flatMap(listOptions);
const RUN_OPTIONS = program.commands.filter((one) => one.name() === 'run').flatMap(listOptions);

const quote = (text: string): string => `\`${text}\``;
const formatNames = (options: Option[]): string =>
  options.map(({ long = '' }) => quote(long)).join(', ');

function formatArgument(one: Argument): string {
  const name = one.name() + (one.variadic ? '...' : '');
  return one.required ? `<${name}>` : `[${name}]`;
}

function describe(one: Argument | Option): string {
  const value: unknown = one.defaultValue;
  const hasDefault = typeof value === 'string' || typeof value === 'number';
  return [
    one.description && formatHelpText(one.description),
    one.argChoices && `One of ${one.argChoices.map(quote).join(', ')}.`,
    hasDefault && `Default: ${quote(String(value))}.`,
    'mandatory' in one && one.mandatory && 'Required.',
  ]
    .filter(Boolean)
    .join(' ');
}

/** The commands that start an installation refer to `up` and `run` for the options they share. */
function splitOptions(command: Command): { own: Option[]; shared: string[] } {
  const all = listOptions(command);
  const [name, base] =
    command.name() === 'run' || command.name() === 'restart'
      ? ['up', START_OPTIONS]
      : ['run', RUN_OPTIONS];
  const own = all.filter((one) => !base.some(isSame(one)));
  if (command.name() === 'up' || all.length - own.length < 10) return { own: all, shared: [] };
  const lacking = base.filter((one) => !all.some(({ long }) => long === one.long));
  const except = formatNames(lacking);
  return {
    own,
    shared: [`The options of [\`${name}\`](#${name})${except && `, except ${except}`}.`],
  };
}

const formatLine = (one: Option): string => `${quote(one.flags)}: ${describe(one)}`;

/** The page explains the most common meaning of each of these once, in a section of their own. */
const COMMON_LINES = ['--cluster', '--as', '--yes', '--report', '--junit', '--expect-errors'].map(
  (name) => {
    const lines = listLeaves(program)
      .flatMap((command) => splitOptions(command).own)
      .filter(({ long }) => long === name)
      .map(formatLine);
    const count = (line: string): number => lines.filter((other) => other === line).length;
    return lines.toSorted((a, b) => count(b) - count(a))[0] ?? '';
  },
);

/** Whether configuration.md describes an option of `up`. */
const isSetting = ({ long }: Option): boolean =>
  ALL_SETTINGS.some(
    ({ flag, help, flagOnly }) => help && !flagOnly && flag?.split(' ')[0] === long,
  );

/** @param described the arguments and options that the reader has been told about so far */
function formatCommand(command: Command, described: Set<string>): string[] {
  const { registeredArguments: args } = command;
  const { own, shared } = splitOptions(command);
  const settings = command.name() === 'up' ? own.filter(isSetting) : [];
  const repeated = own.filter((one) => described.has(formatLine(one)));
  const fresh = [
    ...args.filter(describe).map((one) => `${quote(formatArgument(one))}: ${describe(one)}`),
    ...own.filter((one) => !settings.includes(one)).map(formatLine),
  ].filter((line) => !described.has(line));
  for (const line of fresh) described.add(line);
  const usage = [formatPath(command), ...args.map(formatArgument)].join(' ');
  const aliases = command.aliases().map((alias) => `, or ${quote(alias)}`);
  const title = `**${quote(usage)}**${aliases.join('')}`;
  const description = capitalize(formatHelpText(command.description()));
  const takes = repeated.length > 0 ? ` Takes ${formatNames(repeated)}.` : '';
  if (settings.length > 0) shared.push(`[Settings](configuration.md): ${formatNames(settings)}.`);
  return [
    `- ${wrap(`${title}: ${description}${takes}`, { indent: 2, columns: 134 })}`,
    ...[...fresh, ...shared].map((line) => `  - ${wrap(line, { indent: 4, columns: 134 })}`),
  ];
}

test('the page of commands is generated from their definitions', async () => {
  const listed: string[] = [];
  const page = fillSections(PAGE, (section) => {
    if (section === 'common options') return COMMON_LINES.map((line) => `- ${line}`);
    const names = section.split(' ');
    listed.push(...names);
    const described = new Set(COMMON_LINES);
    return names
      .flatMap((name) => program.commands.filter((one) => one.name() === name))
      .flatMap(listLeaves)
      .flatMap((command) => formatCommand(command, described));
  });
  const names = listVerbs(program).map((command) => command.name());
  expect(listed.toSorted(), `name each command in one marker of ${PAGE}`).toEqual(names.toSorted());
  await expectCurrentPage(PAGE, page);
});
