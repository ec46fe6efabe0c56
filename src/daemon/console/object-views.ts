import { formatBase64 } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import type { ViewHandlers } from '../../console/server/page-actions.js';
import { parseCiphertext } from '../../aws/kms/formats/ciphertext.js';
import type {
  ObjectDetails,
  ObjectSummary,
  OBJECT_VIEWS,
} from '../../protocol/keyspan/object-views.js';
import type { S3Context } from '../../aws/s3/context.js';
import type { Content } from '../../aws/s3/records/schemas.js';
import type { Target } from '../../aws/s3/records/versions.js';
import type { S3Service } from '../s3/s3-service.js';

/** The views behind the console's page of S3 objects. */
export const objectViews = (s3: S3Service): Pick<ViewHandlers, keyof typeof OBJECT_VIEWS> => ({
  BucketList: async () => {
    const buckets: string[] = [];
    for await (const { name } of (await s3.load()).context.buckets.list()) buckets.push(name);
    return { buckets };
  },
  ObjectList: async ({ bucket, prefix, after, limit }) => {
    const query = {
      prefix: toWellFormed(prefix),
      delimiter: '',
      marker: toWellFormed(after),
      limit,
    };
    const { versions } = (await s3.load()).context;
    const { items, next } = await versions.listObjects(toWellFormed(bucket), query);
    const objects = items.map(({ key, version }) =>
      summarize(key, version.content as Content, version.modifiedAt),
    );
    return { objects, next: next?.marker };
  },
  ObjectShow: async ({ bucket, key }) => show((await s3.load()).context, bucket, toWellFormed(key)),
});

/** The store accepts no lone surrogates, which a text field can contain. */
const toWellFormed = (text: string): string => Buffer.from(text).toString('utf8');

const summarize = (
  key: string,
  { size, encryption }: Content,
  modifiedMs: number,
): ObjectSummary => ({
  key,
  size,
  modifiedMs,
  encryption: encryption.type,
  keyArn: encryption.type === 'SSE-KMS' ? encryption.keyArn : undefined,
});

async function show(s3: S3Context, name: string, key: string): Promise<ObjectDetails> {
  const bucket = await s3.buckets.find(name);
  const version = bucket && (await s3.versions.find({ bucket, key }));
  const manifest = version?.content && (await s3.versions.findManifest(version.content));
  if (!bucket || !version?.content || !manifest) {
    throw new KeyspanError('NotFoundException', `There is no object s3://${name}/${key}.`);
  }
  const { segments } = manifest;
  return {
    ...summarize(key, version.content, version.modifiedAt),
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
