// Recognizes the output of AWS's tools by its content, and joins its pages.
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { parseInputJson } from '../core/text/input-json.js';
import { InputError } from '../core/text/input-text.js';
import type { EvidenceFile } from '../protocol/cloudhsm/review.js';
import { validate, type Schema } from '../protocol/schema.js';
import { OUTPUTS, type Item, type OutputName } from './outputs.js';

type Fields = Readonly<Record<string, unknown>>;

interface Page<N extends OutputName = OutputName> {
  readonly file: string;
  readonly atMs: number;
  readonly items: readonly Item<N>[];
  readonly hasMore: boolean;
  /** of `key list` */
  readonly total: unknown;
}

/** The rule lacks what it needs, so it has not passed. */
export class Unchecked extends Error {}

const toFields = (value: unknown): Fields => (value instanceof Object ? (value as Fields) : {});
const NAMES = Object.keys(OUTPUTS) as OutputName[];
/** Only the code and the action are shown, because an error's text may quote a password. */
const AWS_ERROR = /An error occurred \(([\w.]{1,64})\) when calling the (\w{1,64}) operation/;

export const findRegion = ({ BackupArn }: Item<'backups'>): string | undefined =>
  BackupArn?.split(':')[3];

export class Evidence {
  /** the files that could not be used, and the lists that are incomplete */
  readonly problems: string[];
  readonly #pages = new Map<OutputName, Page[]>();
  readonly #incomplete = new Set<OutputName>();

  constructor(files: readonly EvidenceFile[], problems: readonly string[] = []) {
    this.problems = [...problems];
    for (const file of files) {
      try {
        // people append pages to one file, and copy an output together with its prompt
        const texts = file.text
          .replaceAll(/^aws-cloudhsm *>[^{\n]*/gm, '')
          .split(/(?<=\})\s*\n(?=\{)/);
        for (const text of texts) this.#add({ ...file, text });
      } catch (error) {
        if (!(error instanceof InputError)) throw error;
        this.problems.push(`${file.name} was not used: ${error.message}.`);
      }
    }
    for (const [name, pages] of this.#pages) {
      const cut = pages.find((page) => !isCompleted(name, page, pages));
      if (!cut) continue;
      this.#incomplete.add(name);
      this.problems.push(`${cut.file} has only a part of ${OUTPUTS[name].command}.`);
    }
  }

  listPages<N extends OutputName>(name: N): readonly Page<N>[] {
    return this.#pages.get(name) ?? [];
  }

  /** @returns undefined unless the whole output is there */
  find<N extends OutputName>(name: N): Item<N>[] | undefined {
    const isWhole = this.#pages.has(name) && !this.#incomplete.has(name);
    return isWhole ? this.listKnown(name) : undefined;
  }

  /** What an incomplete list shows is still true. */
  listKnown<N extends OutputName>(name: N): Item<N>[] {
    const items = this.listPages(name).flatMap((page) => page.items);
    return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
  }

  /** @throws Unchecked */
  need<N extends OutputName>(name: N): Item<N>[] {
    const items = this.find(name);
    if (items) return items;
    const part = this.#pages.has(name) ? 'all pages of ' : '';
    throw new Unchecked(`it needs ${part}${OUTPUTS[name].command}`);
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

  #add({ name: file, text, atMs }: EvidenceFile): void {
    const [, code, action] = AWS_ERROR.exec(text) ?? [];
    const isJson = tryOr(() => JSON.parse(text) !== undefined, false);
    if (code && !isJson) throw new InputError(`it has the error ${code} of ${action}`);
    const document = toFields(parseInputJson(text));
    if (Number(document['error_code'] ?? 0) !== 0)
      throw new InputError('it has an error of cloudhsm-cli in place of an output');
    const data = 'error_code' in document ? toFields(document['data']) : document;
    const name = NAMES.find((one) => OUTPUTS[one].field in data);
    if (name === undefined) throw new InputError('it is no output that the review reads');
    const { command, field, schema } = OUTPUTS[name];
    const toError = (reason: string): Error => new InputError(`as ${command}, ${reason}`);
    const value = name === 'quorums' ? data : data[field];
    const items = validate(schema as Schema<Item<OutputName>[]>, value, toError);
    const earlier = this.listPages(name);
    // these have no pages, so a second one is from another time or another cluster
    const isWhole = ['users', 'quorums', 'anchors', 'enforcement'].includes(name);
    if (isWhole && earlier.some((page) => JSON.stringify(page.items) !== JSON.stringify(items))) {
      const message = `${earlier[0]?.file} and ${file} have different outputs of ${command}.`;
      throw new KeyspanError('KeyspanUsage', message);
    }
    const hasMore = Boolean(data['NextToken'] ?? data['NextMarker'] ?? data['next_token']);
    this.#pages.set(name, [
      ...earlier,
      { file, atMs, items, hasMore, total: data['total_key_count'] },
    ]);
  }
}

/** Each crypto-user has a list of keys, and each region a list of backups. */
function isCompleted(name: OutputName, page: Page, pages: readonly Page[]): boolean {
  if (name === 'keys' && typeof page.total === 'number') {
    const own = (pages as Page<'keys'>[]).filter(({ total }) => total === page.total);
    const references = own.flatMap(({ items }) => items.map((key) => key['key-reference']));
    return new Set(references).size >= page.total;
  }
  const getPlace = ({ items: [first] }: Page): string | undefined =>
    name === 'backups' && first ? findRegion(first as Item<'backups'>) : undefined;
  return !page.hasMore || pages.some((one) => !one.hasMore && getPlace(one) === getPlace(page));
}
