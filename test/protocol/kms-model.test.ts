import { expect, test } from 'vitest';
import { isSilent, KMS_ACTIONS } from '../../src/protocol/aws/kms.js';
import type { Field, Fields, Shape } from '../../src/protocol/aws/shapes.js';
import { serviceModel, type ModelShape } from '../support/aws/botocore-model.js';

/** The model that Debian's awscli ships. It dates from 2023, so it lacks newer additions. */
const { operations, shapes } = serviceModel('kms', '2014-11-01');

/** Where our table differs from that model, and why. */
const DIFFERENCES: Readonly<Record<string, string>> = {
  'ListAliases.Limit max 100, not 1000': 'the documentation of the action',
  'ListGrants.Limit max 100, not 1000': 'the documentation of the action',
  'ListRetirableGrants.Limit max 100, not 1000': 'the documentation of the action',
  'ListResourceTags.Limit max 50, not 1000': 'the documentation of the action',
};

/** Fields whose pattern was added or changed after that model. */
const NEWER_PATTERNS = [
  'CreateCustomKeyStore.CloudHsmClusterId',
  'CreateCustomKeyStore.XksProxyVpcEndpointServiceName',
  'UpdateCustomKeyStore.CloudHsmClusterId',
  'UpdateCustomKeyStore.XksProxyVpcEndpointServiceName',
];

/** Actions that are newer than that model. */
const NEWER = [
  'Decapsulate',
  'DeriveSharedSecret',
  'Encapsulate',
  'GetKeyLastUsage',
  'ListKeyRotations',
  'RotateKeyOnDemand',
];

/** Fields that are newer than that model. */
const NEWER_MEMBERS = [
  'CreateCustomKeyStore.XksProxyVpcEndpointServiceOwner',
  'CreateGrant.Constraints.SourceArn',
  'CreateGrant.DryRun',
  'CreateGrant.GranteeServicePrincipal',
  'CreateGrant.RetiringServicePrincipal',
  'Decrypt.DryRun',
  'Decrypt.DryRunModifiers',
  'Decrypt.Recipient',
  'DeleteImportedKeyMaterial.KeyMaterialId',
  'EnableKeyRotation.RotationPeriodInDays',
  'Encrypt.DryRun',
  'GenerateDataKey.DryRun',
  'GenerateDataKey.Recipient',
  'GenerateDataKeyPair.DryRun',
  'GenerateDataKeyPair.Recipient',
  'GenerateDataKeyPairWithoutPlaintext.DryRun',
  'GenerateDataKeyWithoutPlaintext.DryRun',
  'GenerateMac.DryRun',
  'GenerateRandom.Recipient',
  'ImportKeyMaterial.ImportType',
  'ImportKeyMaterial.KeyMaterialDescription',
  'ImportKeyMaterial.KeyMaterialId',
  'ListGrants.GranteeServicePrincipal',
  'ListKeys.ResourceOwners',
  'ListRetirableGrants.RetiringServicePrincipal',
  'ReEncrypt.DryRun',
  'ReEncrypt.DryRunModifiers',
  'RetireGrant.DryRun',
  'RevokeGrant.DryRun',
  'Sign.DryRun',
  'UpdateCustomKeyStore.XksProxyVpcEndpointServiceOwner',
  'Verify.DryRun',
  'VerifyMac.DryRun',
];

const found: string[] = [];
const newerMembers: string[] = [];
const newerPatterns: string[] = [];

function getShape(name: string): ModelShape {
  const shape = shapes[name];
  if (!shape) throw new Error(`the model has no shape ${name}`);
  return shape;
}

interface Bounds {
  readonly min?: number;
  readonly max?: number;
}

function compareBounds(ours: Bounds, theirs: Bounds, at: string): void {
  for (const bound of ['min', 'max'] as const) {
    if (ours[bound] === theirs[bound]) continue;
    found.push(`${at} ${bound} ${ours[bound]}, not ${theirs[bound]}`);
  }
}

function compare(ours: Shape, theirs: ModelShape, at: string): void {
  expect(ours.kind, at).toBe(theirs.type);
  if (ours.kind === 'structure') {
    compareMembers(ours.members, theirs, at);
    return;
  }
  compareBounds(ours as Bounds, theirs, at);
  if (ours.kind === 'list') compare(ours.of, getShape(theirs.member?.shape ?? ''), `${at}[]`);
  if (ours.kind !== 'string') return;
  if (ours.pattern?.text !== theirs.pattern) newerPatterns.push(at);
  // our enum may have newer values after the model's, which error messages list first
  if (theirs.enum) expect(ours.values, at).toEqual(expect.arrayContaining([...theirs.enum]));
}

function compareMembers(members: Fields, theirs: ModelShape, at: string): void {
  const absent = Object.keys(theirs.members ?? {}).filter((name) => !members[name]);
  expect(absent, at).toEqual([]);
  for (const [name, shape] of Object.entries<Field>(members)) {
    const model = theirs.members?.[name];
    if (model) compare(shape, getShape(model.shape), `${at}.${name}`);
    else newerMembers.push(`${at}.${name}`);
  }
}

test("lengths, patterns and enums agree with AWS's model", () => {
  const newer: string[] = [];
  for (const [action, members] of Object.entries<Fields>(KMS_ACTIONS)) {
    const operation = operations[action];
    if (operation) compareMembers(members, getShape(operation.input.shape), action);
    else newer.push(action);
  }
  expect(newer.toSorted()).toEqual(NEWER);
  expect(newerMembers.toSorted()).toEqual(NEWER_MEMBERS);
  expect(newerPatterns.toSorted()).toEqual(NEWER_PATTERNS);
  expect(found.toSorted()).toEqual(Object.keys(DIFFERENCES).toSorted());
});

test('secret fields are those that the model marks as sensitive', () => {
  const secret = (shape: Shape): boolean => shape.kind === 'string' && shape.secret === true;
  const store = KMS_ACTIONS.CreateCustomKeyStore;
  const credential = store.XksProxyAuthenticationCredential.members;
  expect(secret(store.KeyStorePassword)).toBe(true);
  expect(secret(credential.AccessKeyId)).toBe(true);
  expect(secret(credential.RawSecretAccessKey)).toBe(true);
  expect(secret(store.CustomKeyStoreName)).toBe(false);
});

test('actions without a result are those without output in the model', () => {
  const silent = Object.keys(operations).filter((action) => !operations[action]?.output);
  // this action now returns the material's id
  const others = silent.filter((action) => action !== 'DeleteImportedKeyMaterial');
  expect(Object.keys(KMS_ACTIONS).filter(isSilent)).toEqual(others.toSorted());
});
