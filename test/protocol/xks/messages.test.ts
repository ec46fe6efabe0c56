import { describe, expect, test } from 'vitest';
import { XKS_RESPONSES } from '../../../src/protocol/xks/responses.js';
import { writeXksBody } from '../../../src/protocol/xks/body.js';
import { XKS_REQUESTS } from '../../../src/protocol/xks/requests.js';

/** The example messages from the specification. */
const requestMetadata = {
  awsPrincipalArn: 'arn:aws:iam::123456789012:user/Alice',
  kmsKeyArn: 'arn:aws:kms:us-east-2:123456789012:/key/1234abcd-12ab-34cd-56ef-1234567890ab',
  kmsOperation: 'Encrypt',
  kmsRequestId: '4112f4d6-db54-4af4-ae30-c55a22a8dfae',
  kmsViaService: 'ebs',
};
const encrypt = {
  requestMetadata,
  additionalAuthenticatedData: 'cHJvamVjdD1uaWxlLGRlcGFydG1lbnQ9bWFya2V0aW5n',
  plaintext: 'SGVsbG8gV29ybGQh',
  encryptionAlgorithm: 'AES_GCM',
  ciphertextDataIntegrityValueAlgorithm: 'SHA_256',
};
const encrypted = {
  authenticationTag: 'vBxN2ncH1oEkR8WVXpmyYQ==',
  ciphertext: 'ghxkK1txeDNn3q8Y',
  ciphertextDataIntegrityValue: 'qHA/ImC9h5HsLRXqCyPmWgYx7tzyoTplzILbP0fPXsc=',
  ciphertextMetadata: 'a2V5X3ZlcnNpb249MQ==',
  initializationVector: 'HMrlRw85cAJUd5Ax',
};
const { ciphertextDataIntegrityValue: _, ...parts } = encrypted;
const decrypt = { requestMetadata, encryptionAlgorithm: 'AES_GCM', ...parts };
const health = {
  xksProxyFleetSize: 2,
  xksProxyVendor: 'Acme Corp',
  xksProxyModel: 'Acme XKS Proxy 1.0',
  ekmVendor: 'Thales Group',
  ekmFleetDetails: [
    { id: 'hsm-id-1', model: 'Luna 5.0', healthStatus: 'DEGRADED' },
    { id: 'hsm-id-2', model: 'Luna 5.1', healthStatus: 'ACTIVE' },
  ],
};
const metadata = { keySpec: 'AES_256', keyUsage: ['ENCRYPT', 'DECRYPT'], keyStatus: 'ENABLED' };

describe('requests', () => {
  test('from the specification survive a round trip', () => {
    const read = XKS_REQUESTS.Encrypt(encrypt);
    expect(Buffer.from(read.plaintext).toString()).toBe('Hello World!');
    expect(read.requestMetadata.awsPrincipalArn).toBe('arn:aws:iam::123456789012:user/Alice');
    expect(JSON.parse(writeXksBody(read))).toEqual(encrypt);
    expect(JSON.parse(writeXksBody(XKS_REQUESTS.Decrypt(decrypt)))).toEqual(decrypt);
  });

  test('may have unknown fields', () => {
    const later = { ...encrypt, color: 1, requestMetadata: { ...requestMetadata, tags: [] } };
    expect(XKS_REQUESTS.Encrypt(later)).toEqual(XKS_REQUESTS.Encrypt(encrypt));
  });

  test('must have the request metadata that their operation requires', () => {
    const { kmsRequestId, kmsOperation, awsPrincipalArn } = requestMetadata;
    const short = { kmsRequestId, kmsOperation };
    expect(XKS_REQUESTS.GetHealthStatus({ requestMetadata: short })).toBeDefined();
    expect(() => XKS_REQUESTS.GetKeyMetadata({ requestMetadata: short })).toThrow(
      'requestMetadata.awsPrincipalArn is missing',
    );
    const named = { ...short, awsPrincipalArn };
    expect(XKS_REQUESTS.GetKeyMetadata({ requestMetadata: named })).toBeDefined();
    expect(() => XKS_REQUESTS.Encrypt({ ...encrypt, requestMetadata: named })).toThrow(
      'requestMetadata.kmsKeyArn is missing',
    );
  });

  test.each([
    [{ plaintext: '' }, 'plaintext must be 1 to'],
    [{ plaintext: 'SGVsbG8_' }, 'plaintext must be Base64'],
    [{ encryptionAlgorithm: 'AES_CBC' }, 'encryptionAlgorithm must be one of AES_GCM'],
    [{ requestMetadata: 'x' }, 'requestMetadata must be an object'],
  ])('with %j are refused', (change, message) => {
    expect(() => XKS_REQUESTS.Encrypt({ ...encrypt, ...change })).toThrow(message);
  });

  test.each([12, 16])('accept an initialization vector of %d bytes', (length) => {
    const initializationVector = Buffer.alloc(length).toString('base64');
    const read = XKS_REQUESTS.Decrypt({ ...decrypt, initializationVector });
    expect(read.initializationVector).toHaveLength(length);
  });

  test.each([11, 14, 17])('refuse an initialization vector of %d bytes', (length) => {
    const initializationVector = Buffer.alloc(length).toString('base64');
    expect(() => XKS_REQUESTS.Decrypt({ ...decrypt, initializationVector })).toThrow('must be');
  });
});

describe('responses', () => {
  test('from the specification survive a round trip', () => {
    expect(JSON.parse(writeXksBody(XKS_RESPONSES.Encrypt(encrypted)))).toEqual(encrypted);
    expect(XKS_RESPONSES.GetHealthStatus({ ...health, later: 1 })).toEqual(health);
    expect(XKS_RESPONSES.GetKeyMetadata(metadata)).toEqual(metadata);
    const { plaintext } = XKS_RESPONSES.Decrypt({ plaintext: 'SGVsbG8gV29ybGQh' });
    expect(Buffer.from(plaintext).toString()).toBe('Hello World!');
  });

  test('that violate the specification are refused', () => {
    const long = Buffer.alloc(21).toString('base64');
    expect(() => XKS_RESPONSES.Encrypt({ ...encrypted, ciphertextMetadata: long })).toThrow(
      '0 to 20',
    );
    expect(() => XKS_RESPONSES.GetHealthStatus({ ...health, ekmFleetDetails: [] })).toThrow(
      '1 to 10',
    );
    expect(() => XKS_RESPONSES.GetHealthStatus({ ...health, xksProxyFleetSize: 0 })).toThrow(
      'from 1',
    );
    const keyUsage = Array.from({ length: 11 }, () => 'SIGN');
    expect(() => XKS_RESPONSES.GetKeyMetadata({ ...metadata, keyUsage })).toThrow('0 to 10');
  });
});
