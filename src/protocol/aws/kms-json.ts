// The types of KMS's JSON protocol, which the commands and the console send to the daemon.
import type { KMS_SCHEMAS, KmsAction } from './kms.js';
import type { ResultFields } from './shapes.js';

type Schemas = typeof KMS_SCHEMAS;

// In JSON, a blob is a string in base64.
export type KmsJsonParams<A extends KmsAction> = ResultFields<Schemas[A]['request'], string>;
export type KmsJsonResult<A extends KmsAction> = ResultFields<Schemas[A]['response'], string>;

/** Calls KMS as a caller, and in a region, that have already been chosen. */
export type CallKms = <A extends KmsAction>(
  action: A,
  params: KmsJsonParams<A>,
) => Promise<KmsJsonResult<A>>;
