// Turns the names that a command has chosen into patterns for a policy. Pure.
import { escapePolicyText } from '../../protocol/aws/policy-explanation.js';

/** More names than this in one folder become `folder/*`, because policies are limited in size. */
const FOLDER_NAMES_MAX = 10;
const AFTER_SEPARATOR = /(?<=[-/_.:=])/;
/** Part of a time or of a random id, which two runs may share by chance. */
const NUMERIC_PART = /^(?:\d.*|[a-f]+\d[a-f\d]*.)$/is;
/** In a log group's name. Both runs have the same id, but no other installation does. */
const CLUSTER_ID = /(?<=^\/aws\/cloudhsm\/cluster-)\w/;

/** The current year, alone or followed by a month and a day. */
const datePattern = (now: Date): RegExp =>
  new RegExp(`(?<!\\d)${now.getFullYear()}(?:(?!\\d)|[01]\\d)`);

/** Runs on the same day cannot show that a date varies. */
export const hasDate = (text: string, now: Date): boolean => datePattern(now).test(text);

const toFolder = (name: string): string => name.slice(0, name.lastIndexOf('/') + 1);

/** Lists the starts of a name that end with a separator, shortest first. */
function listPrefixes(name: string): string[] {
  let prefix = '';
  const parts = name.split(AFTER_SEPARATOR).slice(0, -1);
  return parts.map((part) => (prefix += part));
}

/**
 * Matches the parts of names that all runs share, but another day or a real account does not.
 * @param keyIds those of the seeded keys
 */
export const matchChangingParts = (now: Date, keyIds: readonly string[]): RegExp =>
  new RegExp([datePattern(now).source, CLUSTER_ID.source, ...keyIds].join('|'));

interface PatternOptions {
  readonly changing: RegExp;
  readonly hasFolders?: boolean;
}

/** The names of one kind of resource in several runs, such as the objects of a bucket. */
export class NamePatterns {
  readonly #constant: ReadonlySet<string>;
  /** those of the varying names, in each run that has any */
  readonly #prefixes: readonly ReadonlySet<string>[];
  readonly #folderSizes = new Map<string, number>();
  readonly #changing: RegExp;

  constructor(
    runs: readonly (readonly string[])[],
    { changing, hasFolders = false }: PatternOptions,
  ) {
    const sets = runs.map((names) => new Set(names));
    this.#constant = new Set(runs[0]?.filter((name) => sets.every((set) => set.has(name))));
    this.#prefixes = runs
      .map((names) => names.filter((name) => !this.#constant.has(name)))
      .filter((names) => names.length > 0)
      .map((names) => new Set(names.flatMap(listPrefixes)));
    for (const folder of hasFolders ? [...this.#constant].map(toFolder) : []) {
      this.#folderSizes.set(folder, (this.#folderSizes.get(folder) ?? 0) + 1);
    }
    this.#changing = changing;
  }

  /** A constant name stays as it is. Any other becomes its constant start, followed by `*`. */
  toPattern(name: string): string {
    const start = this.#findStart(name);
    const at = (start ?? name).search(this.#changing);
    const kept = at < 0 ? start : name.slice(0, at);
    return kept === undefined ? escapePolicyText(name) : `${escapePolicyText(kept)}*`;
  }

  #findStart(name: string): string | undefined {
    if (this.#constant.has(name)) {
      const folder = toFolder(name);
      const isCrowded = (this.#folderSizes.get(folder) ?? 0) > FOLDER_NAMES_MAX;
      return isCrowded ? folder : undefined;
    }
    const shared = listPrefixes(name).findLast((one) =>
      this.#prefixes.every((all) => all.has(one)),
    );
    const parts = (shared ?? '').split(AFTER_SEPARATOR);
    while (NUMERIC_PART.test(parts.at(-1) ?? '')) parts.pop();
    return parts.join('');
  }
}
