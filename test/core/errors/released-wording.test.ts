import { describe, expect, test } from 'vitest';
import { toException } from '../../../src/aws/external-stores/exceptions.js';
import { aliasNotFound } from '../../../src/aws/kms/keys/key-lookup.js';
import { requireState } from '../../../src/aws/kms/keys/key.js';
import { toKmsError } from '../../../src/aws/kms/requests/vault-errors.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { findDetail } from '../../../src/core/errors/released-wording.js';
import { describeExpiry } from '../../../src/websocket/client-certificate.js';
import { XKS_ERRORS } from '../../../src/protocol/xks/errors.js';
import { XksFailure } from '../../../src/protocol/xks/failure.js';

const arn = 'arn:aws:kms:us-east-1:123456789012:key/k';

function refuseState(state, states) {
  try {
    requireState({ arn, state }, { states });
  } catch (error) {
    return error;
  }
  throw new Error(`${state} allows ${states}`);
}

describe('a client on the WebSocket, which gets no detail, finds the same one', () => {
  const faults = [
    ...Object.keys(XKS_ERRORS),
    'AddressRefused',
    'Unreachable',
    'TlsRefused',
    'TimedOut',
    'Malformed',
    'WrongPlaintext',
  ];
  const errors = [
    aliasNotFound(arn),
    refuseState('PendingDeletion', 'use'),
    refuseState('Enabled', 'cancel'),
    refuseState('Unavailable', 'use'),
    ...['VaultUnavailable', 'VaultKeyMissing', 'VaultTimeout'].map((code) =>
      toKmsError(new KeyspanError(code), { resource: arn }),
    ),
    ...faults.map((fault) => toException(new XksFailure(fault, ''), 'cryptography')),
  ];

  test.each(errors.map(({ code, message, detail }) => ({ code, message, detail })))(
    'for $message',
    ({ code, message, detail }) => {
      expect(detail).toBeDefined();
      expect(findDetail({ code, message })).toEqual(detail);
    },
  );

  test('for an expired certificate', () => {
    const error = { code: 'UnrecognizedClientException', message: describeExpiry(0) };
    expect(findDetail(error)).toEqual({ kind: 'client-certificate', isWithdrawn: true });
  });
});

test.each([
  ['KeyspanRefused', 'cluster-1 has no HSMs, so it accepts no clients.', 'cluster-state'],
  ['HsmBusy', 'an HSM holds at most 2048 sessions', 'hsm-full'],
  ['HsmBusy', "the HSM's queue is full", undefined],
])('%s without a detail: %s', (code, message, kind) => {
  expect(findDetail({ code, message })?.kind).toBe(kind);
});

test('a detail wins over the words', () => {
  const detail = { kind: 'unknown-cluster' };
  const error = new KeyspanError('KeyspanRefused', 'cluster-1 is gone', { detail });
  expect(findDetail(error)).toBe(detail);
  expect(JSON.stringify(error)).not.toContain('detail');
});
