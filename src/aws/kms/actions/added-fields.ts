// The fields that AWS's responses have, although its model does not. Only the AWS endpoint sends
// them, because the types of Keyspan's own interfaces follow the model.
import { tryOr } from '../../../core/fallback.js';
import type { KmsAction } from '../../../protocol/aws/kms.js';
import { findKey } from '../keys/key-lookup.js';
import type { KmsContext, KmsRequest, KmsResponse } from '../requests/request.js';

type AddFields = (response: KmsResponse, request: KmsRequest, kms: KmsContext) => void;

const originOfUsedKey: AddFields = (response, { used }) => {
  response['KeyOrigin'] = used?.origin;
};

/** For an action that is no use of its key. A repeated request's key may be gone. */
const originOfNamedKey: AddFields = (response, request, { records }) => {
  const findOrigin = (): string => findKey(records, request, request.resource ?? '').key.origin;
  response['KeyOrigin'] = tryOr(findOrigin, undefined);
};

const countPage =
  (list: string, count: string): AddFields =>
  (response) => {
    response[count] = (response[list] as readonly unknown[]).length;
  };

const ADDED_FIELDS: { readonly [A in KmsAction]?: AddFields } = {
  CreateGrant: originOfNamedKey,
  Decrypt: originOfUsedKey,
  GenerateDataKey: originOfUsedKey,
  GenerateDataKeyPair: originOfUsedKey,
  GenerateDataKeyPairWithoutPlaintext: originOfUsedKey,
  GenerateDataKeyWithoutPlaintext: originOfUsedKey,
  GenerateMac: originOfUsedKey,
  GetPublicKey: originOfNamedKey,
  ListAliases: countPage('Aliases', 'AliasCount'),
  ListGrants: countPage('Grants', 'GrantCount'),
  ListRetirableGrants: countPage('Grants', 'GrantCount'),
  ReEncrypt: (response, { used, usedSource }) => {
    response['SourceKeyOrigin'] = usedSource?.origin;
    response['DestinationKeyOrigin'] = used?.origin;
  },
  Sign: originOfUsedKey,
  Verify: originOfUsedKey,
  VerifyMac: originOfUsedKey,
};

/** Changes the response in place, because a copy would slow down every cryptographic request. */
export function addAwsFields(kms: KmsContext, request: KmsRequest, response: KmsResponse): void {
  ADDED_FIELDS[request.action]?.(response, request, kms);
}
