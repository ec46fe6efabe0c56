import type { Operation } from './context.js';
import { ENCRYPTION_HEADERS } from './encryption/encryption-headers.js';
import { USER_METADATA } from './formats/metadata.js';
import { BODY_HEADERS } from './formats/stated-checksums.js';

interface S3Action {
  /**
   * The method, what the URL names, the query parameter that selects the action, and `copy` if the
   * request has a copy source.
   */
  readonly route: string;
  /** the headers and `?parameters` that it understands; others are refused */
  readonly accepted: readonly string[];
  /** authorizes the request itself, because the permission depends on the object and its version */
  readonly run: Operation;
}
export type S3Actions = Readonly<Record<string, S3Action>>;

export const action = (route: string, accepted: readonly string[], run: Operation): S3Action => ({
  route,
  accepted,
  run,
});

/** stands for the body among the parts that an action accepts */
export const BODY = 'body';
export const BODY_PARTS = [BODY, ...BODY_HEADERS];
export const query = (...names: readonly string[]): string[] => names.map((name) => `?${name}`);

export const VERSION = '?versionId';
export const ACL = 'x-amz-acl';
export const CHECKSUM_ALGORITHM = 'x-amz-checksum-algorithm';
export const BYPASS = 'x-amz-bypass-governance-retention';
export const CONDITIONAL = ['if-match', 'if-none-match'];
export const NEW_OBJECT = [ACL, USER_METADATA, 'x-amz-storage-class', 'x-amz-tagging'].concat(
  ENCRYPTION_HEADERS,
);
