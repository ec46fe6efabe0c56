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
  const except = lacking.map(({ long = '' }) => quote(long)).join(', ');
  return {
    own,
    shared: [`The options of [\`${name}\`](#${name})${except && `, except ${except}`}.`],
  };
}

/** @param described the arguments and options that the section has explained so far */
function formatCommand(command: Command, described: Set<string>): string[] {
  const { registeredArguments: args } = command;
  const { own, shared } = splitOptions(command);
  const entries = [
    ...args.map((one) => ({ term: quote(formatArgument(one)), text: describe(one) })),
    ...own.map((one) => ({ term: quote(one.flags), text: describe(one) })),
  ].map(({ term, text }) => ({ term, text, line: `${term}: ${text}` }));
  const fresh = entries.filter(({ text, line }) => text && !described.has(line));
  const repeated = entries.filter(({ term, line }) => described.has(line) && term[1] === '-');
  for (const { line } of fresh) described.add(line);
  const also = repeated.map(({ term }) => term).join(', ');
  const usage = [formatPath(command), ...args.map(formatArgument)].join(' ');
  const aliases = command.aliases().map((alias) => `, or ${quote(alias)}`);
  const title = `**${quote(usage)}**${aliases.join('')}`;
  const description = capitalize(formatHelpText(command.description()));
  return [
    `- ${wrap(`${title}: ${description}`, { indent: 2, columns: 134 })}`,
    ...[...fresh.map(({ line }) => line), ...(also ? [`${also}, as above.`] : []), ...shared].map(
      (line) => `  - ${wrap(line, { indent: 4, columns: 134 })}`,
    ),
  ];
}

test('the page of commands is generated from their definitions', async () => {
  const listed: string[] = [];
  const page = fillSections(PAGE, (section) => {
    const names = section.split(' ');
    listed.push(...names);
    const described = new Set<string>();
    return names
      .flatMap((name) => program.commands.filter((one) => one.name() === name))
      .flatMap(listLeaves)
      .flatMap((command) => formatCommand(command, described));
  });
  const names = listVerbs(program).map((command) => command.name());
  expect(listed.toSorted(), `name each command in one marker of ${PAGE}`).toEqual(names.toSorted());
  await expectCurrentPage(PAGE, page);
});
