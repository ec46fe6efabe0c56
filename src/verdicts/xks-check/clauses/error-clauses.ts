// From the specification's sections "API operations" and "Error codes".
import { randomBytes } from 'node:crypto';
import { asBuffer } from '../../../core/bytes.js';
import type { XksErrorName } from '../../../protocol/xks/errors.js';
import type { XksOperation } from '../../../protocol/xks/operations.js';
import { OTHER_KEY } from './access-clauses.js';
import type { Clause } from '../clause.js';
import {
  ALL_ROUTES,
  buildRequest,
  checkRoutes,
  describeKey,
  findSample,
  KEY_ROUTES,
} from '../kms-calls.js';
import { checkEach, requireGiven, requireThat, Untested } from '../outcomes.js';
import { requireReadable, type Answer, type Probe } from '../probe.js';
import { CRYPTOGRAPHY, refuseVariations } from '../variations.js';

type Names = readonly [XksErrorName, ...XksErrorName[]];

const needs = ['connection'];
const INVALID = ['ValidationException'] as const;
const UNSUPPORTED = [...INVALID, 'UnsupportedOperationException'] as const;
const ID_MAX_CHARS = 128;

const invalid = (
  id: string,
  rule: string,
  routes: readonly XksOperation[],
  fields: object,
  names: Names = INVALID,
): Clause => ({
  id,
  rule,
  needs,
  check: (proxy) =>
    checkRoutes(proxy, routes, (operation, request) =>
      proxy.refuse(names, operation, request, { fields }),
    ),
});

const refuseKey = (
  proxy: Probe,
  keyId: string,
  names: Names,
  routes: readonly XksOperation[],
): Promise<void> =>
  checkRoutes(proxy, routes, (operation, request) =>
    proxy.refuse(names, operation, request, { keyId }),
  );

export const ERROR_CLAUSES: readonly Clause[] = [
  {
    id: 'unknown-key',
    rule: 'an unknown key is KeyNotFoundException',
    needs,
    check: (proxy) => {
      // some key managers create a key on its first use, so that a later run would find it
      const unique = randomBytes(4).toString('hex');
      // a proxy that compares only the beginning of an id must not pass
      const similar = `${proxy.plan.keyId}-no-${unique}`;
      const ids = [
        `keyspan-xks-check.no-such-key-${unique}`,
        ...(similar.length > ID_MAX_CHARS ? [] : [similar]),
      ];
      return checkEach(ids, (id) => refuseKey(proxy, id, ['KeyNotFoundException'], KEY_ROUTES));
    },
  },
  OTHER_KEY,
  {
    id: 'disabled-key',
    rule: 'a disabled key is DISABLED, and InvalidStateException',
    needs: ['key-metadata'],
    check: async (proxy) => {
      const keyId = requireGiven(proxy.plan.disabledKey, 'name a disabled key with --disabled-key');
      // the error applies to all operations
      const { errorName } = await proxy.send(
        'GetKeyMetadata',
        buildRequest(proxy, 'GetKeyMetadata'),
        { keyId },
      );
      const status =
        errorName === 'InvalidStateException'
          ? 'DISABLED'
          : (await describeKey(proxy, keyId)).keyStatus;
      requireThat(status === 'DISABLED', `keyStatus is ${status}`, {
        expected: '"keyStatus":"DISABLED"',
      });
      await refuseKey(proxy, keyId, ['InvalidStateException'], CRYPTOGRAPHY);
      await refuseVariations(proxy, ['InvalidStateException'], CRYPTOGRAPHY, { keyId });
    },
  },
  {
    id: 'unusable-key',
    rule: 'a key without the usage is InvalidKeyUsageException',
    needs: ['key-metadata'],
    check: async (proxy) => {
      const keyId = requireGiven(
        proxy.plan.unusableKey,
        'name a key that may neither encrypt nor decrypt with --unusable-key',
      );
      const { keyUsage } = await describeKey(proxy, keyId);
      const lacking = CRYPTOGRAPHY.filter(
        (operation) => !keyUsage.includes(operation.toUpperCase()),
      );
      requireThat(lacking.length > 0, 'its keyUsage has both ENCRYPT and DECRYPT', {
        expected: 'a keyUsage that lacks ENCRYPT or DECRYPT',
      });
      await refuseKey(proxy, keyId, ['InvalidKeyUsageException'], lacking);
      await refuseVariations(proxy, ['InvalidKeyUsageException'], lacking, { keyId });
    },
  },
  {
    id: 'get',
    rule: 'GET is answered with 405 on the path of each operation',
    needs: ['health'],
    check: (proxy) =>
      checkEach(ALL_ROUTES, async (operation) => {
        const { status } = await proxy.send(operation, {}, { method: 'GET', body: '' });
        if (status === 429) throw new Untested('the proxy throttles it');
        requireThat(status === 405, `GET for ${operation} is answered with ${status}`, {
          expected: '405',
        });
      }),
  },
  {
    id: 'unknown-path',
    rule: 'an unknown path is InvalidUriPathException',
    needs: ['health'],
    check: async (proxy) => {
      const request = buildRequest(proxy, 'GetHealthStatus');
      const target = `${proxy.plan.access.uriPath}/keyspan-xks-check`;
      await proxy.refuse(['InvalidUriPathException'], 'GetHealthStatus', request, {
        target,
        description: 'the end of the path, from /health to /keyspan-xks-check',
      });
      // credentials belong to a prefix, so an unknown one has none
      const names = ['InvalidUriPathException', 'AuthenticationFailedException'] as const;
      await proxy.refuse(names, 'GetHealthStatus', request, {
        target: '/keyspan-xks-check/kms/xks/v1/health',
        description: `the path's start, from ${proxy.plan.access.uriPath} to an unknown prefix`,
      });
    },
  },
  invalid('missing-plaintext', 'an Encrypt with no plaintext is ValidationException', ['Encrypt'], {
    plaintext: undefined,
  }),
  invalid(
    'invalid-plaintext',
    'an Encrypt with a plaintext that is not Base64 is ValidationException',
    ['Encrypt'],
    { plaintext: '!' },
  ),
  invalid(
    'invalid-ciphertext',
    'a Decrypt with a ciphertext that is not Base64 is refused',
    ['Decrypt'],
    { ciphertext: '!' },
    [...INVALID, 'InvalidCiphertextException'],
  ),
  invalid(
    'missing-metadata',
    'a request without requestMetadata is ValidationException',
    KEY_ROUTES,
    { requestMetadata: undefined },
  ),
  invalid(
    'algorithm',
    'an algorithm other than AES_GCM is refused',
    CRYPTOGRAPHY,
    { encryptionAlgorithm: 'AES_CBC' },
    UNSUPPORTED,
  ),
  invalid(
    'integrity-algorithm',
    'an integrity algorithm other than SHA_256 is refused',
    ['Encrypt'],
    { ciphertextDataIntegrityValueAlgorithm: 'SHA_512' },
    UNSUPPORTED,
  ),
];

const isError = ({ method, status, errorName }: Answer): boolean =>
  method === 'POST' && (status !== 200 || errorName !== undefined);

/** These judge the answers to all earlier clauses, which overlook such faults. */
export const FORMAT_CLAUSES: readonly Clause[] = [
  {
    id: 'error-format',
    rule: 'each error has its name, its status, and a short message in printable ASCII',
    needs: ['health'],
    check: ({ answers }) => {
      if (!answers.some(isError)) throw new Untested('the proxy has returned no error');
      answers.filter(isError).forEach(requireReadable);
    },
  },
  {
    id: 'no-plaintext-in-errors',
    rule: 'no error contains a plaintext',
    needs: ['decrypt'],
    check: (proxy) => {
      const start = asBuffer(findSample(proxy).plaintext).subarray(0, 15);
      const forms = [start.toString('base64'), start.toString('hex')];
      const expected = `an error without the plaintext (${forms.join('… or, in hex, ')}…)`;
      for (const { body, exchange } of proxy.answers.filter(isError))
        requireThat(!forms.some((one) => body.includes(one)), 'an error quotes it', {
          exchange,
          expected,
        });
    },
  },
  {
    id: 'content-type',
    rule: 'each answer is application/json',
    needs: ['health'],
    check: ({ answers }) => {
      for (const { operation, method, status, errorName, type, exchange } of answers) {
        if (method !== 'POST' || (status !== 200 && errorName === undefined)) continue;
        const reason = `the Content-Type of ${errorName ?? operation} is ${type ?? 'missing'}`;
        requireThat(/^application\/json\s*(?:;|$)/i.test(type ?? ''), reason, {
          exchange,
          expected: 'Content-Type: application/json',
        });
      }
    },
  },
];
