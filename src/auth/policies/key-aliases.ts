// A KMS key has another id on AWS than in Keyspan, but the same aliases.
import { isKeyArn } from '../../protocol/aws/key-id-advice.js';
import type { ExplainedPart, PolicyCondition } from '../../protocol/aws/policy-explanation.js';
import type { AccessRequest } from './evaluate.js';
import { matchesArn, readPattern } from './wildcard.js';

const ANY_VALUE = 'ForAnyValue:StringEquals';

/** The aliases of the request's key. Empty if its resource is not a key. */
const listAliases = (request: AccessRequest): readonly string[] =>
  (isKeyArn(request.resource) && request.context().get('kms:resourcealiases')) || [];

const replaceKey = (arn: string, resource: string): string =>
  arn.slice(0, arn.lastIndexOf('key/')) + resource;

/** Whether a statement's `Resource` matches an alias of the request's key. */
export const namesAlias = (request: AccessRequest, { part, wanted }: ExplainedPart): boolean =>
  part === 'Resource' &&
  listAliases(request).some((alias) =>
    wanted.some((text) => matchesArn(readPattern(text), replaceKey(request.resource, alias))),
  );

/**
 * Selects the request's key by an alias, in the way that the KMS guide describes.
 * @param kept the other conditions of the statement
 * @returns undefined if the resource has no alias
 */
export function selectByAlias(
  request: AccessRequest,
  kept: PolicyCondition | undefined,
): { readonly Resource: string; readonly Condition: PolicyCondition } | undefined {
  const aliases = listAliases(request);
  const [used] = request.context().get('kms:requestalias') ?? [];
  const alias = aliases.find((name) => name === used) ?? aliases[0];
  if (alias === undefined) return undefined;
  return {
    Resource: replaceKey(request.resource, 'key/*'),
    Condition: { ...kept, [ANY_VALUE]: { ...kept?.[ANY_VALUE], 'kms:ResourceAliases': alias } },
  };
}
