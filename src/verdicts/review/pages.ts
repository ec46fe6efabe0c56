// Recognizes the output of AWS's tools by its content, and reads each of its items by itself.
import { tryOr } from '../../core/fallback.js';
import { parseInputJson } from '../../core/text/input-json.js';
import { InputError } from '../../core/text/input-text.js';
import type { EvidenceFile } from '../../protocol/cloudhsm/review.js';
import { anything, list, SchemaError, validate, type Schema } from '../../protocol/schema.js';
import { OUTPUTS, type Item, type OutputName } from './outputs.js';

export type Fields = Readonly<Record<string, unknown>>;

/** An item with a value that the review does not understand. Its fields are never shown. */
export interface UnreadItem {
  readonly fields: Fields;
  /** which item it is, and what is wrong with it */
  readonly problem: string;
}

export interface Page<N extends OutputName = OutputName> {
  readonly name: N;
  readonly file: string;
  readonly atMs: number;
  readonly items: readonly Item<N>[];
  readonly unread: readonly UnreadItem[];
  readonly hasMore: boolean;
  /** of `key list` */
  readonly total: unknown;
}

export const toFields = (value: unknown): Fields =>
  value instanceof Object ? (value as Fields) : {};

const NAMES = Object.keys(OUTPUTS) as OutputName[];
const anyItems = list(anything, { max: 100_000 });
/** Only the code and the action are shown, because an error's text may quote a password. */
const AWS_ERROR = /An error occurred \(([\w.]{1,64})\) when calling the (\w{1,64}) operation/;

/** People append pages to one file, and copy an output together with its prompt. */
export const splitPages = ({ text }: EvidenceFile): string[] =>
  text.replaceAll(/^aws-cloudhsm *>[^{\n]*/gm, '').split(/(?<=\})\s*\n(?=\{)/);

/** @throws InputError */
export function readPage({ name: file, text, atMs }: EvidenceFile): Page {
  const data = readData(text);
  const name = NAMES.find((candidate) => OUTPUTS[candidate].field in data);
  if (name === undefined) throw new InputError('it is no output that the review reads');
  const schema: Schema<Item<OutputName>> = OUTPUTS[name].item;
  const items: Item<OutputName>[] = [];
  const unread: UnreadItem[] = [];
  for (const [at, value] of listValues(name, data).entries()) {
    try {
      items.push(schema(value));
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
      unread.push({ fields: toFields(value), problem: `item ${at + 1}: ${error.message}` });
    }
  }
  const hasMore = Boolean(data['NextToken'] ?? data['NextMarker'] ?? data['next_token']);
  return { name, file, atMs, items, unread, hasMore, total: data['total_key_count'] };
}

function readData(text: string): Fields {
  const [, code, action] = AWS_ERROR.exec(text) ?? [];
  const isJson = tryOr(() => JSON.parse(text) !== undefined, false);
  if (code && !isJson) throw new InputError(`it has the error ${code} of ${action}`);
  const document = toFields(parseInputJson(text));
  if (Number(document['error_code'] ?? 0) !== 0)
    throw new InputError('it has an error of cloudhsm-cli in place of an output');
  return 'error_code' in document ? toFields(document['data']) : document;
}

function listValues(name: OutputName, data: Fields): readonly unknown[] {
  const { command, field } = OUTPUTS[name];
  if (name === 'quorums') return [data];
  if (name === 'enforcement') return [data[field]];
  return validate(anyItems, data[field], (reason) => new InputError(`as ${command}, ${reason}`));
}

export const findRegion = ({ BackupArn }: Item<'backups'>): string | undefined =>
  BackupArn?.split(':')[3];

/** Each crypto-user has a list of keys, and each region a list of backups. */
export function isCompleted(page: Page, pages: readonly Page[]): boolean {
  if (page.name === 'keys' && typeof page.total === 'number') {
    const own = (pages as Page<'keys'>[]).filter(({ total }) => total === page.total);
    const keys = own.flatMap(({ items, unread }) => [
      ...items,
      ...unread.map(({ fields }) => fields),
    ]);
    return new Set(keys.map((key) => key['key-reference'])).size >= page.total;
  }
  const getPlace = ({ items: [first] }: Page): string | undefined =>
    page.name === 'backups' && first ? findRegion(first as Item<'backups'>) : undefined;
  const isLast = (other: Page): boolean => !other.hasMore && getPlace(other) === getPlace(page);
  return !page.hasMore || pages.some(isLast);
}
