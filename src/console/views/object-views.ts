import type { S3 } from '../../aws/s3/s3.js';
import { formatBase64 } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { matchWords, sortRows, type Sortable } from '../../core/text/list-order.js';
import type { ViewHandlers } from '../server/page-actions.js';
import { parseCiphertext } from '../../aws/kms/formats/ciphertext.js';
import type { ViewResults } from '../../protocol/console/api.js';
import type {
  ObjectDetails,
  ObjectSummary,
  OBJECT_VIEWS,
} from '../../protocol/console/object-views.js';
import type { Infer } from '../../protocol/schema.js';
import type { S3Context } from '../../aws/s3/context.js';
import type { Content } from '../../aws/s3/records/schemas.js';
import type { Target } from '../../aws/s3/records/versions.js';

type ObjectQuery = Infer<typeof OBJECT_VIEWS.ObjectList.request>;
type ListAliases = (keyArn: string) => readonly string[];

/** The views behind the console's page of S3 objects. */
export const objectViews = (
  s3: { load(): Promise<S3> },
  listAliases: ListAliases,
): Pick<ViewHandlers, keyof typeof OBJECT_VIEWS> => ({
  BucketList: async () => {
    const buckets: string[] = [];
    for await (const { name } of (await s3.load()).context.buckets.list()) buckets.push(name);
    return { buckets };
  },
  ObjectList: async (query) => list((await s3.load()).context, query, listAliases),
  ObjectShow: async ({ bucket, key }) =>
    show((await s3.load()).context, { name: bucket, key: toWellFormed(key) }, listAliases),
});

const FIELDS: Record<ObjectQuery['order']['by'], (object: ObjectSummary) => Sortable> = {
  name: ({ key }) => key,
  encryption: ({ encryption }) => encryption,
  kmsKey: ({ keyAliases, keyArn }) => keyAliases[0] ?? keyArn,
  size: ({ size }) => size,
  written: ({ modifiedMs }) => modifiedMs,
};

async function list(
  { versions }: S3Context,
  { bucket, prefix, filter, order, after, limit }: ObjectQuery,
  listAliases: ListAliases,
): Promise<ViewResults['ObjectList']> {
  const read = async (marker: string, count: number) => {
    const query = { prefix: toWellFormed(prefix), delimiter: '', marker, limit: count };
    const { items, next } = await versions.listObjects(toWellFormed(bucket), query);
    const objects = items.map(({ key, version }) =>
      summarize(key, version.content as Content, version.modifiedAt, listAliases),
    );
    return { objects, next: next?.marker };
  };
  const all = after === '' ? await read('', LIMITS.console_objects_max) : undefined;
  if (!all || all.next !== undefined) return await read(toWellFormed(after), limit);
  const matches = matchWords(filter);
  const found = all.objects.filter(({ key, encryption, keyArn, keyAliases }) =>
    matches([key, encryption, keyArn, ...keyAliases].join('\n')),
  );
  const first = sortRows(found, FIELDS[order.by], order.descending, order.skip + limit);
  return { objects: first.slice(order.skip), total: found.length };
}

/** The store accepts no lone surrogates, which a text field can contain. */
const toWellFormed = (text: string): string => Buffer.from(text).toString('utf8');

const summarize = (
  key: string,
  { size, encryption }: Content,
  modifiedMs: number,
  listAliases: ListAliases,
): ObjectSummary => ({
  key,
  size,
  modifiedMs,
  encryption: encryption.type,
  keyArn: encryption.type === 'SSE-KMS' ? encryption.keyArn : undefined,
  keyAliases: encryption.type === 'SSE-KMS' ? listAliases(encryption.keyArn) : [],
});

async function show(
  s3: S3Context,
  { name, key }: { name: string; key: string },
  listAliases: ListAliases,
): Promise<ObjectDetails> {
  const bucket = await s3.buckets.find(name);
  const version = bucket && (await s3.versions.find({ bucket, key }));
  const manifest = version?.content && (await s3.versions.findManifest(version.content));
  if (!bucket || !version?.content || !manifest) {
    throw new KeyspanError('NotFoundException', `There is no object s3://${name}/${key}.`);
  }
  const { segments } = manifest;
  return {
    ...summarize(key, version.content, version.modifiedAt, listAliases),
    versionId: bucket.versioning && version.id,
    files: segments.length,
    path: s3.files.locate(segments[0]?.file ?? ''),
    ...(await describeKeys({ bucket, key }, version.content)),
  };
}

async function describeKeys(
  target: Target,
  { encryption }: Content,
): Promise<Pick<ObjectDetails, 'encryptedDataKey' | 'kms'>> {
  if (encryption.type !== 'SSE-KMS') return { encryptedDataKey: formatBase64(encryption.wrapped) };
  const { buildContext } = await import('../../aws/s3/encryption/data-keys.js');
  const { ciphertext, wrapped } = encryption;
  const kms = {
    context: buildContext(target, { ...encryption, bucketKey: wrapped !== undefined }),
    materialId: parseCiphertext(ciphertext)?.materialId,
    encryptedBucketKey: wrapped && formatBase64(ciphertext),
  };
  return { encryptedDataKey: formatBase64(wrapped ?? ciphertext), kms };
}
