// Reads the reviewed list of the last release's tests that fail today.
import { parse } from 'yaml';
import { Refusal } from './refusal.mjs';

export const LIST = 'scripts/previous/changes.yaml';

const FIELDS = ['file', 'test', 'failure', 'reason', 'why'];
const REASONS = ['corrected', 'wording', 'moved'];

function findMistake(entry) {
  const missing = FIELDS.find((name) => typeof entry?.[name] !== 'string' || !entry[name].trim());
  if (missing) return `needs a text in "${missing}"`;
  const unknown = Object.keys(entry).find((name) => !FIELDS.includes(name));
  if (unknown) return `has an unknown field "${unknown}"`;
  if (REASONS.includes(entry.reason)) return undefined;
  return `needs one of the reasons ${REASONS.join(', ')}`;
}

function parseList(text) {
  try {
    return parse(text) ?? {};
  } catch (error) {
    throw new Refusal(`${LIST} is not valid YAML: ${error.message}`);
  }
}

/**
 * @returns the entries that apply to this release
 * @throws Refusal if the list is invalid, or is left over from an earlier release
 */
export function readChanges(text, release) {
  const { since, changes } = parseList(text);
  if (!Array.isArray(changes)) throw new Refusal(`${LIST} needs a list in "changes".`);
  for (const [index, entry] of changes.entries()) {
    const mistake = findMistake(entry);
    if (mistake) throw new Refusal(`Entry ${index + 1} of ${LIST} ${mistake}.`);
  }
  if (since === release.version) return changes;
  if (!release.isLast) return [];
  throw new Refusal(
    `${LIST} has the changes since ${since}, but the last release is ${release.version}. ` +
      `Set "since" to ${release.version}, and empty the list.`,
  );
}
