import { expect, test } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import { translateFor } from '../../../src/machines/peers/leader-link.js';

test.each([
  ['kms', 'KeyspanUnavailable', 'KMSInternalException'],
  ['kms', 'StoreFenced', 'KMSInternalException'],
  ['kms', 'NotFoundException', 'NotFoundException'],
  ['hsmUser', 'KeyspanConnection', 'VaultUnavailable'],
  ['hsmUser', 'KeyspanDeadlineExceeded', 'VaultTimeout'],
  ['hsmUser', 'HsmKeyNotFound', 'HsmKeyNotFound'],
  ['pkcs11', 'KeyspanUnavailable', 'VaultUnavailable'],
  ['pkcs11', 'KeyspanConnection', 'VaultTimeout'],
] as const)("a %s client gets the leader's %s as %s", async (client, from, code) => {
  const call = Promise.reject(new KeyspanError(from, 'why'));
  await expect(call.catch(translateFor(client))).rejects.toMatchObject({ code, message: 'why' });
});
