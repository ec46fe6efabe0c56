import { expect, test } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { readTlsOptions } from '../../../src/client/connection/tls-options.js';
import { contentOfPem } from '../../../src/core/cryptography/der.js';
import { makeTlsFiles } from '../../support/cryptography/tls-files.js';

const { ca, client, server } = makeTlsFiles();

test('certificates and keys may be DER', () => {
  const [certificate, privateKey] = [client.certificate, client.privateKey].map(contentOfPem);
  const options = readTlsOptions({ ca: contentOfPem(ca), certificate, privateKey });
  expect(options).toEqual({ ca, cert: client.certificate, key: client.privateKey });
});

test.each([
  [{ ca: 'customerCA.crt' }, 'The option ca cannot be used: it holds no certificate'],
  [{ privateKey: ca }, 'The option privateKey cannot be used: it holds no private key, but a'],
  [{ privateKey: server.privateKey }, 'The private key does not belong to the certificate.'],
])('a wrong option is refused before connecting: %#', async (wrong, message) => {
  const connecting = KeyspanClient.connect({ endpoints: ['unused'], ca, ...client, ...wrong });
  await expect(connecting).rejects.toThrow(message);
  await expect(connecting).rejects.toMatchObject({ code: 'KeyspanUsage' });
});
