// must be loaded before @peculiar/x509
// @module-tag archive
import 'reflect-metadata';
import {
  CreateAliasCommand,
  CreateKeyCommand,
  GetPublicKeyCommand,
  SignCommand,
  type KeySpec,
  type KMSClient,
  type SigningAlgorithmSpec,
} from '@aws-sdk/client-kms';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { keccak_256 } from '@noble/hashes/sha3.js';
import * as cms from '@peculiar/asn1-cms';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import { AlgorithmIdentifier, Certificate } from '@peculiar/asn1-x509';
import { Pkcs10CertificateRequestGenerator, X509CertificateGenerator } from '@peculiar/x509';
import { jwtVerify } from 'jose';
import { execFileSync } from 'node:child_process';
import { createHash, createPublicKey, randomBytes, webcrypto, type KeyObject } from 'node:crypto';
import { delimiter } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { awsCli } from '../support/aws/aws-cli.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { awsEnvironment, kmsClient } from '../support/kms/kms-client.js';
import { OpenSsl } from '../support/programs/openssl.js';

/** Tests common uses of KMS signatures, with the libraries that programs really use for them. */
let daemon: DaemonFixture;
let kms: KMSClient;
let openssl: OpenSsl;
const KEYS = ['RSA_2048', 'ECC_NIST_P256', 'ECC_NIST_P384', 'ECC_SECG_P256K1'] as const;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
  kms = await kmsClient(daemon);
  openssl = new OpenSsl();
  for (const KeySpec of KEYS) {
    const made = await kms.send(new CreateKeyCommand({ KeySpec, KeyUsage: 'SIGN_VERIFY' }));
    const TargetKeyId = made.KeyMetadata?.KeyId;
    await kms.send(new CreateAliasCommand({ AliasName: `alias/${KeySpec}`, TargetKeyId }));
  }
});
afterAll(async () => {
  kms?.destroy();
  openssl?.[Symbol.dispose]();
  await daemon?.[Symbol.asyncDispose]();
});

async function publicKey(spec: KeySpec): Promise<KeyObject> {
  const { PublicKey } = await kms.send(new GetPublicKeyCommand({ KeyId: `alias/${spec}` }));
  return createPublicKey({ key: Buffer.from(PublicKey ?? []), format: 'der', type: 'spki' });
}

async function signDigest(
  spec: KeySpec,
  SigningAlgorithm: SigningAlgorithmSpec,
  Message: Uint8Array,
): Promise<Buffer> {
  const request = { KeyId: `alias/${spec}`, SigningAlgorithm, Message } as const;
  const { Signature } = await kms.send(new SignCommand({ ...request, MessageType: 'DIGEST' }));
  return Buffer.from(Signature ?? []);
}

const sha256 = (data: Uint8Array): Buffer => createHash('sha256').update(data).digest();

describe('aws kms sign | openssl dgst -verify', { tags: 'aws-cli' }, () => {
  let environment: NodeJS.ProcessEnv;
  beforeAll(async () => {
    const PATH = `${await awsCli()}${delimiter}${process.env['PATH']}`;
    environment = { ...process.env, ...(await awsEnvironment(daemon)), PATH };
  });

  test.each([
    ['RSA_2048', 'RSASSA_PKCS1_V1_5_SHA_256', 'sha256'],
    ['RSA_2048', 'RSASSA_PSS_SHA_512', 'sha512 -sigopt rsa_padding_mode:pss'],
    ['ECC_NIST_P256', 'ECDSA_SHA_256', 'sha256'],
    ['ECC_NIST_P384', 'ECDSA_SHA_384', 'sha384'],
    ['ECC_SECG_P256K1', 'ECDSA_SHA_256', 'sha256'],
  ])('%s with %s', (spec, algorithm, digest) => {
    const script = `set -euo pipefail
      echo 'ship it' > release.txt
      aws kms get-public-key --key-id alias/${spec} --query PublicKey --output text |
        base64 -d | openssl pkey -pubin -inform DER -out public.pem
      aws kms sign --key-id alias/${spec} --message fileb://release.txt --message-type RAW \\
        --signing-algorithm ${algorithm} --query Signature --output text |
        base64 -d |
        openssl dgst -${digest} -verify public.pem -signature /dev/stdin release.txt`;
    const options = { cwd: openssl.folder, env: environment, encoding: 'utf8' } as const;
    expect(execFileSync('bash', ['-c', script], options)).toBe('Verified OK\n');
  });
});

describe('a JSON web token', () => {
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
  const compact = (der: Buffer): Buffer =>
    Buffer.from(p256.Signature.fromBytes(der, 'der').toBytes('compact'));

  test.each([
    ['RS256', 'RSA_2048', 'RSASSA_PKCS1_V1_5_SHA_256'],
    ['PS256', 'RSA_2048', 'RSASSA_PSS_SHA_256'],
    ['ES256', 'ECC_NIST_P256', 'ECDSA_SHA_256'],
  ] as const)('with %s is accepted by jose', async (alg, spec, algorithm) => {
    const content = `${part({ alg, typ: 'JWT' })}.${part({ sub: 'bob', exp: 4_000_000_000 })}`;
    const signed = await signDigest(spec, algorithm, sha256(Buffer.from(content)));
    const signature = alg === 'ES256' ? compact(signed) : signed;
    const token = `${content}.${signature.toString('base64url')}`;
    const key = await publicKey(spec);
    const { payload } = await jwtVerify(token, key, { algorithms: [alg] });
    expect(payload.sub).toBe('bob');
    const forged = token.replace(/\.[^.]+\./, `.${part({ sub: 'eve' })}.`);
    await expect(jwtVerify(forged, key)).rejects.toMatchObject({
      code: 'ERR_JWS_SIGNATURE_VERIFICATION_FAILED',
    });
  });
});

test("the signer's address can be recovered from a signed Ethereum message", async () => {
  const computeAddress = (point: Uint8Array): string =>
    Buffer.from(keccak_256(point.subarray(1)).subarray(-20)).toString('hex');
  const { x = '', y = '' } = (await publicKey('ECC_SECG_P256K1')).export({ format: 'jwk' });
  const coordinates = [x, y].map((text) => Buffer.from(text, 'base64url'));
  const address = computeAddress(Buffer.concat([Buffer.of(4), ...coordinates]));

  for (const text of ['send 1 ether', 'send 2 ether', 'send 3 ether']) {
    const prefixed = `\x19Ethereum Signed Message:\n${text.length}${text}`;
    const digest = keccak_256(Buffer.from(prefixed));
    const der = await signDigest('ECC_SECG_P256K1', 'ECDSA_SHA_256', digest);
    // blockchains accept only the lower of the two possible values of s
    const given = secp256k1.Signature.fromBytes(der, 'der');
    const lowS = given.hasHighS() ? secp256k1.Point.Fn.neg(given.s) : given.s;
    const signature = new secp256k1.Signature(given.r, lowS);
    const recovered = [0, 1].map((bit) =>
      computeAddress(signature.addRecoveryBit(bit).recoverPublicKey(digest).toBytes(false)),
    );
    expect(recovered).toContain(address);
    expect(recovered[0]).not.toBe(recovered[1]);
  }
});

describe('with a WebCrypto adapter whose private key is in KMS', () => {
  const RSA = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };

  /**
   * Returns the crypto provider and key pair that certificate libraries expect. The provider's
   * `sign` calls KMS.
   */
  async function keysInKms(): Promise<{ crypto: never; keys: never }> {
    const spki = (await publicKey('RSA_2048')).export({ format: 'der', type: 'spki' });
    const open = await webcrypto.subtle.importKey('spki', spki, RSA, true, ['verify']);
    const sign = async (_: unknown, __: unknown, data: ArrayBuffer): Promise<Uint8Array> =>
      await signDigest('RSA_2048', 'RSASSA_PKCS1_V1_5_SHA_256', sha256(new Uint8Array(data)));
    const subtle = new Proxy(webcrypto.subtle, {
      get: (target, name) =>
        name === 'sign' ? sign : (Reflect.get(target, name) as () => void).bind(target),
    });
    const privateKey = { type: 'private', algorithm: RSA, extractable: false, usages: ['sign'] };
    return {
      crypto: { subtle, getRandomValues: webcrypto.getRandomValues.bind(webcrypto) } as never,
      keys: { publicKey: open, privateKey } as never,
    };
  }

  test('a certificate request is accepted by OpenSSL', async () => {
    const { crypto, keys } = await keysInKms();
    const request = await Pkcs10CertificateRequestGenerator.create(
      { name: 'CN=kms.example.com, O=Example', keys, signingAlgorithm: RSA },
      crypto,
    );
    const path = openssl.file(request.toString('pem'));
    expect(openssl.succeeds('req', '-verify', '-noout', '-in', path)).toBe(true);
    const subject = openssl.run('req', '-noout', '-subject', '-in', path).toString();
    expect(subject).toContain('kms.example.com');
  });

  test('a release has a detached signature that openssl cms verifies', async () => {
    const { crypto, keys } = await keysInKms();
    const certificate = await X509CertificateGenerator.createSelfSigned(
      { name: 'CN=releases', keys, signingAlgorithm: RSA },
      crypto,
    );
    const release = randomBytes(100_000);
    const signed = await signDigest('RSA_2048', 'RSASSA_PKCS1_V1_5_SHA_256', sha256(release));
    const signature = openssl.file(detached(new Uint8Array(certificate.rawData), signed));
    const pem = openssl.file(certificate.toString('pem'));
    const args = ['cms', '-verify', '-binary', '-inform', 'DER', '-in', signature];
    const trust = ['-CAfile', pem, '-purpose', 'any', '-out', '/dev/null', '-content'];
    expect(openssl.succeeds(...args, ...trust, openssl.file(release))).toBe(true);
    expect(openssl.succeeds(...args, ...trust, pem)).toBe(false);
  });
});

/** Builds a detached CMS SignedData (RFC 5652) whose only signer is the certificate's subject. */
function detached(certificate: Uint8Array, signature: Uint8Array): Buffer {
  const parsed = AsnConvert.parse(certificate, Certificate);
  const { issuer, serialNumber } = parsed.tbsCertificate;
  const digestAlgorithm = new AlgorithmIdentifier({ algorithm: '2.16.840.1.101.3.4.2.1' });
  const signer = new cms.SignerInfo({
    version: cms.CMSVersion.v1,
    sid: new cms.SignerIdentifier({
      issuerAndSerialNumber: new cms.IssuerAndSerialNumber({ issuer, serialNumber }),
    }),
    digestAlgorithm,
    signatureAlgorithm: new AlgorithmIdentifier({ algorithm: '1.2.840.113549.1.1.1' }),
    signature: new OctetString(signature),
  });
  const data = new cms.SignedData({
    version: cms.CMSVersion.v1,
    digestAlgorithms: new cms.DigestAlgorithmIdentifiers([digestAlgorithm]),
    encapContentInfo: new cms.EncapsulatedContentInfo({ eContentType: cms.id_data }),
    certificates: new cms.CertificateSet([new cms.CertificateChoices({ certificate: parsed })]),
    signerInfos: new cms.SignerInfos([signer]),
  });
  const content = AsnConvert.serialize(data);
  const info = new cms.ContentInfo({ contentType: cms.id_signedData, content });
  return Buffer.from(AsnConvert.serialize(info));
}
