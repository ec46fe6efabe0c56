// @ts-check
// Reads the list of the last release's tests that may fail with today's build.
import { parse } from 'yaml';

/**
 * @typedef {object} Difference
 * @property {string} file
 * @property {string} test its full name, with ` > ` after each suite
 * @property {string} failure a part of the error's message, or of the expected or actual value
 * @property {string} upgrading the words with which the changelog names the difference
 */

export const LIST = 'scripts/previous/differences.yaml';

const FIELDS = ['file', 'test', 'failure', 'upgrading'];
/** Fewer words could stand in the changelog by chance. */
const QUOTED_WORDS_MIN = 3;

/** @param {string} text */
const unwrap = (text) => text.trim().replaceAll(/\s+/g, ' ');

/** @param {{ changelog: string, version: string }} current */
function findUpgrading({ changelog, version }) {
  const release = changelog.split(/^## /m).find((text) => text.split(/\s/)[0] === version);
  const section = release?.split(/^### /m).find((text) => text.startsWith('Upgrading\n'));
  return unwrap(section ?? '');
}

/**
 * @param {Record<string, unknown> | null} entry
 * @param {{ changelog: string, version: string }} current
 */
function findMistake(entry, current) {
  const fields = entry ?? {};
  const missing = FIELDS.find((name) => typeof fields[name] !== 'string' || !fields[name].trim());
  if (missing) return `needs a string in "${missing}"`;
  const unknown = Object.keys(fields).find((name) => !FIELDS.includes(name));
  if (unknown) return `has an unknown field "${unknown}"`;
  const quote = unwrap(String(fields['upgrading']));
  if (quote.split(' ').length < QUOTED_WORDS_MIN) {
    return `must quote at least ${QUOTED_WORDS_MIN} words in "upgrading"`;
  }
  if (findUpgrading(current).includes(quote)) return undefined;
  return `quotes "${quote}", which CHANGELOG.md lacks under Upgrading for ${current.version}`;
}

/**
 * @param {string} list the text of the list
 * @param {{ changelog: string, version: string }} current
 * @returns {Difference[]}
 * @throws Error if an entry is invalid, or the current version's Upgrading does not name it
 */
export function parseDifferences(list, current) {
  const entries = parse(list);
  if (!Array.isArray(entries)) throw new Error(`${LIST} must be a list.`);
  for (const [index, entry] of entries.entries()) {
    const mistake = findMistake(entry, current);
    if (mistake) throw new Error(`Entry ${index + 1} of ${LIST} ${mistake}.`);
  }
  return entries;
}
