import { LIMITS } from '../../../core/limits.js';
import { action, query, type S3Actions } from '../action.js';
import { invalidArgument } from '../errors.js';
import { quote } from '../formats/preconditions.js';
import { formatResult, UNWRAPPED, type XmlFields } from '../formats/xml-writer.js';
import type { Bucket } from '../records/buckets.js';
import type { ListQuery, Page } from '../records/listing.js';
import type { ListedVersion } from '../records/versions.js';
import { parseCount, readChoice, type S3Request } from '../request.js';
import { accessBucket, formatOwner, parseVersionId, requireValidKey } from './lookup.js';

export const LIST_PARAMETERS = ['prefix', 'delimiter', 'encoding-type'];
const OPTIONAL_ATTRIBUTES = 'x-amz-optional-object-attributes';

/** What all listings of keys have in common. */
export class Listing {
  readonly query: ListQuery;
  /** the page size as the client gave it */
  readonly max: number;
  readonly #isEncoded: boolean;

  /** @param size the name of the parameter for the page size */
  constructor(request: S3Request, { marker, size }: { marker: string | null; size: string }) {
    const { query } = request;
    const encoding = query.get('encoding-type');
    if (encoding !== null && encoding !== 'url') {
      throw invalidArgument('encoding-type', 'Invalid Encoding Method specified in Request');
    }
    // no object is ever archived, so none has a restore status to show
    readChoice(request, OPTIONAL_ATTRIBUTES, ['RestoreStatus']);
    this.#isEncoded = encoding !== null;
    this.max = parseCount(size, query.get(size)) ?? LIMITS.s3_page_max;
    this.query = {
      prefix: requireValidKey(query.get('prefix') ?? ''),
      delimiter: query.get('delimiter') ?? '',
      marker: requireValidKey(marker ?? ''),
      limit: Math.min(this.max, LIMITS.s3_page_max),
    };
  }

  /** With `encoding-type=url`, S3 encodes keys like form fields, except for their slashes. */
  encode(text: string | null | undefined): string | undefined {
    if (!this.#isEncoded || !text) return text ?? undefined;
    return encodeURIComponent(text).replace(/%20|%2F|[!'()~]/g, (one) => FORM[one] ?? one);
  }

  formatPage({ prefixes, next }: Page<unknown>): XmlFields {
    return {
      Prefix: this.encode(this.query.prefix),
      Delimiter: this.encode(this.query.delimiter || undefined),
      EncodingType: this.#isEncoded ? 'url' : undefined,
      IsTruncated: next !== undefined,
      CommonPrefixes: prefixes.map((prefix) => ({ Prefix: this.encode(prefix) })),
    };
  }
}

const FORM: Readonly<Record<string, string>> = {
  '%20': '+',
  '%2F': '/',
  '!': '%21',
  "'": '%27',
  '(': '%28',
  ')': '%29',
  '~': '%7E',
};

function formatObject(listing: Listing, { key, version }: ListedVersion, Owner?: XmlFields) {
  const { content } = version;
  return {
    Key: listing.encode(key),
    LastModified: new Date(version.modifiedAt),
    ETag: content && quote(content.etag),
    ChecksumAlgorithm: content?.checksum?.algorithm,
    ChecksumType: content?.checksum?.type,
    Size: content?.size,
    Owner,
    StorageClass: content?.storageClass,
  };
}

const formatListing = (root: string, { name, region }: Bucket, fields: XmlFields) => ({
  headers: { 'x-amz-bucket-region': region },
  body: formatResult(root, { Name: name, ...fields }),
});

/** The format's version, followed by the marker. */
const formatToken = (marker: string): string => `1${Buffer.from(marker).toString('base64url')}`;

function parseToken(token: string): string {
  const marker = Buffer.from(token.slice(1), 'base64url').toString('utf8');
  if (formatToken(marker) === token) return marker;
  throw invalidArgument('continuation-token', 'The continuation token provided is incorrect');
}

const LIST = [...query('max-keys', ...LIST_PARAMETERS), OPTIONAL_ATTRIBUTES];

export const LIST_ACTIONS: S3Actions = {
  ListObjects: action('GET bucket', [...LIST, '?marker'], async (s3, request) => {
    const listing = new Listing(request, { marker: request.query.get('marker'), size: 'max-keys' });
    const bucket = await accessBucket(s3, request, 'ListBucket');
    const page = await s3.versions.listObjects(bucket.name, listing.query);
    const owner = formatOwner(bucket.account);
    return formatListing('ListBucketResult', bucket, {
      Marker: listing.encode(listing.query.marker),
      // without a delimiter, clients continue from the last key
      NextMarker: listing.query.delimiter ? listing.encode(page.next?.marker) : undefined,
      MaxKeys: listing.max,
      Contents: page.items.map((item) => formatObject(listing, item, owner)),
      ...listing.formatPage(page),
    });
  }),
  ListObjectsV2: action(
    'GET bucket?list-type',
    [...LIST, ...query('continuation-token', 'fetch-owner', 'start-after')],
    async (s3, request) => {
      const { query } = request;
      if (query.get('list-type') !== '2') throw invalidArgument('list-type', 'Invalid List Type');
      const [token, startAfter] = [query.get('continuation-token'), query.get('start-after')];
      const marker = token === null ? startAfter : parseToken(token);
      const listing = new Listing(request, { marker, size: 'max-keys' });
      const bucket = await accessBucket(s3, request, 'ListBucket');
      const page = await s3.versions.listObjects(bucket.name, listing.query);
      const hasOwner = query.get('fetch-owner')?.toLowerCase() === 'true';
      const owner = hasOwner ? formatOwner(bucket.account) : undefined;
      return formatListing('ListBucketResult', bucket, {
        StartAfter: token === null ? listing.encode(startAfter) : undefined,
        ContinuationToken: token ?? undefined,
        NextContinuationToken: page.next && formatToken(page.next.marker),
        KeyCount: page.items.length + page.prefixes.length,
        MaxKeys: listing.max,
        Contents: page.items.map((item) => formatObject(listing, item, owner)),
        ...listing.formatPage(page),
      });
    },
  ),
  ListObjectVersions: action(
    'GET bucket?versions',
    [...LIST, ...query('key-marker', 'version-id-marker')],
    async (s3, request) => {
      const { query } = request;
      const listing = new Listing(request, { marker: query.get('key-marker'), size: 'max-keys' });
      const afterId = parseVersionId(query.get('version-id-marker') || undefined);
      if (afterId !== undefined && listing.query.marker === '') {
        const message = 'A version-id marker cannot be specified without a key marker.';
        throw invalidArgument('version-id-marker', message);
      }
      const bucket = await accessBucket(s3, request, 'ListBucketVersions');
      const page = await s3.versions.listVersions(bucket.name, listing.query, afterId);
      const owner = formatOwner(bucket.account);
      const entries = page.items.map((item) => {
        const { version, isLatest: IsLatest } = item;
        const fields = { ...formatObject(listing, item, owner), VersionId: version.id, IsLatest };
        return { [version.content ? 'Version' : 'DeleteMarker']: fields };
      });
      return formatListing('ListVersionsResult', bucket, {
        KeyMarker: listing.encode(listing.query.marker),
        VersionIdMarker: afterId ?? '',
        NextKeyMarker: listing.encode(page.next?.marker),
        NextVersionIdMarker: page.next?.item?.version.id,
        MaxKeys: listing.max,
        [UNWRAPPED]: entries,
        ...listing.formatPage(page),
      });
    },
  ),
};
