// The usual mistakes with Decrypt, Verify, VerifyMac and searches, as `run`, `check` and a kit
// explain them.
// @module-tag long
import { createHash } from 'node:crypto';
import { KMS, type SigningAlgorithmSpec, type VerifyRequest } from '@aws-sdk/client-kms';
import pkcs11 from 'pkcs11js';
import { expect, test } from 'vitest';
import { ecdsaFromDer } from '../../../src/core/cryptography/der.js';
import { findHome } from '../../../src/home/find-home.js';
import { Keyspan } from '../../../src/testing/keyspan.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';

const SECRET = 'marked-value';
const Message = Buffer.from(`a letter with a ${SECRET}`);
const DIGEST = createHash('sha256').update(Message).digest();
const EncryptionContext = { tenant: SECRET };
const ROLE = 'arn:aws:iam::123456789012:role/app';
const GRANT = { grantee: ROLE, operations: ['Decrypt'], encryptionContextSubset: { tenant: 'a' } };
const BY_ALIAS = {
  Version: '2012-10-17',
  Statement: [
    { Effect: 'Allow', Action: 'kms:*', Resource: 'arn:aws:kms:us-east-1:123456789012:alias/data' },
  ],
};
const SEED = {
  accounts: {
    '123456789012': { roles: [{ name: 'app' }, { name: 'by-alias', policies: { own: BY_ALIAS } }] },
  },
  keys: [
    { aliases: ['data'], grants: [GRANT] },
    { aliases: ['other'] },
    { aliases: ['ec'], keySpec: 'ECC_NIST_P256', keyUsage: 'SIGN_VERIFY' },
    { aliases: ['rsa'], keySpec: 'RSA_2048', keyUsage: 'SIGN_VERIFY' },
    { aliases: ['oaep'], keySpec: 'RSA_2048', keyUsage: 'ENCRYPT_DECRYPT' },
    { aliases: ['mac'], keySpec: 'HMAC_256', keyUsage: 'GENERATE_VERIFY_MAC' },
  ],
};
const EC = { KeyId: 'alias/ec', SigningAlgorithm: 'ECDSA_SHA_256', Message } as const;
const MAC = { KeyId: 'alias/mac', MacAlgorithm: 'HMAC_SHA_256', Message } as const;

const encode = (bytes: Uint8Array | undefined, encoding: 'base64' | 'hex'): Buffer =>
  Buffer.from(Buffer.from(bytes ?? []).toString(encoding));

interface SearchOptions {
  readonly logsOut?: boolean;
  readonly sessionKey?: 'closed' | 'destroyed' | 'left';
}

/** An application whose methods do the right thing, unless their arguments say otherwise. */
class Application {
  readonly #keyspan: Keyspan;
  readonly kms: KMS;
  readonly elsewhere: KMS;

  constructor(keyspan: Keyspan) {
    this.#keyspan = keyspan;
    this.kms = new KMS(keyspan.aws);
    this.elsewhere = new KMS({ ...keyspan.aws, region: 'eu-west-1' });
  }

  async connectAsRole(name = 'app'): Promise<KMS> {
    return new KMS((await this.#keyspan.as(`role/${name}`)).aws);
  }

  async encrypt() {
    const request = { KeyId: 'alias/data', Plaintext: Message, EncryptionContext };
    const { CiphertextBlob } = await this.kms.encrypt(request);
    return { CiphertextBlob, EncryptionContext };
  }

  async decryptEncoded(encoding: 'base64' | 'hex') {
    const { CiphertextBlob } = await this.encrypt();
    return await this.kms.decrypt({ CiphertextBlob: encode(CiphertextBlob, encoding) });
  }

  async sign(changes: Partial<VerifyRequest> = {}): Promise<Uint8Array> {
    return (await this.kms.sign({ ...EC, ...changes })).Signature ?? new Uint8Array();
  }

  verify(Signature: Uint8Array | undefined, changes: Partial<VerifyRequest> = {}) {
    return this.kms.verify({ ...EC, Signature, ...changes });
  }

  async generateMac(message = Message) {
    return (await this.kms.generateMac({ ...MAC, Message: message })).Mac;
  }

  /**
   * Takes the first key with a label. It creates the key `orders`, after looking for it.
   * @param sessionKey first creates a session key with the label, and says how that key ends
   */
  findKey(label: string, { logsOut = false, sessionKey }: SearchOptions = {}): void {
    const module = new pkcs11.PKCS11();
    module.load(this.#keyspan.pkcs11.module);
    module.C_Initialize();
    try {
      const [slot = Buffer.alloc(0)] = module.C_GetSlotList(true);
      const session = module.C_OpenSession(slot, pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION);
      const search = (value: string): unknown[] => {
        module.C_FindObjectsInit(session, [{ type: pkcs11.CKA_LABEL, value }]);
        const found = [module.C_FindObjects(session, 1), module.C_FindObjects(session, 1)];
        module.C_FindObjectsFinal(session);
        return found.flat();
      };
      module.C_Login(session, pkcs11.CKU_USER, this.#keyspan.pkcs11.pin);
      if (search('orders').length === 0) {
        module.C_GenerateKey(session, { mechanism: pkcs11.CKM_AES_KEY_GEN }, [
          { type: pkcs11.CKA_LABEL, value: 'orders' },
          { type: pkcs11.CKA_VALUE_LEN, value: 32 },
          { type: pkcs11.CKA_TOKEN, value: true },
        ]);
      }
      if (sessionKey) {
        const other = module.C_OpenSession(slot, pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION);
        const key = module.C_GenerateKey(other, { mechanism: pkcs11.CKM_AES_KEY_GEN }, [
          { type: pkcs11.CKA_LABEL, value: label },
          { type: pkcs11.CKA_VALUE_LEN, value: 32 },
        ]);
        if (sessionKey === 'destroyed') module.C_DestroyObject(other, key);
        if (sessionKey !== 'left') module.C_CloseSession(other);
      }
      if (logsOut) module.C_Logout(session);
      if (search(label).length === 0) throw new Error('no such key');
    } finally {
      module.C_Finalize();
      module.close();
    }
  }
}

const withRsa = (SigningAlgorithm: SigningAlgorithmSpec) => ({
  KeyId: 'alias/rsa',
  SigningAlgorithm,
});

type Mistake = readonly [
  name: string,
  make: (app: Application) => Promise<unknown>,
  reason: RegExp,
];

/** A run shows only the last five errors of each kind, so each group has a run of its own. */
const MISTAKES: Readonly<Record<string, readonly Mistake[]>> = {
  Decrypt: [
    ['base64 text', (app) => app.decryptEncoded('base64'), /this is base64 text/],
    ['hex text', (app) => app.decryptEncoded('hex'), /this is hex text/],
    [
      'a word that only looks like base64',
      (app) => app.kms.decrypt({ CiphertextBlob: Buffer.from('garbage') }),
      /this is not a complete Keyspan ciphertext/,
    ],
    [
      'a missing context',
      async (app) => app.kms.decrypt({ ...(await app.encrypt()), EncryptionContext: {} }),
      /wrong encryption context \(given: none\)/,
    ],
    [
      'another key',
      async (app) => app.kms.decrypt({ ...(await app.encrypt()), KeyId: 'alias/other' }),
      /the ciphertext belongs to the key [\w-]+$/m,
    ],
    [
      'another region',
      async (app) => app.elsewhere.decrypt(await app.encrypt()),
      /does not exist in eu-west-1\. It is in the region us-east-1\./,
    ],
    [
      'an alias in another region',
      async (app) => app.elsewhere.decrypt({ ...(await app.encrypt()), KeyId: 'alias/data' }),
      /alias\/data .*\n.* is in the region us-east-1/,
    ],
    [
      "another tenant than the grant's",
      async (app) => (await app.connectAsRole()).decrypt(await app.encrypt()),
      /Grant \w+.* fails on EncryptionContextSubset "tenant": .* another value\.\n.*fit the grant/,
    ],
  ],
  Verify: [
    [
      'a digest that Sign hashed again',
      async (app) => app.verify(await app.sign({ Message: DIGEST })),
      /the signer hashed the message's digest again: sign a digest with MessageType DIGEST/,
    ],
    [
      'a digest that Verify hashes again',
      async (app) => app.verify(await app.sign(), { Message: DIGEST }),
      /the message is a digest, which was hashed again/,
    ],
    [
      'a digest that only Verify is told of',
      async (app) =>
        app.verify(await app.sign({ Message: DIGEST }), { Message: DIGEST, MessageType: 'DIGEST' }),
      /the signer hashed these bytes/,
    ],
    [
      'a signature in base64',
      async (app) => app.verify(encode(await app.sign(), 'base64')),
      /the signature is base64 text/,
    ],
    [
      'a signature without DER',
      async (app) => app.verify(ecdsaFromDer(await app.sign(), 32)),
      /the signature is the raw r and s/,
    ],
    [
      'a signature in another region',
      async (app) => app.elsewhere.verify({ ...EC, Signature: await app.sign() }),
      /alias\/ec .*\n.* is in the region us-east-1/,
    ],
    [
      'an ARN of another region',
      async (app) => {
        const { KeyId, Signature } = await app.kms.sign(EC);
        return await app.elsewhere.verify({ ...EC, KeyId, Signature });
      },
      /Invalid arn us-east-1\n.*the request was sent to eu-west-1/,
    ],
  ],
  'Verify, VerifyMac and searches': [
    [
      'another padding',
      async (app) =>
        app.verify(
          await app.sign(withRsa('RSASSA_PSS_SHA_256')),
          withRsa('RSASSA_PKCS1_V1_5_SHA_256'),
        ),
      /the signature was made with the algorithm RSASSA_PSS_SHA_256/,
    ],
    [
      'another message that only looks like base64',
      async (app) => app.verify(await app.sign(), { Message: Buffer.from('word') }),
      /the signature does not match: check that/,
    ],
    [
      'a MAC in hexadecimal',
      async (app) => app.kms.verifyMac({ ...MAC, Mac: encode(await app.generateMac(), 'hex') }),
      /the MAC is hex text/,
    ],
    [
      'a message in base64',
      async (app) =>
        app.kms.verifyMac({
          ...MAC,
          Message: encode(Message, 'base64'),
          Mac: await app.generateMac(),
        }),
      /the message is base64 text/,
    ],
    [
      'the MAC of another message',
      async (app) => app.kms.verifyMac({ ...MAC, Mac: await app.generateMac(Buffer.from('b')) }),
      /the MAC does not match: check that/,
    ],
    [
      'a search for another label',
      async (app) => app.findKey('invoices'),
      /CKA_LABEL="invoices".*\n.*the search found nothing\. Check each attribute/,
    ],
    [
      'a search with the NUL of a C string',
      async (app) => app.findKey('orders\0'),
      /the search found nothing\. The label ends with a NUL byte/,
    ],
    [
      'a search without a login',
      async (app) => app.findKey('orders', { logsOut: true }),
      /the search found nothing\. The session is not logged in/,
    ],
  ],
  'aliases, RSA and session keys': [
    [
      "an alias's ARN as a policy's Resource",
      async (app) =>
        (await app.connectAsRole('by-alias')).encrypt({ KeyId: 'alias/data', Plaintext: Message }),
      /an alias's ARN in Resource[^]*key\/\*","Condition":.*"kms:ResourceAliases":"alias\/data"/,
    ],
    [
      'an RSA ciphertext without KeyId',
      async (app) => {
        const { CiphertextBlob } = await app.kms.encrypt({
          KeyId: 'alias/oaep',
          EncryptionAlgorithm: 'RSAES_OAEP_SHA_256',
          Plaintext: Message,
        });
        return await app.kms.decrypt({ CiphertextBlob });
      },
      /an RSA ciphertext, for which the request must name KeyId and EncryptionAlgorithm/,
    ],
    [
      'a key whose session was closed',
      async (app) => app.findKey('closed', { sessionKey: 'closed' }),
      /CKA_LABEL="closed".*\n.*was created as a session object.*CKA_TOKEN/,
    ],
    [
      'a session key from before C_Finalize',
      async (app) => {
        app.findKey('left', { sessionKey: 'left' });
        app.findKey('left');
      },
      /CKA_LABEL="left".*\n.*was created as a session object.*CKA_TOKEN/,
    ],
    [
      'a session key that the program has destroyed',
      async (app) => app.findKey('destroyed', { sessionKey: 'destroyed' }),
      /CKA_LABEL="destroyed".*\n.*the search found nothing\. Check each attribute/,
    ],
  ],
};

/** Names its installation, waits while this process makes the mistakes, and then fails. */
const COMMAND = ['sh', '-c', 'echo "$KEYSPAN_HOME"; read -r line; exit 1'];

const RUNS = Object.keys(MISTAKES).flatMap((group) =>
  (['run', 'check'] as const).map((command) => [group, command] as const),
);

test.for(RUNS)('mistakes with %s are explained by %s and by a kit', async ([group, command]) => {
  const mistakes = MISTAKES[group] ?? [];
  using directory = new RunDirectory(command);
  const running = directory.start(['--hsms', '1', '--', ...COMMAND]);
  await running.says('\n');
  const keyspan = await Keyspan.at(findHome(running.stdout.trim()));
  await keyspan.seed(SEED);
  const application = new Application(keyspan);
  for (const [name, make, reason] of mistakes) {
    await using scope = await keyspan.beginTest(name);
    const error: unknown = await make(application).catch((thrown: unknown) => thrown);
    expect(error, name).toBeInstanceOf(Error);
    expect.soft(String(error), name).not.toMatch(reason);
    const refusals = await scope.refusals();
    expect.soft(refusals, name).toMatch(reason);
    expect.soft(refusals, name).not.toContain(SECRET);
  }
  running.child.stdin?.end();
  const { code, stderr } = await running.ended;
  expect(code).toBe(1);
  for (const [name, , reason] of mistakes) expect.soft(stderr, name).toMatch(reason);
  expect(stderr).not.toContain(SECRET);
  // a statement would bypass the grant's constraint, and no statement may name a key by its id
  expect(stderr).not.toMatch(/"Effect":"Allow".*(?:kms:Decrypt|:key\/\w)/);
  // neither a search that found its key, nor one whose key was then created
  expect(stderr).not.toMatch(/CKA_LABEL="orders"\}\)\n.*Check each attribute/);
});
