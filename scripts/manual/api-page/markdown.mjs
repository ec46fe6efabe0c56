// Formats the entries of read-exports.mjs as a page of the manual.
const COLUMNS = 120;
/** Options that an earlier type has too are only named, if there are at least this many. */
const SHARED_MEMBERS_MIN = 4;
const KINDS = ['function', 'class', 'type'];
const OTHER_TYPES = `### Requests and responses

These types are exported too. \`KeyMetadata\` has AWS's fields. The others are for
\`HsmSession\`, and have the fields of [the WebSocket's requests](websocket.md#requests), except
\`session\`.`;

const ERROR_NAME = /\b(?:(?:Keyspan|Hsm|Service)[A-Z]\w+|\w+Exception)/g;

const link = (name) => `[\`${name}\`](#${name.toLowerCase()})`;
const flatten = (text) => text.replaceAll(/\s+/g, ' ').trim();

/** Breaks a paragraph into lines. A line never starts with `|`, which could begin a table. */
function wrap(text, indent = '') {
  const [first, ...words] = text.split(/ (?![|#-])/);
  const lines = [first];
  for (const word of words) {
    if (lines.at(-1).length + word.length >= COLUMNS) lines.push(indent + word);
    else lines[lines.length - 1] += ` ${word}`;
  }
  return lines.join('\n');
}

/** Comments on fields are often phrases, without a capital or a full stop. */
const toSentence = (text) =>
  flatten(text)
    .replace(/^[a-z](?![a-z]*:)/, (letter) => letter.toUpperCase())
    .replace(/[^.]$/, '$&.')
    .replaceAll(/\bdocs\/(\w+\/([\w-]+\.md))/g, '[$2](../$1)');

function formatTag({ name, text = '' }) {
  if (name === 'param') return toSentence(text.replace(/^\w+/, '`$&`:'));
  // the comments name an error's class and then its code
  const named = text.replace(/(?<=Error )Keyspan\w+/, '($&)');
  return toSentence(`${name} ${named.replaceAll(ERROR_NAME, '`$&`')}`);
}

function formatDoc({ text, tags }) {
  const paragraphs = text.split('\n\n').filter(Boolean).map(toSentence);
  return tags.length === 0 ? paragraphs : [...paragraphs, tags.map(formatTag).join(' ')];
}

function formatMember({ code, doc }) {
  const parts = [...code.map((line) => `\`${line}\``), formatDoc(doc).join(' ')].filter(Boolean);
  return `- ${parts.map((part) => wrap(part, '  ')).join('<br>\n  ')}`;
}

const formatMemberName = ({ code }) => `\`${code[0].split(': ')[0]}\``;
const isDocumented = ({ doc }) => doc.text !== '' || doc.tags.length > 0;

/** Their members without a comment are the flags of configuration.md, in camel case. */
const SETTINGS_TYPES = new Set(['KeyspanOptions', 'VitestOptions']);

/** AWS's API reference and websocket.md have the fields of these types. */
const isListedElsewhere = ({ name, groups }) =>
  /(?:Request|Metadata|Spec|Mechanism)$/.test(name) &&
  groups.length > 0 &&
  !groups.flat().some(isDocumented);

/** @param earlier the entries above this one, to which it refers instead of repeating them */
function formatMembers(members, earlier) {
  if (members.length === 0) return '';
  const findShared = ({ groups }) => {
    const texts = new Set(groups.flat().map(formatMember));
    return members.filter((member) => texts.has(formatMember(member)));
  };
  const [source] = earlier
    .filter(({ name }) => name.endsWith('Options'))
    .map((entry) => ({ name: entry.name, shared: findShared(entry) }))
    .filter(({ shared }) => shared.length >= SHARED_MEMBERS_MIN)
    .sort((a, b) => b.shared.length - a.shared.length);
  const own = members.filter((member) => !source?.shared.includes(member));
  const names = source?.shared.map(formatMemberName).join(', ');
  const reference = source ? [wrap(`- As in ${link(source.name)}: ${names}.`, '  ')] : [];
  return [...own.map(formatMember), ...reference].join('\n');
}

function formatEntry({ name, doc, code, groups }, earlier) {
  const isListed = (member) => isDocumented(member) || !SETTINGS_TYPES.has(name);
  const lists = groups.map((group) => formatMembers(group.filter(isListed), earlier));
  return [
    `### ${name}`,
    code.length > 0 && ['```ts', ...code.map((line) => wrap(line, '  ')), '```'].join('\n'),
    ...formatDoc(doc).map((paragraph) => wrap(paragraph)),
    lists.length > 1 && 'Either:',
    lists.join('\n\nOr:\n\n'),
  ];
}

function formatModule({ name, entries }, earlier) {
  const sorted = entries.toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
  const listed = KINDS.flatMap((kind) => sorted.filter((entry) => entry.kind === kind));
  const described = listed.filter((entry) => !isListedElsewhere(entry));
  const others = listed.filter(isListedElsewhere).map((entry) => `\`${entry.name}\``);
  return [
    `## Module \`${name}\``,
    ...described.flatMap((entry, at) =>
      formatEntry(entry, [...earlier, ...described.slice(0, at)]),
    ),
    others.length > 0 && `${OTHER_TYPES}\n\n${wrap(`${others.join(', ')}.`)}`,
  ];
}

export function formatPage(head, modules) {
  const listEarlier = (at) => modules.slice(0, at).flatMap(({ entries }) => entries);
  const blocks = modules
    .flatMap((module, at) => formatModule(module, listEarlier(at)))
    .filter(Boolean);
  return `${head}\n${blocks.join('\n\n')}\n`;
}
