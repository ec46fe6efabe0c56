// Kills each machine in turn, under load from AWS's SDK behind HAProxy and from PKCS #11
// applications. The SDK has its default settings, so it tries each request three times.
import { CloudHSMV2Client } from '@aws-sdk/client-cloudhsm-v2';
import { KMS } from '@aws-sdk/client-kms';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { waitFor } from '../../benchmarks/deadlines.mjs';
import { createKeyStore } from '../../benchmarks/key-stores.mjs';
import { AwsClient, REGION } from '../aws-client.mjs';
import { ACCESS_KEY } from '../machine.mjs';
import { FOLDER } from '../network.mjs';
import { createUser } from '../records.mjs';

const SIGNER = new URL('../signer.mjs', import.meta.url).pathname;
const Plaintext = Buffer.from('a letter');

/** Repeats a step, and keeps its errors and the longest time between two successes. */
class Loop {
  errors = [];
  count = 0;
  longestGapMs = 0;
  /** when the last step that succeeded began */
  lastBegan = 0;
  #isEnding = false;
  #running;

  constructor(step, pauseMs) {
    this.#running = this.#run(step, pauseMs);
  }

  async #run(step, pauseMs) {
    for (let succeeded = performance.now(); !this.#isEnding; await pause(pauseMs)) {
      try {
        const began = performance.now();
        await step();
        this.longestGapMs = Math.max(this.longestGapMs, performance.now() - succeeded);
        [this.count, this.lastBegan, succeeded] = [this.count + 1, began, performance.now()];
      } catch (error) {
        this.errors.push(`${(performance.now() / 1_000).toFixed(1)} s: ${String(error)}`);
      }
    }
  }

  async end() {
    this.#isEnding = true;
    await this.#running;
    const { count, errors, longestGapMs } = this;
    return { count, errors: errors.slice(0, 20), longestGapMs };
  }
}

/** Starts a PKCS #11 application on a machine. */
async function startSigner(machine) {
  const child = machine.spawn(
    [process.execPath, SIGNER],
    JSON.parse(await machine.keyspan('env', '--json')),
  );
  const errors = text(child.stderr);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const readLine = async () =>
    (await lines.next()).value ??
    Promise.reject(new Error(`The application on ${machine.name} failed: ${await errors}`));
  const publicKey = await readLine();
  child.stdin.on('error', () => undefined);
  return { publicKey, end: () => child.stdin.end() && readLine().then(Number) };
}

/** Creates a key in a custom key store whose cluster has an HSM on each machine. */
async function createStoreKey(lab, endpoint, kms) {
  const home = lab.machines[0].paths;
  const account = new CloudHSMV2Client({ endpoint, region: REGION, credentials: ACCESS_KEY });
  const call = async (action, params) => ({
    result: await kms[action[0].toLowerCase() + action.slice(1)](params),
  });
  const CustomKeyStoreId = await createKeyStore({
    home,
    folder: FOLDER,
    account,
    client: { call },
  });
  return (await kms.createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId })).KeyMetadata.KeyId;
}

async function roundTrip(kms, KeyId) {
  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext });
  if (!Plaintext.equals((await kms.decrypt({ CiphertextBlob })).Plaintext))
    throw new Error('garbled');
  return CiphertextBlob;
}

/** Keys that were acknowledged, each with a grant whose revocation was acknowledged. */
class Changes {
  done = [];
  allowed = [];

  constructor(kms, user, asUser) {
    Object.assign(this, { kms, user, asUser });
  }

  async make() {
    const { kms, user } = this;
    const { KeyId } = (await kms.createKey({})).KeyMetadata;
    const CiphertextBlob = await roundTrip(kms, KeyId);
    // with a name, a retry by the SDK does not create a second grant
    const terms = { KeyId, Name: 'once', GranteePrincipal: user.arn, Operations: ['Decrypt'] };
    const { GrantId } = await kms.createGrant(terms);
    await this.asUser.decrypt({ CiphertextBlob });
    await kms.revokeGrant({ KeyId, GrantId });
    this.done.push({ KeyId, CiphertextBlob });
  }

  /** Uses a revoked grant, by default the newest. */
  async trespass({ KeyId, CiphertextBlob } = this.done.at(-1)) {
    try {
      await this.asUser.decrypt({ CiphertextBlob });
      this.allowed.push(KeyId);
    } catch (error) {
      if (error.name !== 'AccessDeniedException') throw error;
    }
  }

  /** @returns the keys that this machine cannot use */
  async findLost({ url: endpoint }) {
    const kms = new KMS({ endpoint, region: REGION, credentials: ACCESS_KEY });
    const lost = [];
    for (const { KeyId, CiphertextBlob } of this.done) {
      await kms.decrypt({ CiphertextBlob }).catch((error) => lost.push(`${KeyId}: ${error}`));
    }
    return lost;
  }
}

async function killInTurn(lab, { loops, signers }) {
  const kills = [];
  for (let left = lab.machines; left.length > 0;) {
    const [leader, etcdLeader] = [await lab.findLeader(), await lab.findEtcdLeader()];
    const machine = [leader, etcdLeader].find((one) => left.includes(one)) ?? left[0];
    left = left.filter((one) => one !== machine);
    const roles = { wasLeader: machine === leader, wasEtcdLeader: machine === etcdLeader };
    lab.note(`killing ${machine.name}: ${JSON.stringify(roles)}`);
    const signatures = await signers.get(machine).end();
    await machine.powerOff();
    const killed = performance.now();
    // each kind of load must succeed while the machine is down
    const hasResumed = () => Object.values(loops).every(({ lastBegan }) => lastBegan > killed);
    await waitFor(`all loads without ${machine.name}`, hasResumed, { timeoutMs: 120_000 });
    lab.note('all loads work without it');
    await lab.restart(machine);
    await lab.awaitHealth();
    const { publicKey } = signers.get(machine);
    signers.set(machine, await startSigner(machine));
    const keptKey = signers.get(machine).publicKey === publicKey;
    kills.push({ machine: machine.name, ...roles, signatures, keptKey });
  }
  return kills;
}

export async function run(lab) {
  await lab.start();
  const endpoint = await lab.startBalancer();
  const connect = (credentials) => new KMS({ endpoint, region: REGION, credentials });
  const kms = connect(ACCESS_KEY);
  const storeKey = await createStoreKey(lab, endpoint, kms);
  const user = await createUser(new AwsClient({ url: endpoint }, { timeoutMs: 60_000 }));
  const changes = new Changes(connect(ACCESS_KEY), user, connect(user.accessKey));
  await changes.make();
  const signers = new Map();
  for (const machine of lab.machines) signers.set(machine, await startSigner(machine));
  const loops = {
    cryptography: new Loop(() => roundTrip(kms, changes.done.at(-1).KeyId), 20),
    keyStore: new Loop(() => roundTrip(kms, storeKey), 20),
    denials: new Loop(() => changes.trespass(), 20),
    changes: new Loop(() => changes.make(), 200),
  };
  const kills = await killInTurn(lab, { loops, signers });
  const report = { kills };
  for (const [name, loop] of Object.entries(loops)) report[name] = await loop.end();
  for (const signer of signers.values()) await signer.end();
  for (const change of changes.done) await changes.trespass(change);
  const lost = (await Promise.all(lab.machines.map((one) => changes.findLost(one)))).flat();
  const publicKeys = new Set([...signers.values()].map(({ publicKey }) => publicKey)).size;
  return { ...report, lost, allowed: changes.allowed, publicKeys };
}
