import { KeyspanError } from '../../core/errors.js';
import { isKmsAction, KMS_ACTIONS, type KmsAction } from '../../protocol/aws/kms.js';
import { getPlan, parseStructure, type Encoding } from '../codecs/parser.js';
import { ALIAS_ACTIONS } from './actions/aliases.js';
import { DATA_KEY_ACTIONS } from './actions/data-keys.js';
import { DELETION_ACTIONS } from './actions/deletion.js';
import { ENCAPSULATION_ACTIONS } from './actions/encapsulation.js';
import { ENCRYPTION_ACTIONS } from './actions/encrypt.js';
import { GRANT_LIST_ACTIONS } from './actions/grant-lists.js';
import { GRANT_ACTIONS } from './actions/grants.js';
import { IMPORT_ACTIONS } from './actions/import.js';
import { KEY_STORE_ACTIONS } from './actions/key-stores.js';
import { KEY_ACTIONS } from './actions/keys.js';
import { MAC_ACTIONS } from './actions/macs.js';
import { POLICY_ACTIONS } from './actions/policies.js';
import { PUBLIC_KEY_ACTIONS } from './actions/public-keys.js';
import { RANDOM_ACTIONS } from './actions/random.js';
import { REPLICATION_ACTIONS } from './actions/replication.js';
import { ROTATION_ACTIONS } from './actions/rotation.js';
import { SIGNATURE_ACTIONS } from './actions/signatures.js';
import { TAG_ACTIONS } from './actions/tags.js';
import type { Declaration, KmsActions, KmsRequest } from './requests/request.js';

/** It does not compile until each action with a schema has a declaration. */
const ACTIONS: Required<KmsActions> = {
  ...ALIAS_ACTIONS,
  ...DATA_KEY_ACTIONS,
  ...DELETION_ACTIONS,
  ...ENCAPSULATION_ACTIONS,
  ...ENCRYPTION_ACTIONS,
  ...GRANT_LIST_ACTIONS,
  ...GRANT_ACTIONS,
  ...IMPORT_ACTIONS,
  ...KEY_STORE_ACTIONS,
  ...KEY_ACTIONS,
  ...MAC_ACTIONS,
  ...POLICY_ACTIONS,
  ...PUBLIC_KEY_ACTIONS,
  ...RANDOM_ACTIONS,
  ...REPLICATION_ACTIONS,
  ...ROTATION_ACTIONS,
  ...SIGNATURE_ACTIONS,
  ...TAG_ACTIONS,
};

/** The cast is safe, because a request's action and params are parsed together. */
export const getDeclaration = (action: KmsAction): Declaration => ACTIONS[action] as Declaration;

/**
 * Validates a request and converts its fields: blobs to bytes, and the encryption context to a Map.
 * Blobs in a CBOR request are not copied.
 * @throws UnknownOperationException, SerializationException, ValidationException
 */
export function parseKmsRequest(
  action: string,
  params: unknown,
  encoding: Encoding,
): Pick<KmsRequest, 'action' | 'params'> {
  if (!isKmsAction(action)) throw new KeyspanError('UnknownOperationException');
  const plan = getPlan(KMS_ACTIONS[action]);
  return { action, params: parseStructure(plan, params ?? {}, encoding) };
}
