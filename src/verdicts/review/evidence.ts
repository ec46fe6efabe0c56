// The outputs of AWS's tools, with their pages joined, and what is missing from them.
import { KeyspanError } from '../../core/errors.js';
import { InputError } from '../../core/text/input-text.js';
import type { EvidenceFile } from '../../protocol/cloudhsm/review.js';
import { OUTPUTS, type Item, type OutputName } from './outputs.js';
import {
  isCompleted,
  readPage,
  splitPages,
  type Fields,
  type Page,
  type UnreadItem,
} from './pages.js';

/** The rule lacks what it needs, so it has not passed. */
export class Unchecked extends Error {}

/** The rule has met a value that it does not understand, and that may hide a finding. */
export class UnknownValue extends Unchecked {}

/** Decides from the readable fields of an unread item that it cannot change an answer. */
export type IsIrrelevant = (fields: Fields) => boolean;

/** Whether a field of an unread item can be read, and has none of these values. */
export const isOther = (value: unknown, ...own: readonly (string | undefined)[]): boolean =>
  typeof value === 'string' && !own.includes(value);

/** For a question about certain users. */
export const isOtherUser =
  (...names: readonly string[]): IsIrrelevant =>
  (user) =>
    isOther(user['username'], ...names);

/** These have no pages, so a second one is from another time or another cluster. */
const UNPAGED: readonly OutputName[] = [
  'users',
  'quorums',
  'anchors',
  'enforcement',
  'trials',
  'collectedTrials',
];

export class Evidence {
  /** the files and items that could not be used, and the lists that are incomplete */
  readonly problems: string[] = [];
  readonly #pages = new Map<OutputName, Page[]>();
  readonly #incomplete = new Set<OutputName>();
  readonly #dismissed = new Set<UnreadItem>();
  readonly #doubts = new Set<OutputName>();

  constructor(files: readonly EvidenceFile[]) {
    for (const file of files) {
      try {
        const { name, atMs } = file;
        for (const text of splitPages(file)) this.#add(readPage({ name, atMs, text }));
      } catch (error) {
        if (!(error instanceof InputError)) throw error;
        this.problems.push(`${file.name} was not used: ${error.message}.`);
      }
    }
    for (const [name, pages] of this.#pages) {
      const cut = pages.find((page) => !isCompleted(page, pages));
      if (!cut) continue;
      this.#incomplete.add(name);
      this.problems.push(`${cut.file} has only a part of ${OUTPUTS[name].command}.`);
    }
  }

  listPages<N extends OutputName>(name: N): readonly Page<N>[] {
    return (this.#pages.get(name) ?? []) as Page<N>[];
  }

  /** @returns undefined unless the whole output is there, and can be read as far as it matters */
  find<N extends OutputName>(name: N, isIrrelevant?: IsIrrelevant): Item<N>[] | undefined {
    const items = this.listKnown(name, isIrrelevant);
    return this.isWhole(name) && !this.#isInDoubt(name, isIrrelevant) ? items : undefined;
  }

  /** Whether all pages of an output are there. */
  isWhole(name: OutputName): boolean {
    return this.#pages.has(name) && !this.#incomplete.has(name);
  }

  /** What an incomplete list shows is still true. */
  listKnown<N extends OutputName>(name: N, isIrrelevant?: IsIrrelevant): Item<N>[] {
    if (this.#isInDoubt(name, isIrrelevant)) this.#doubts.add(name);
    const items = this.listPages(name).flatMap((page) => page.items);
    return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
  }

  /** @throws Unchecked */
  need<N extends OutputName>(name: N, isIrrelevant?: IsIrrelevant): Item<N>[] {
    const items = this.find(name, isIrrelevant);
    if (items) return items;
    const part = this.#pages.has(name) ? 'all pages of ' : '';
    throw new Unchecked(`it needs ${part}${OUTPUTS[name].command}`);
  }

  /** Also counts the items that were dismissed. */
  hasUnread(name: OutputName): boolean {
    return this.#listUnread(name).length > 0;
  }

  /** Marks unread items as irrelevant to every question. */
  dismiss(name: OutputName, isIrrelevant: IsIrrelevant): void {
    for (const item of this.#listUnread(name)) {
      if (isIrrelevant(item.fields)) this.#dismissed.add(item);
    }
  }

  /** The outputs with an unread item that could have changed an answer since the last call. */
  takeDoubts(): OutputName[] {
    const doubts = [...this.#doubts];
    this.#doubts.clear();
    return doubts;
  }

  /** @throws KeyspanError KeyspanUsage unless exactly one cluster is meant */
  chooseCluster(id: string | undefined): Item<'clusters'> {
    const [cluster, ...others] = this.listKnown('clusters').filter(
      ({ ClusterId, State }) => State !== 'DELETED' && ClusterId === (id ?? ClusterId),
    );
    if (cluster && others.length === 0) return cluster;
    const message = !cluster
      ? `No output of describe-clusters has ${id ?? 'a cluster'}.`
      : others.every(({ ClusterId }) => ClusterId === cluster.ClusterId)
        ? `Several files describe ${cluster.ClusterId}, and they differ. Keep the newest.`
        : 'The files describe several clusters. Choose one with --cluster.';
    throw new KeyspanError('KeyspanUsage', [message, ...this.problems].join(' '));
  }

  #listUnread(name: OutputName): UnreadItem[] {
    return this.listPages(name).flatMap(({ unread }) => unread);
  }

  #isInDoubt(name: OutputName, isIrrelevant?: IsIrrelevant): boolean {
    return this.#listUnread(name).some(
      (item) => !this.#dismissed.has(item) && !isIrrelevant?.(item.fields),
    );
  }

  #add(page: Page): void {
    const { name, file, items, unread } = page;
    const { command } = OUTPUTS[name];
    const earlier = this.listPages(name);
    const differs = (other: Page): boolean => JSON.stringify(other.items) !== JSON.stringify(items);
    if (UNPAGED.includes(name) && earlier.some(differs)) {
      const message = `${earlier[0]?.file} and ${file} have different outputs of ${command}.`;
      throw new KeyspanError('KeyspanUsage', message);
    }
    this.#pages.set(name, [...earlier, page]);
    const [first, ...others] = unread;
    if (!first) return;
    const more = others.length > 0 ? `, and ${others.length} more` : '';
    this.problems.push(`${file} has an unknown value in ${command} (${first.problem})${more}.`);
  }
}
