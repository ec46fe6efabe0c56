// Arguments: the name of a habit below, and the number of repetitions.
const { readFileSync, writeFileSync, existsSync } = require('node:fs');
const { KMS } = require('@aws-sdk/client-kms');

const [habit, times] = process.argv.slice(2);
const kms = new KMS();
const Plaintext = Buffer.from('an order');

async function repeat(step, count = Number(times)) {
  for (let round = 0; round < count; round += 1) await step(round);
}

const createKey = async (spec = {}) => (await kms.createKey(spec)).KeyMetadata.KeyId;

async function main() {
  const KeyId = await createKey();
  const encrypt = async () => (await kms.encrypt({ KeyId, Plaintext })).CiphertextBlob;
  // all processes of a run decrypt the same ciphertext
  const file = `${process.env.TMPDIR}/ciphertext`;
  if (!existsSync(file)) writeFileSync(file, await encrypt());
  const CiphertextBlob = readFileSync(file);
  const decrypt = () => kms.decrypt({ CiphertextBlob });
  const describe = () => kms.describeKey({ KeyId });
  const habits = {
    decrypts: () => repeat(decrypt),
    'decrypts-less': () => repeat(decrypt, 49),
    'new-clients': () => repeat(() => new KMS().decrypt({ CiphertextBlob })),
    'new-data-keys': () => repeat(async () => kms.decrypt({ CiphertextBlob: await encrypt() })),
    'cold-cache': () => Promise.all(Array.from({ length: times }, decrypt)),
    threads: () => Promise.all(Array.from({ length: 4 }, () => repeat(decrypt, 100))),
    'is-refused': () =>
      repeat(() => kms.decrypt({ CiphertextBlob, EncryptionContext: { a: 'b' } }).catch(String)),
    describes: () => repeat(() => describe().then(encrypt)),
    polls: () => repeat(describe).then(() => repeat(encrypt)),
    'changes-key': () => repeat(() => kms.enableKey({ KeyId }).then(describe).then(encrypt)),
    'gets-public-key': async () => {
      const signer = await createKey({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
      await repeat(async () => {
        await kms.getPublicKey({ KeyId: signer });
        await kms.sign({ KeyId: signer, Message: Plaintext, SigningAlgorithm: 'ECDSA_SHA_256' });
      });
    },
  };
  await habits[habit]();
}

void main();
