// Formats the entries of read-exports.mjs as a page of the manual.
const COLUMNS = 120;
/** Options that an earlier type has too are only named, if there are at least this many. */
const SHARED_MEMBERS_MIN = 4;
const KINDS = { function: 'Functions', class: 'Classes', type: 'Types' };

const ERROR_NAME = /\b(?:(?:Keyspan|Hsm|Service)[A-Z]\w+|\w+Exception)/g;

/** Anchors ignore case, and the class `Keyspan` comes before the function `keyspan`. */
const findAnchor = (name) => (name === 'keyspan' ? 'keyspan-1' : name.toLowerCase());
const link = (name) => `[\`${name}\`](#${findAnchor(name)})`;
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

/** AWS documents the types of KMS, whose fields begin with a capital. */
const isFromAws = (members) =>
  members.every((member) => !isDocumented(member) && /^[A-Z]/.test(member.code[0]));

/** @param earlier the entries above this one, to which it refers instead of repeating them */
function formatMembers(members, earlier) {
  if (members.length === 0) return '';
  if (isFromAws(members)) {
    return wrap(`Fields, as in AWS's API: ${members.map(formatMemberName).join(', ')}.`);
  }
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
  const lists = groups.map((group) => formatMembers(group, earlier));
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
  const kinds = Object.entries(KINDS)
    .map(([kind, title]) => ({ title, found: sorted.filter((entry) => entry.kind === kind) }))
    .filter(({ found }) => found.length > 0);
  const index = kinds.map(({ title, found }) =>
    wrap(`- **${title}:** ${found.map((entry) => link(entry.name)).join(', ')}`, '  '),
  );
  const listed = kinds.flatMap(({ found }) => found);
  return [
    `## Module \`${name}\``,
    entries.length > 1 && index.join('\n'),
    ...listed.flatMap((entry, at) => formatEntry(entry, [...earlier, ...listed.slice(0, at)])),
  ];
}

export function formatPage(head, modules) {
  const listEarlier = (at) => modules.slice(0, at).flatMap(({ entries }) => entries);
  const blocks = modules
    .flatMap((module, at) => formatModule(module, listEarlier(at)))
    .filter(Boolean);
  return `${head}\n${blocks.join('\n\n')}\n`;
}
