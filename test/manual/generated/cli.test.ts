import type { Argument, Command, Option } from 'commander';
import { expect, test } from 'vitest';
import { describeLoss } from '../../../src/cli/help/losses.js';
import { loadProgram } from '../../../src/cli/program.js';
import { FLAGS } from '../../../src/settings/flags.js';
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

/** An argument or an option, with the text that explains it. */
interface Input {
  readonly name: string;
  readonly text: string;
}

const describeOption = (option: Option): Input => ({
  name: quote(option.long),
  text: `${quote(option.flags)}: ${explain(option)}`,
});

function describeArgument(argument: Argument): Input {
  const name = quote(formatArgument(argument));
  return { name, text: `${name}: ${explain(argument)}` };
}

const listInputs = (command: Command): Input[] => [
  ...command.registeredArguments.filter(explain).map(describeArgument),
  ...listOptions(command).map(describeOption),
];

const isAmong = (inputs: readonly Input[], input: Input): boolean =>
  inputs.some(({ text }) => text === input.text);

const STARTERS = ['run', 'check', 'drill', 'permissions', 'up', 'restart', 'kit'].flatMap(
  findCommands,
);

/** The options that all of `STARTERS` have, as `up` explains them. */
const START_OPTIONS = findCommands('up')
  .flatMap(listOptions)
  .filter(({ flags }) =>
    STARTERS.every((command) => listOptions(command).some((option) => option.flags === flags)),
  )
  .map(describeOption);

const listOtherInputs = (command: Command): Input[] =>
  listInputs(command).filter(
    (input) => !(STARTERS.includes(command) && isAmong(START_OPTIONS, input)),
  );

/**
 * Finds the most common meaning of each name, if at least four commands have it.
 * A `--home` that is deleted afterwards stays beside its command, as a warning.
 */
function findSharedInputs(): Input[] {
  const inputs = listLeaves(program).flatMap(listOtherInputs);
  const count = (input: Input): number => inputs.filter(({ text }) => text === input.text).length;
  const common = inputs
    .filter((input) => count(input) >= 4 && input.name !== quote('--home'))
    .toSorted((first, second) => count(first) - count(second));
  // of the entries with one name, a map keeps the last
  const byName = new Map(common.map((input) => [input.name, input]));
  return [...byName.values()].toSorted((first, second) => (first.name < second.name ? -1 : 1));
}

const SHARED_INPUTS = findSharedInputs();
const START_LINK = '[start options](#start-options)';
const SHARED_LINK = '[Shared](#shared-options)';

/** configuration.md explains these. */
const isSetting = ({ name }: Input): boolean =>
  FLAGS.some(({ flag, flagOnly }) => !flagOnly && name === quote(flag.split(' ')[0]));

const SETTING_NAMES = START_OPTIONS.filter(isSetting).map(({ name }) => name);
const SETTINGS = { name: '', text: `[Settings](configuration.md): ${SETTING_NAMES.join(', ')}.` };

const LISTS: Readonly<Record<string, readonly Input[]>> = {
  'global options': program.options.filter(({ long }) => long !== '--version').map(describeOption),
  'shared options': SHARED_INPUTS,
  'start options': [SETTINGS, ...START_OPTIONS.filter((input) => !isSetting(input))],
};

/** An entry explains only what the lists at the top of the page do not. */
function formatCommand(command: Command): string[] {
  const usage = [formatPath(command), ...command.registeredArguments.map(formatArgument)].join(' ');
  const title = `**${quote(usage)}**`;
  const loss = describeLoss(formatPath(command))?.replace(/\.$/, '');
  const texts = [command.description(), loss ?? []].flat();
  const description = texts.map((text) => capitalize(formatHelpText(text))).join(' ');
  const inputs = listOtherInputs(command);
  const shared = inputs.filter((input) => isAmong(SHARED_INPUTS, input));
  const items = [
    ...(STARTERS.includes(command) ? [`All ${START_LINK}.`] : []),
    ...inputs.filter((input) => !shared.includes(input)).map(({ text }) => text),
    ...(shared.length > 0 ? [`${SHARED_LINK}: ${shared.map(({ name }) => name).join(', ')}.`] : []),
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
    const list = LISTS[section];
    if (list) return list.map(({ text }) => `- ${wrap(text, { indent: 2, columns: 134 })}`);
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

test("the page gives the meaning of every option, in or through its command's entry", () => {
  const { page } = generatePage();
  const [introduction = ''] = page.split('\n## ');
  const readSection = (heading: string): string =>
    page.split('\n## ').find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const sharedItems = readSection('Shared options').split(/^(?=- )/m);
  const entries = page.split(/^(?=- \*\*`|<!-- end)/m);
  const options = listCommands(program).flatMap((command) => {
    const title = new RegExp(`^- \\*\\*\`${formatPath(command)}(?:\`| [<[])`);
    const entry = entries.find((text) => title.test(text)) ?? '';
    const [, named = ''] = entry.split(SHARED_LINK);
    const shared = sharedItems.filter((item) => named.includes(quote(/--[\w-]+/.exec(item)?.[0])));
    const start = entry.includes(START_LINK) ? readSection('Start options') : '';
    const text = toPlainText([introduction, entry, start, ...shared].join('\n'));
    return command.options
      .filter(({ hidden, long }) => !hidden && !(start && SETTING_NAMES.includes(quote(long))))
      .map(({ flags, description }) => ({
        name: `${formatPath(command)} ${flags}`,
        isExplained: description !== '' && text.includes(toPlainText(`${flags}: ${description}`)),
      }));
  });
  expect(options.length).toBeGreaterThan(300);
  expect(options.filter(({ isExplained }) => !isExplained).map(({ name }) => name)).toEqual([]);
});
