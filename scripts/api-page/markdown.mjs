// Formats the entries of read-exports.mjs as a page of the manual.
const COLUMNS = 120;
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

function formatEntry({ name, doc, code, groups }, names) {
  const declarations = [...code, ...groups.flat().flatMap((member) => member.code)].join(' ');
  const used = new Set(declarations.replaceAll(/'[^']*'/g, '').match(/\b[A-Z]\w+\b(?!\??:)/g));
  const related = [...used].filter((other) => other !== name && names.has(other)).sort();
  const lists = groups.map((group) => group.map(formatMember).join('\n'));
  return [
    `### ${name}`,
    code.length > 0 && ['```ts', ...code.map((line) => wrap(line, '  ')), '```'].join('\n'),
    ...formatDoc(doc).map((paragraph) => wrap(paragraph)),
    lists.length > 1 && 'Either:',
    lists.join('\n\nOr:\n\n'),
    related.length > 0 && wrap(`See also ${related.map(link).join(', ')}.`),
  ];
}

function formatModule({ name, entries }, names) {
  const sorted = entries.toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
  const kinds = Object.entries(KINDS)
    .map(([kind, title]) => ({ title, found: sorted.filter((entry) => entry.kind === kind) }))
    .filter(({ found }) => found.length > 0);
  const index = kinds.map(({ title, found }) =>
    wrap(`- **${title}:** ${found.map((entry) => link(entry.name)).join(', ')}`, '  '),
  );
  return [
    `## Module \`${name}\``,
    entries.length > 1 && index.join('\n'),
    ...kinds.flatMap(({ found }) => found.flatMap((entry) => formatEntry(entry, names))),
  ];
}

export function formatPage(head, modules) {
  const names = new Set(modules.flatMap(({ entries }) => entries.map(({ name }) => name)));
  const blocks = modules.flatMap((module) => formatModule(module, names)).filter(Boolean);
  return `${head}\n${blocks.join('\n\n')}\n`;
}
