import {
  createCloudHsmStore,
  describeExternalStore,
} from '../../protocol/setup/key-store-steps.js';
import { ServiceError } from '../../client/service-error.js';
import { KeyspanError } from '../../core/errors.js';
import { line } from '../../core/text/printable-text.js';
import { quoteWord, sh, formatOptions } from '../../core/text/shell-words.js';
import { CUSTOM_KEY_STORE_NAME } from '../../protocol/aws/kms-fields.js';
import { KMS_USER } from '../../protocol/keyspan/key-stores.js';
import { explainInterrupt } from '../../terminal/interrupt.js';
import { AwsSteps, ShownAs } from '../clusters/aws-steps.js';
import { buildCluster } from '../clusters/cluster-creation.js';
import { callOperator } from '../../installation/operator-client.js';
import { note } from '../../terminal/output.js';
import { Passwords } from '../../terminal/passwords.js';
import { logInAdmin } from '../users/admin-login.js';
import { fetchUsers } from '../users/user-verbs.js';
import { readCa, readProxyAccess } from '../xks/proxy-access.js';
import { fetchStatus, reserveCluster, type ChoiceOptions } from './cluster-choice.js';
import { connect, fetchKeyStore } from './connection.js';
import { choosePassword, hidePassword, requireFreeCluster, setUpKmsUser } from './kms-user.js';
import { Turns } from '../turns.js';
import { addHome } from '../../terminal/advised-home.js';

interface CreateOptions extends ChoiceOptions {
  /** the proxy's URL */
  readonly xks?: string;
  readonly credential?: string;
  readonly ca?: string;
  readonly connect: boolean;
}

interface Created {
  readonly steps: AwsSteps;
  readonly id: string;
}

const mistake = (message: string): Error => new KeyspanError('KeyspanUsage', message);

/** In a pipe it prints only the id: STORE=$(keyspan key-store create NAME). */
export async function createKeyStore(options: CreateOptions): Promise<number> {
  const { xks: url } = options;
  await using turns = new Turns(options);
  await turns.take('key store', options.name);
  const { steps, id } = await (url === undefined
    ? createOnCluster(options, turns)
    : createExternal(options, url));
  const store = await (options.connect ? connect(steps, id) : fetchKeyStore(steps.home, id));
  const place = store.cluster ? ` on ${store.cluster}` : '';
  const text = line`Created the key store ${store.name} (${id})${place}. It is ${store.state}.`;
  const code = steps.finish(store, process.stdout.isTTY ? text : id);
  if (options.json || !options.connect) return code;
  const create =
    sh`keyspan key create --key-store ${id}` + formatOptions({ 'xks-key': url && 'ID' });
  note(`To create a key in it, run: ${addHome(create)}`);
  return code;
}

async function createExternal(options: CreateOptions, url: string): Promise<Created> {
  const status = await fetchStatus(options);
  const { name, credential, region = status.region } = options;
  if (credential === undefined) throw mistake('--xks needs --credential.');
  const { endpoint, uriPath, accessKeyId, secretAccessKey } = readProxyAccess({ url, credential });
  const ca = readCa(options.ca);
  const steps = new AwsSteps(options, status, { account: status.account, region });
  const created = await steps.kms(
    'CreateCustomKeyStore',
    {
      ...describeExternalStore(name),
      XksProxyUriEndpoint: endpoint,
      XksProxyUriPath: uriPath,
      XksProxyAuthenticationCredential: new ShownAs(
        `AccessKeyId=${quoteWord(accessKeyId)},RawSecretAccessKey="$XKS_SECRET"`,
        { AccessKeyId: accessKeyId, RawSecretAccessKey: Buffer.from(secretAccessKey).toString() },
      ),
    },
    ca,
  );
  return { steps, id: created['CustomKeyStoreId'] as string };
}

async function createOnCluster(options: CreateOptions, turns: Turns): Promise<Created> {
  if (options.credential !== undefined) throw mistake('--credential needs --xks.');
  if (options.ca !== undefined) throw mistake('--ca needs --xks.');
  if (options.region !== undefined && options.cluster !== undefined) {
    throw mistake("A key store is always in its cluster's region.");
  }
  const password = choosePassword(options);
  const { status, free } = await reserveCluster(options, turns);
  const { cluster, steps } = free
    ? { cluster: free, steps: new AwsSteps(options, status, free) }
    : await createOwnCluster(options, turns);
  requireFreeCluster(status, cluster.id, options.name);
  const onCluster = { ...options, cluster: cluster.id };
  const { trustAnchor } = await callOperator(steps.home, 'ClusterEndpoints', {
    cluster: cluster.id,
  });
  const hasUser = (await fetchUsers(onCluster)).some((one) => one.username === KMS_USER.username);
  const namesAdmin = (options.admin ?? options.adminPasswordFile) !== undefined;
  const isUserReady = hasUser && options.passwordFile !== undefined && !namesAdmin;
  using passwords = new Passwords();
  await using admin = isUserReady ? undefined : await logInAdmin(onCluster, passwords);
  const id = await createCloudHsmStore(steps, {
    name: options.name,
    cluster: cluster.id,
    trustAnchor: new ShownAs(`file://${steps.nameCa(cluster.id)}`, trustAnchor),
    password: hidePassword(password),
    existing: status.keyStores ?? [],
    setUpUser: async (store) => {
      const finish = sh`keyspan key-store connect ${store} --reset-password`;
      using _ = explainInterrupt(`${store} was created. To finish it, run: ${addHome(finish)}`);
      if (admin) await setUpKmsUser(steps, admin, password);
    },
  });
  return { steps, id };
}

async function createOwnCluster(
  options: CreateOptions,
  turns: Turns,
): ReturnType<typeof buildCluster> {
  const { home, json, region, admin = 'admin', adminPasswordFile } = options;
  if (admin !== 'admin')
    throw mistake(line`No cluster is free, and a new one has no admin ${admin}.`);
  requireValidName(options.name);
  if (!json) note('A key store needs an active cluster of its own. Creating one with two HSMs.');
  return await buildCluster({ home, json, region, adminPasswordFile, initialize: true }, turns);
}

/** KMS would refuse the name only after the cluster has been built. */
function requireValidName(name: string): void {
  const { min = 0, max = Infinity } = CUSTOM_KEY_STORE_NAME;
  const { length } = Array.from(name);
  if (length >= min && length <= max) return;
  const message = `The name of a key store must have ${min} to ${max} characters.`;
  throw new ServiceError('ValidationException', message);
}
