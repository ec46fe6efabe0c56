import type { Argument, Command, Option } from 'commander';
import { expect, test } from 'vitest';
import { describeLoss } from '../../../src/cli/help/losses.js';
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

function explain(input: Argument | Option): string {
  const value: unknown = input.defaultValue;
  const hasDefault = typeof value === 'string' || typeof value === 'number';
  return [
    input.description && capitalize(formatHelpText(input.description)),
    input.argChoices && `One of ${input.argChoices.map(quote).join(', ')}.`,
    hasDefault && `Default: ${quote(String(value))}.`,
    'mandatory' in input && input.mandatory && 'Required.',
  ]
    .filter(Boolean)
    .join(' ');
}

const formatOption = (option: Option): string => `${quote(option.flags)}: ${explain(option)}`;

/** A reader looks up one command, so an entry repeats the options that it shares with others. */
function formatCommand(command: Command): string[] {
  const { registeredArguments: args } = command;
  const usage = [formatPath(command), ...args.map(formatArgument)].join(' ');
  const title = `**${quote(usage)}**`;
  const loss = describeLoss(formatPath(command))?.replace(/\.$/, '');
  const texts = [command.description(), loss ?? []].flat();
  const description = texts.map((text) => capitalize(formatHelpText(text))).join(' ');
  const items = [
    ...args
      .filter(explain)
      .map((argument) => `${quote(formatArgument(argument))}: ${explain(argument)}`),
    ...listOptions(command).map(formatOption),
  ];
  return [
    `- ${wrap(`${title}: ${description}`, { indent: 2, columns: 134 })}`,
    ...items.map((item) => `  - ${wrap(item, { indent: 4, columns: 134 })}`),
  ];
}

/** The tests read this instead of the file, which `--update` rewrites only after they have run. */
function generatePage(): { page: string; listed: string[] } {
  const listed: string[] = [];
  const page = fillSections(PAGE, (section) => {
    if (section === 'shared options') {
      return program.options
        .filter(({ long }) => long !== '--version')
        .map((option) => `- ${formatOption(option)}`);
    }
    const names = section.split(' ');
    listed.push(...names);
    return names.flatMap(findCommands).flatMap(listLeaves).flatMap(formatCommand);
  });
  return { page, listed };
}

test('the page of commands is generated from their definitions', async () => {
  const { page, listed } = generatePage();
  const names = listVerbs(program).map((command) => command.name());
  expect(listed.toSorted(), `name each command in one marker of ${PAGE}`).toEqual(names.toSorted());
  await expectCurrentPage(PAGE, page);
});

const listCommands = (group: Command): Command[] =>
  listVerbs(group).flatMap((command) => [command, ...listCommands(command)]);

/** Leaves out Markdown's marks and line breaks, so that the page can be compared with the help. */
const toPlainText = (text: string): string =>
  text
    .replaceAll(/\[[\w-]+\.md\]\(\.\.\/(.+?)\)/g, 'docs/$1')
    .replaceAll('`', '')
    .replaceAll(/\s+/g, ' ')
    .toLowerCase();

test('the page gives the meaning of every option, under each command that has it', () => {
  const { page } = generatePage();
  const [introduction = ''] = page.split('\n## ');
  const entries = page.split(/^(?=- \*\*`|<!-- end)/m);
  const options = listCommands(program).flatMap((command) => {
    const title = new RegExp(`^- \\*\\*\`${formatPath(command)}(?:\`| [<[])`);
    const entry = entries.find((text) => title.test(text)) ?? '';
    const text = toPlainText(introduction + entry);
    return command.options
      .filter(({ hidden }) => !hidden)
      .map(({ flags, description }) => ({
        name: `${formatPath(command)} ${flags}`,
        isExplained: description !== '' && text.includes(toPlainText(`${flags}: ${description}`)),
      }));
  });
  expect(options.length).toBeGreaterThan(500);
  expect(options.filter(({ isExplained }) => !isExplained).map(({ name }) => name)).toEqual([]);
});
