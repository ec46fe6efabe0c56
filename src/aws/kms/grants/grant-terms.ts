import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { localizeArn } from '../../../core/arn.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import {
  isFederatedUser,
  isServiceName,
  readPrincipal,
  withoutPath,
} from '../../../auth/principal.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import {
  GRANT_OPERATIONS,
  type GrantOperation,
  type KeyUsage,
} from '../../../protocol/aws/kms-fields.js';
import type { EncryptionContext } from '../formats/ciphertext.js';
import type { GrantRecord, GrantTerms } from '../records/grant-records.js';
import { invalid } from '../formats/key-spec.js';
import type { StoredKey } from '../records/records.js';

type GrantParams = KmsParams<'CreateGrant'>;
type Constraints = GrantRecord['constraints'];

/** Operations that grants on any key may allow. These lists have the order of AWS's message. */
const ALWAYS: readonly GrantOperation[] = ['CreateGrant', 'RetireGrant', 'DescribeKey'];
const SYMMETRIC: readonly GrantOperation[] = [
  'Decrypt',
  'Encrypt',
  'ReEncryptFrom',
  'ReEncryptTo',
  'GenerateDataKey',
  'GenerateDataKeyWithoutPlaintext',
  'GenerateDataKeyPair',
  'GenerateDataKeyPairWithoutPlaintext',
];
/** Operations by key usage; for ENCRYPT_DECRYPT, those of asymmetric keys. */
const BY_USAGE: Readonly<Record<KeyUsage, readonly GrantOperation[]>> = {
  ENCRYPT_DECRYPT: ['GetPublicKey', 'Decrypt', 'Encrypt', 'ReEncryptFrom', 'ReEncryptTo'],
  SIGN_VERIFY: ['GetPublicKey', 'Sign', 'Verify'],
  GENERATE_VERIFY_MAC: ['GenerateMac', 'VerifyMac'],
  KEY_AGREEMENT: ['GetPublicKey', 'DeriveSharedSecret'],
  ENCAPSULATE_DECAPSULATE: ['GetPublicKey', 'Encapsulate', 'Decapsulate'],
};

/**
 * Parses and validates the terms of a grant, as far as possible without the key.
 * @throws ValidationException, InvalidArnException
 */
export function readTerms(given: GrantParams): GrantTerms {
  const { GranteePrincipal, GranteeServicePrincipal, Name } = given;
  const { RetiringPrincipal, RetiringServicePrincipal } = given;
  if ((GranteePrincipal === undefined) === (GranteeServicePrincipal === undefined)) {
    throw invalid('You must specify either GranteePrincipal or GranteeServicePrincipal.');
  }
  if (RetiringPrincipal !== undefined && RetiringServicePrincipal !== undefined) {
    throw invalid('You can specify either RetiringPrincipal or RetiringServicePrincipal.');
  }
  const constraints = readConstraints(given.Constraints ?? {});
  if (GranteeServicePrincipal !== undefined) {
    const isRetirable = (RetiringPrincipal ?? RetiringServicePrincipal) !== undefined;
    if (constraints.sourceArn === undefined || !isRetirable) {
      throw invalid(
        'A grant with a GranteeServicePrincipal must have a SourceArn constraint and a ' +
          'RetiringPrincipal or RetiringServicePrincipal.',
      );
    }
  }
  return {
    ...(Name !== undefined && { name: Name }),
    ...(GranteePrincipal !== undefined && { grantee: readGrantPrincipal(GranteePrincipal) }),
    ...(GranteeServicePrincipal !== undefined && {
      granteeService: readService(GranteeServicePrincipal),
    }),
    ...(RetiringPrincipal !== undefined && { retiring: readGrantPrincipal(RetiringPrincipal) }),
    ...(RetiringServicePrincipal !== undefined && {
      retiringService: readService(RetiringServicePrincipal),
    }),
    operations: readOperations(given.Operations),
    constraints,
  };
}

/**
 * Validates the ARN of an account root, a user, a role, a session or a federated user, or the name
 * of a service.
 * @throws InvalidArnException
 */
export function readGrantPrincipal(arn: string): string {
  if (readPrincipal(arn) || isFederatedUser(arn) || isServiceName(arn)) return localizeArn(arn);
  throw invalidGrantPrincipal('write the ARN of a user, a role or an account root', arn);
}

export const invalidGrantPrincipal = (reason: string, arn: string): KeyspanError =>
  new ExplainedError(
    'InvalidArnException',
    reason,
    `ARN does not refer to a valid principal: ${arn}`,
  );

/**
 * Indexes use role ARNs without paths, because a session does not know its role's path. If the role
 * is known, its full ARN is compared.
 */
export const comparablePrincipal = (arn: string): string => withoutPath(arn);

function readService(name: string): string {
  if (isServiceName(name)) return name;
  throw invalid(`${name} is not a valid service principal.`);
}

/** Returns unique operations in AWS's order. */
function readOperations(given: readonly GrantOperation[]): GrantOperation[] {
  const operations = GRANT_OPERATIONS.filter((operation) => given.includes(operation));
  if (operations.length === 0) throw invalid('Grants must contain at least one operation.');
  if (operations.length === 1 && operations[0] === 'CreateGrant') {
    throw invalid('Grants must not contain only the CreateGrant operation.');
  }
  return operations;
}

/** Treats an empty context as absent, because Terraform sends both kinds, one of them empty. */
function readConstraints(given: NonNullable<GrantParams['Constraints']>): Constraints {
  const equals = readPairs(given.EncryptionContextEquals);
  const subset = readPairs(given.EncryptionContextSubset);
  const { SourceArn } = given;
  if (equals.length > 0 && subset.length > 0) throw invalid('More than one constraint supplied');
  return {
    ...(equals.length > 0 && { equals }),
    ...(subset.length > 0 && { subset }),
    ...(SourceArn !== undefined && { sourceArn: SourceArn }),
  };
}

function readPairs(context: EncryptionContext = new Map()): [string, string][] {
  const pairs = [...context];
  const { kms_grant_pairs_max: pairsMax, kms_grant_pair_max_chars: charsMax } = LIMITS;
  if (pairs.length > pairsMax) {
    throw invalid(`A grant constraint can have at most ${pairsMax} encryption context pairs.`);
  }
  if (pairs.some(([, value]) => value.length > charsMax)) {
    throw invalid(
      `An encryption context value in a grant constraint can have at most ${charsMax} characters.`,
    );
  }
  return pairs;
}

/**
 * Requires that the terms are valid for this key.
 * @throws ValidationException
 */
export function requireGrantable(
  key: Pick<StoredKey, 'arn' | 'spec' | 'usage'>,
  { operations, constraints }: GrantTerms,
): void {
  const isSymmetric = key.spec === 'SYMMETRIC_DEFAULT';
  const possible = [...ALWAYS, ...(isSymmetric ? SYMMETRIC : BY_USAGE[key.usage])];
  const impossible = operations.filter((operation) => !possible.includes(operation));
  if (impossible.length > 0) {
    const kind =
      isSymmetric || key.usage === 'GENERATE_VERIFY_MAC' ? 'a symmetric' : 'an asymmetric';
    throw invalid(
      `Operations [${impossible.join(', ')}] are not supported when creating a grant for ${kind} ` +
        `KMS key with key usage ${key.usage}. Valid operations are [${possible.join(', ')}]`,
    );
  }
  if (isSymmetric || (!constraints.equals && !constraints.subset)) return;
  throw invalid(
    `${key.arn} key spec is ${key.spec}: its grants cannot have encryption context constraints.`,
  );
}

/** The encryption context in a grant's constraints, for policy conditions. */
export function getConstraintContext({ constraints }: GrantTerms): EncryptionContext | undefined {
  const pairs = constraints.equals ?? constraints.subset;
  return pairs && new Map(pairs);
}

type ConditionKeys = readonly (readonly [string, readonly string[]])[];

/** The condition keys of CreateGrant (AWS KMS condition keys). */
export function conditionKeys(terms: GrantTerms): ConditionKeys {
  const keys: [string, string | undefined][] = [
    ['kms:GranteePrincipal', terms.grantee],
    ['kms:GranteeServicePrincipal', terms.granteeService],
    ['kms:RetiringPrincipal', terms.retiring],
    ['kms:RetiringServicePrincipal', terms.retiringService],
    ['kms:GrantConstraintSourceArn', terms.constraints.sourceArn],
  ];
  return [
    ['kms:GrantOperations', terms.operations],
    ...constraintType(terms),
    ...keys.flatMap(([key, value]) => (value === undefined ? [] : [[key, [value]] as const])),
  ];
}

/** The condition keys that CreateGrant and RetireGrant share. */
export function constraintType({ constraints }: GrantTerms): ConditionKeys {
  const { equals, subset } = constraints;
  const type = equals ? 'EncryptionContextEquals' : subset && 'EncryptionContextSubset';
  return type === undefined ? [] : [['kms:GrantConstraintType', [type]]];
}
