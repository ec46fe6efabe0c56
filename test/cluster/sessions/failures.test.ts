import { expect, test } from 'vitest';
import { moreDecisive, mostDecisive, isRefusal } from '../../../src/cluster/sessions/failures.js';
import { KeyspanError, type ErrorCode } from '../../../src/core/errors.js';

const failed = (code: ErrorCode): KeyspanError => new KeyspanError(code);

test.each<[ErrorCode, ErrorCode]>([
  ['HsmKeyNotFound', 'KeyspanConnection'],
  ['HsmKeyNotFound', 'HsmDeadlineExceeded'],
  ['HsmKeyNotFound', 'HsmBusy'],
  ['HsmKeyNotFound', 'HsmNotLoggedIn'],
  ['HsmNotLoggedIn', 'HsmDeviceError'],
  ['HsmCredentialsRefused', 'KeyspanConnection'],
  ['HsmUsageRefused', 'HsmKeyNotFound'],
  ['HsmDeviceError', 'KeyspanConnection'],
  ['KeyspanConnection', 'VaultUnavailable'],
])('%s is more decisive than %s, whichever comes first', (code, other) => {
  const [one, two] = [failed(code), failed(other)];
  expect(moreDecisive(one, two)).toBe(one);
  expect(moreDecisive(two, one)).toBe(one);
});

test('the later of two equally decisive errors is used', () => {
  const [one, two] = [failed('HsmRoleRefused'), failed('HsmUserLocked')];
  expect(moreDecisive(one, two)).toBe(two);
  expect(moreDecisive(undefined, one)).toBe(one);
});

test('only a decision by an HSM counts as a refusal', () => {
  const codes: ErrorCode[] = ['HsmKeyNotFound', 'HsmUsageRefused', 'HsmBusy', 'KeyspanConnection'];
  expect(codes.map((code) => isRefusal(failed(code)))).toEqual([true, true, false, false]);
  expect(isRefusal(failed('HsmNotLoggedIn'))).toBe(true);
  expect(isRefusal(undefined)).toBe(false);
});

test('the most decisive error of several outcomes is used', async () => {
  const lost = Promise.reject(failed('KeyspanConnection'));
  const refusal = failed('HsmCredentialsRefused');
  expect(mostDecisive(await Promise.allSettled([Promise.reject(refusal), lost]))).toBe(refusal);
  expect(mostDecisive(await Promise.allSettled([Promise.resolve()]))).toBeUndefined();
});
