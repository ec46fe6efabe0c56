// What must work before anything else can be tested: each operation, as KMS usually calls it.
import { randomUUID } from 'node:crypto';
import { XksFailure } from '../../../protocol/xks/failure.js';
import {
  buildHealth,
  buildKeyMetadata,
  requireAvailable,
  requireUsable,
} from '../../../protocol/xks/kms-requests.js';
import type { Clause } from '../clause.js';
import {
  buildRequest,
  checkIntegrity,
  createData,
  decrypt,
  describeCaller,
  encrypt,
  findSample,
  toEncrypt,
} from '../kms-calls.js';
import { noteHealth, noteHost, noteUntriedIpv6 } from '../notes.js';
import { requireAsKms, Untested } from '../outcomes.js';

const needs = ['connection'];
/** the correct answers for a key that KMS cannot use */
const KEY_ERRORS: ReadonlySet<unknown> = new Set([
  'InvalidStateException',
  'InvalidKeyUsageException',
]);

export const BASIC_CLAUSES: readonly Clause[] = [
  {
    id: 'connection',
    rule: 'the proxy answers over HTTP/1.1 and TLS 1.2 or later, with a certificate for its host',
    check: async (proxy) => {
      try {
        await proxy.send('GetHealthStatus', buildRequest(proxy, 'GetHealthStatus'));
      } catch (error) {
        if (error instanceof XksFailure && error.fault === 'Unreachable')
          await noteUntriedIpv6(proxy);
        throw error;
      }
      await noteHost(proxy);
    },
  },
  {
    id: 'health',
    rule: 'GetHealthStatus describes the proxy and its key managers',
    needs,
    check: async (proxy) => {
      for (const action of ['Create', 'Connect', 'Update']) {
        const request = buildHealth(`${action}CustomKeyStore`, randomUUID());
        const health = await proxy.succeed('GetHealthStatus', request);
        noteHealth(proxy, health);
        requireAsKms(() => requireAvailable(health), {
          expected: 'a key manager whose healthStatus is ACTIVE or DEGRADED',
        });
      }
    },
  },
  {
    id: 'key-metadata',
    rule: 'GetKeyMetadata describes an enabled AES_256 key that encrypts and decrypts',
    needs,
    check: async (proxy) => {
      const request = buildKeyMetadata(describeCaller(proxy.plan, 'CreateKey'));
      const key = await proxy.succeed('GetKeyMetadata', request);
      requireAsKms(() => requireUsable(key), {
        expected: '{"keySpec":"AES_256","keyUsage":["ENCRYPT","DECRYPT"],"keyStatus":"ENABLED"}',
      });
    },
  },
  {
    id: 'encrypt',
    rule: 'Encrypt returns a ciphertext as long as the plaintext, an IV and a separate tag',
    needs,
    check: (proxy) =>
      encrypt(proxy).catch((error: unknown) => {
        const isKeyUnusable = proxy.works('GetKeyMetadata') && !proxy.passed.has('key-metadata');
        const isRefused = KEY_ERRORS.has(proxy.answers.at(-1)?.errorName);
        throw isKeyUnusable && isRefused ? new Untested('it needs the clause key-metadata') : error;
      }),
  },
  {
    id: 'decrypt',
    rule: 'Decrypt returns the binary data that was encrypted',
    needs: ['encrypt'],
    check: (proxy) => decrypt(proxy, findSample(proxy)),
  },
  {
    id: 'integrity-value',
    rule: 'Encrypt returns the correct integrity value when requested',
    needs: ['decrypt'],
    check: async (proxy) => {
      const request = toEncrypt(proxy, createData());
      checkIntegrity(proxy, request, await proxy.succeed('Encrypt', request));
    },
  },
  {
    id: 'later-decrypt',
    rule: 'a ciphertext can be decrypted again after others were made, over a new connection',
    needs: ['decrypt'],
    check: async (proxy) => {
      const deviation = { isConnectionNew: true };
      await encrypt(proxy);
      await encrypt(proxy, toEncrypt(proxy), deviation);
      await decrypt(proxy, findSample(proxy), {}, deviation);
    },
  },
];
