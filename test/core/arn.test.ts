import { expect, test } from 'vitest';
import {
  aliasArn,
  isAccount,
  isRegion,
  keyArn,
  lastPart,
  parseArn,
  rootArn,
} from '../../src/core/arn.js';

test('parses and formats an ARN', () => {
  for (const text of [
    rootArn('123456789012'),
    keyArn('us-east-1', '123456789012', 'mrk-0'),
    aliasArn('eu-west-1', '123456789012', 'alias/a:b'),
    'arn:aws-us-gov:s3:::bucket/key',
  ]) {
    const { partition, service, region, account, resource } = parseArn(text) ?? {};
    expect(['arn', partition, service, region, account, resource].join(':')).toBe(text);
  }
  expect(parseArn('arn:aws:kms:r-1:123456789012:alias/a:b')?.resource).toBe('alias/a:b');
});

test.each(['', 'arn', 'arn:aws:kms', 'arn:aws:kms:us-east-1:12:key/x', 'key/arn:aws:kms:a:b:c'])(
  '%j is not an ARN',
  (text) => expect(parseArn(text)).toBeUndefined(),
);

test('extracts the last part of an ARN or a path', () => {
  expect(lastPart('arn:aws:iam::123456789012:user/team/alice')).toBe('alice');
  expect(lastPart('alice')).toBe('alice');
});

test('validates accounts and regions', () => {
  expect([isAccount('000000000000'), isAccount('12345678901'), isAccount('12345678901a')]).toEqual([
    true,
    false,
    false,
  ]);
  for (const region of ['us-east-1', 'us-gov-west-1', 'eusc-de-east-1']) {
    expect(isRegion(region)).toBe(true);
  }
  for (const region of ['us-east', 'us', 'US-EAST-1', 'us-east-1a']) {
    expect(isRegion(region)).toBe(false);
  }
});
