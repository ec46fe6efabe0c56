// Tries each kind of credential on the listeners that take access keys and certificates, and
// prints the outcomes as JSON. Its argument is a JSON file with the addresses and the credentials.
const { readFileSync } = require('node:fs');
const { KMS } = require('@aws-sdk/client-kms');
const { S3 } = require('@aws-sdk/client-s3');
const { KeyspanClient } = require('../../../dist/library/client.cjs');

const { aws, eni, cluster, ca, identities } = JSON.parse(readFileSync(process.argv[2], 'utf8'));
const sdk = ({ credentials }) => ({
  endpoint: aws,
  region: 'us-east-1',
  credentials,
  maxAttempts: 1,
});

async function connect({ credentials, certificate, privateKey, endpoints, tunnel }) {
  const options = { credentials, certificate, privateKey, endpoints, tunnel };
  const client = await KeyspanClient.connect({ ca, connectTimeoutMs: 0, ...options });
  try {
    await client.call('ListKeys');
  } finally {
    await client.close();
  }
}

async function openStream({ credentials, ...certificate }) {
  const { openPkcs11Stream } = await import('../../../dist/client/pkcs11-stream.js');
  const settings = {
    component: 'pkcs11',
    slot: 1,
    keyAvailabilityCheck: true,
    certificateStorage: false,
    retries: true,
  };
  const cloudHsm = credentials && { settings, credentials };
  (await openPkcs11Stream({ endpoints: [eni], ca, ...certificate, cloudHsm })).destroy();
}

const LISTENERS = {
  kms: (identity) => identity.credentials && new KMS(sdk(identity)).listKeys(),
  s3: (identity) => identity.credentials && new S3(sdk(identity)).listBuckets(),
  websocket: (identity) => connect({ ...identity, endpoints: [eni] }),
  stream: openStream,
  tunnel: (identity) =>
    connect({ ...identity, tunnel: aws, endpoints: [`wss://${cluster}:2225/v1/us-east-1`] }),
};

/** A caller whom a policy denies has been let in. */
const describe = ({ name, code = name, message }) =>
  code.startsWith('AccessDenied') ? 'in' : message;

async function main() {
  const outcomes = {};
  for (const [kind, identity] of Object.entries(identities)) {
    outcomes[kind] = {};
    for (const [listener, attempt] of Object.entries(LISTENERS)) {
      outcomes[kind][listener] = await attempt(identity)?.then(() => 'in', describe);
    }
  }
  process.stdout.write(JSON.stringify(outcomes));
}

void main();
