// @ts-check
// A KMS job that passes every drill. It makes three calls with each of four seeded keys.
import { KMS } from '@aws-sdk/client-kms';

const kms = new KMS({});
for (const name of ['orders', 'invoices', 'letters', 'images']) {
  const KeyId = `alias/${name}`;
  const { CiphertextBlob } = await kms.generateDataKey({ KeyId, KeySpec: 'AES_256' });
  const { Plaintext } = await kms.decrypt({ CiphertextBlob });
  await kms.encrypt({ KeyId, Plaintext });
}
