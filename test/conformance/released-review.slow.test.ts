import { describe, test } from 'vitest';
import { expectExternalKeysKept, expectReviewKept } from './released-reports.js';
import {
  expectBaselineKept,
  expectKemKeyEndpointAndTags,
  testReleasedHome,
} from './released-suite.js';

describe('a home of 0.8.0', () => void testReleasedHome('0.8.0'));

test('a home of 0.8.0 keeps its ML-KEM key, its VPC endpoint and the tags of a bucket', () =>
  expectKemKeyEndpointAndTags('0.8.0'));

test("the check's baseline of 0.8.0 keeps its findings", () => expectBaselineKept('0.8.0'));

test('a review that 0.8.0 has saved still matches its baseline', () => expectReviewKept('0.8.0'));

test('an external key store and a saved run of xks check keep their ciphertexts', () =>
  expectExternalKeysKept('0.8.0'));
