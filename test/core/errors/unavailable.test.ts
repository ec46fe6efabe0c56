import { expect, test } from 'vitest';
import { toKmsError } from '../../../src/aws/kms/requests/vault-errors.js';
import { toXksRefusal } from '../../../src/aws/xks-proxy/failure.js';
import { getErrorMessage } from '../../../src/cloudhsm-client/cli/output.js';
import type { KeyLedger } from '../../../src/cluster/keys/key-ledger.js';
import { VaultReader } from '../../../src/cluster/sessions/vault-reader.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { KeyspanError, type ErrorCode } from '../../../src/core/errors.js';
import type { UnavailableCause } from '../../../src/core/errors/detail.js';
import { toUnavailableDetail, unavailableError } from '../../../src/core/errors/unavailable.js';
import { translateFor } from '../../../src/machines/peers/leader-link.js';
import { findHint } from '../../../src/terminal/error-text.js';

const failure = (code: ErrorCode, cause?: UnavailableCause): KeyspanError =>
  new KeyspanError(code, 'private', { detail: cause && toUnavailableDetail(cause) });

/** Returns what a vault throws when its session fails with this error. */
async function failVault(reason: unknown): Promise<KeyspanError> {
  const session = { run: () => Promise.reject(reason) };
  const vault = new VaultReader({
    id: 'vault',
    session,
    ledger: {} as KeyLedger,
    members: () => [],
  });
  const call = { requestId: 'request', deadline: deadlineIn(1_000) };
  return (await vault.random(1, call).catch((thrown: unknown) => thrown)) as KeyspanError;
}

const fromLeader = (code: ErrorCode): Promise<unknown> =>
  Promise.reject(failure(code))
    .catch(translateFor('hsmUser'))
    .catch((thrown: unknown) => thrown);

test.each<[string, unknown, RegExp]>([
  ['disk is full', failure('StoreFailed', 'disk-full'), /Free some space/],
  ['disk is full', failure('HsmDeviceError', 'disk-full'), /Free some space/],
  ['disk refused a write', failure('StoreFailed', 'disk-error'), /Check the quota/],
  ['could not read or write', failure('StoreFailed'), /keyspan logs/],
  ['store does not respond', failure('StoreUnavailable'), /etcd/],
  ['token has failed', failure('HsmDeviceError'), /cluster check/],
  ['too busy', unavailableError('hsm-slow'), /fewer requests/],
  ['connection to an HSM', failure('KeyspanConnection', 'connection-lost'), /keyspan logs/],
  ['do not accept the login', failure('HsmNotLoggedIn'), /user list/],
  ['missed a change', unavailableError('user-outdated'), /repeat the change/],
  ['No active HSM has the key', unavailableError('key-not-on-active-hsm'), /Start all HSMs/],
  ['HSM type changes', failure('HsmWritesLimited'), /ACTIVE/],
  ['cluster changed', failure('HsmEpochStale'), /Repeat/],
  ['last HSM', unavailableError('last-hsm-leaving'), /Add an HSM/],
  ['no longer exists', unavailableError('cluster-gone'), /cluster list/],
  ['not connected', unavailableError('key-store-disconnected'), /key-store connect/],
  ['cut off', unavailableError('cut-off'), /another machine/],
  ['had no effect', fromLeader('KeyspanUnavailable'), /leader/],
  ['may or may not', fromLeader('KeyspanConnection'), /before you repeat/],
  ['may or may not', failure('StoreFenced'), /before you repeat/],
  ['could not complete', failure('HsmBadFrame'), /keyspan logs/],
])('every interface says "%s" (row %#)', async (words, original, hint) => {
  const error = await failVault(await original);
  expect(error.code).toBe('VaultUnavailable');
  const ofKms = toKmsError(error, {}) as KeyspanError;
  const { message } = ofKms;
  expect(ofKms.code).toBe('KeyUnavailableException');
  expect(message).toContain(words);
  expect(toXksRefusal(error)).toMatchObject({ errorName: 'InternalException', message });
  // the WebSocket carries no detail
  expect(getErrorMessage(new KeyspanError(error.code, message))).toBe(message);
  expect(findHint(ofKms, ofKms, 'keyspan')).toMatch(hint);
  expect(findHint(undefined, ofKms, 'keyspan')).toMatch(hint);
});

test.each(['VaultUnavailable', 'KeyspanConnection'] as const)(
  '%s without a cause means that no HSM is active',
  async (code) => {
    const error = await failVault(failure(code));
    expect(toKmsError(error, {}).message).toBe('No HSM is active. Try again later.');
    expect(toXksRefusal(error).message).toBe('No HSM is active.');
    expect(getErrorMessage(error)).toBe('No HSM of the cluster is active');
  },
);
